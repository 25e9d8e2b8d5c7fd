// Registers and lists in a table of dqlite. The package `app` forms the cluster and assigns the roles, and its driver finds the leader.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"time"

	"github.com/canonical/go-dqlite/v3"
	"github.com/canonical/go-dqlite/v3/app"
	"github.com/canonical/go-dqlite/v3/client"
)

const (
	raftPort = ":17201"
	timeout  = 4 * time.Second

	votersMax = 5

	createSQL = "CREATE TABLE IF NOT EXISTS kv (key INTEGER PRIMARY KEY, value TEXT)"
	readSQL   = "SELECT coalesce((SELECT value FROM kv WHERE key = ?), '')"
	writeSQL  = "INSERT OR REPLACE INTO kv VALUES (?, ?)"
	appendSQL = "INSERT INTO kv VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value = value || ',' || excluded.value"
	// Always changes a page, so that the transaction goes through the log.
	touchSQL = "INSERT INTO kv VALUES (-1, 0) ON CONFLICT (key) DO UPDATE SET value = value + 1"
)

type Server struct {
	node *app.App
	db   *sql.DB
}

// exec runs one statement in an implicit transaction.
func (server Server) exec(ctx context.Context, statement string, arguments ...any) Answer {
	execute := server.db.ExecContext
	if os.Getenv("EXEC") != "db" {
		connection, err := server.db.Conn(ctx)
		if err != nil {
			return failure(codeRefused, err.Error())
		}
		defer connection.Close()
		execute = connection.ExecContext
	}
	_, err := execute(ctx, statement, arguments...)
	return outcome(err)
}

func (server Server) transact(ctx context.Context, request Request, body func(context.Context, *sql.Tx, Request) (Answer, error)) Answer {
	tx, err := server.db.BeginTx(ctx, nil)
	if err != nil {
		return failure(codeRefused, err.Error())
	}
	defer tx.Rollback()
	answer, err := body(ctx, tx, request)
	if err != nil {
		return failure(codeRefused, err.Error())
	}
	if err := tx.Commit(); err != nil {
		return outcome(err)
	}
	return answer
}

// read returns the text of a key, which is empty if the key does not exist.
func read(ctx context.Context, tx *sql.Tx, key any) (text string, err error) {
	if limit := setting("QUERY_TIMEOUT_MS"); limit > 0 {
		ctx, cancel := context.WithTimeout(ctx, time.Duration(limit)*time.Millisecond)
		defer cancel()
		err = tx.QueryRowContext(ctx, readSQL, key).Scan(&text)
		return text, err
	}
	// Reading to the end saves the round trip with which the driver interrupts a query.
	rows, err := tx.Query(readSQL, key)
	if err != nil {
		return "", err
	}
	for rows.Next() {
		err = rows.Scan(&text)
	}
	return text, errors.Join(err, rows.Err())
}

func readOrSwap(ctx context.Context, tx *sql.Tx, request Request) (Answer, error) {
	if os.Getenv("READ") != "local" {
		if _, err := tx.ExecContext(ctx, touchSQL); err != nil {
			return nil, err
		}
	}
	switch value, err := read(ctx, tx, request.Key); {
	case err != nil:
		return nil, err
	case value == "":
		return failure(codeNoKey, "the key does not exist"), nil
	case request.Type == "read":
		return Answer{"value": json.RawMessage(value)}, nil
	case value != string(request.From):
		return failure(codeDiffers, "the value differs"), nil
	}
	_, err := tx.ExecContext(ctx, writeSQL, request.Key, string(request.To))
	return Answer{}, err
}

func runSteps(ctx context.Context, tx *sql.Tx, request Request) (_ Answer, err error) {
	for i, step := range request.Txn {
		if string(step[0]) == `"r"` {
			var elements string
			elements, err = read(ctx, tx, string(step[1]))
			request.Txn[i][2] = json.RawMessage("[" + elements + "]")
		} else {
			_, err = tx.ExecContext(ctx, appendSQL, string(step[1]), string(step[2]))
		}
		if err != nil {
			return nil, err
		}
	}
	return Answer{"txn": request.Txn}, nil
}

func (server Server) leads(ctx context.Context) Answer {
	local, err := server.node.Client(ctx)
	if err != nil {
		return outcome(err)
	}
	defer local.Close()
	leader, err := local.Leader(ctx)
	if err == nil && leader.ID != server.node.ID() {
		return failure(codeRefused, "not the leader")
	}
	return outcome(err)
}

// transfer hands the leadership to any voter. A follower refuses that.
func (server Server) transfer() {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if local, err := server.node.Client(ctx); err == nil {
		local.Transfer(ctx, 0)
		local.Close()
	}
}

// manage answers `leave`, and `formed`, which succeeds when all nodes are members and enough of them vote.
func (server Server) manage(ctx context.Context, request Request) Answer {
	leader, err := server.node.Leader(ctx)
	if err != nil {
		return outcome(err)
	}
	defer leader.Close()
	members, err := leader.Cluster(ctx)
	voters := 0
	for _, member := range members {
		if request.Type == "leave" && member.Address == request.IP+raftPort {
			return outcome(leader.Remove(ctx, member.ID))
		}
		if member.Role == client.Voter {
			voters++
		}
	}
	if nodes := len(strings.Fields(os.Getenv("IPS"))); request.Type == "formed" && (len(members) < nodes || nodes >= 3 && voters < min(nodes, votersMax)) {
		return failure(codeRefused, "the cluster is incomplete")
	}
	return outcome(err)
}

func (server Server) handle(request Request) Answer {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	switch request.Type {
	case "leader":
		return server.leads(ctx)
	case "formed", "leave":
		return server.manage(ctx, request)
	case "create":
		return server.exec(ctx, createSQL)
	case "write":
		return server.exec(ctx, writeSQL, request.Key, string(request.Value))
	case "read", "cas":
		return server.transact(ctx, request, readOrSwap)
	case "txn":
		if steps := request.Txn; len(steps) == 1 && string(steps[0][0]) == `"append"` {
			answer := server.exec(ctx, appendSQL, string(steps[0][1]), string(steps[0][2]))
			answer["txn"] = steps
			return answer
		}
		return server.transact(ctx, request, runSteps)
	}
	return failure(codeUnsupported, "unknown type of request")
}

func main() {
	// The node without peers founds the cluster.
	var peers []string
	for _, ip := range strings.Fields(os.Getenv("IPS")) {
		if ip != os.Getenv("IP") && (os.Getenv("NUMBER") != "1" || os.Getenv("JOINS") == "yes") {
			peers = append(peers, ip+raftPort)
		}
	}
	threshold := setting("SNAPSHOT_THRESHOLD")
	node := must(app.New(os.Getenv("DATA"),
		app.WithAddress(os.Getenv("IP")+raftPort),
		app.WithCluster(peers),
		// By default three nodes vote, so a cluster of five would not survive the loss of two.
		app.WithVoters(votersMax),
		app.WithRolesAdjustmentFrequency(time.Second),
		app.WithNetworkLatency(time.Duration(setting("LATENCY_MS"))*time.Millisecond),
		app.WithBusyTimeout(time.Duration(setting("BUSY_MS"))*time.Millisecond),
		app.WithSnapshotParams(dqlite.SnapshotParams{Threshold: threshold, Trailing: max(threshold, setting("SNAPSHOT_TRAILING"))}),
		app.WithAutoRecovery(os.Getenv("AUTO_RECOVERY") == "true")))
	db := must(sql.Open(node.Driver(), "assay"))
	db.SetMaxIdleConns(8)
	server := Server{node, db}
	go transferRegularly(server.transfer)
	serve(server.handle)
}
