// Registers and lists on hashicorp/raft, with its TCP transport, its snapshot files and BoltDB.
package main

import (
	"bytes"
	"encoding/json"
	"hash/crc32"
	"io"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb"
)

const (
	raftPort = ":17301"
	timeout  = 3 * time.Second
)

type State struct {
	Registers map[int64]json.RawMessage
	Lists     map[string][]json.RawMessage
	// Covers all applied commands.
	Checksum uint32
}

func (state *State) execute(request Request) Answer {
	value, exists := state.Registers[request.Key]
	switch {
	case request.Type == "txn":
		for i, step := range request.Txn {
			if key := string(step[1]); string(step[0]) == `"r"` {
				request.Txn[i][2] = must(json.Marshal(state.Lists[key]))
			} else {
				state.Lists[key] = append(state.Lists[key], step[2])
			}
		}
		return Answer{"txn": request.Txn}
	case request.Type == "write":
		state.Registers[request.Key] = request.Value
	case !exists:
		return failure(codeNoKey, "the key does not exist")
	case request.Type == "read":
		return Answer{"value": value}
	case !bytes.Equal(value, request.From):
		return failure(codeDiffers, "the value differs")
	default:
		state.Registers[request.Key] = request.To
	}
	return Answer{}
}

type Snapshot []byte

func (snapshot Snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(snapshot); err != nil {
		sink.Cancel()
		return err
	}
	return sink.Close()
}

func (Snapshot) Release() {}

type Server struct {
	raft *raft.Raft
	// Guards the state against reads outside the log.
	mutex sync.Mutex
	state State
	// The term of the last applied command.
	appliedTerm atomic.Uint64
}

func (server *Server) Apply(entry *raft.Log) any {
	var request Request
	check(json.Unmarshal(entry.Data, &request))
	server.mutex.Lock()
	defer server.mutex.Unlock()
	server.appliedTerm.Store(entry.Term)
	server.state.Checksum = crc32.Update(server.state.Checksum, crc32.IEEETable, entry.Data)
	report := Answer{"name": "checksum of applied entries", "key": entry.Index, "value": server.state.Checksum}
	json.NewEncoder(os.Stderr).Encode(Answer{"assay_agree": report})
	return server.state.execute(request)
}

func (server *Server) Snapshot() (raft.FSMSnapshot, error) {
	data, err := json.Marshal(server.state)
	return Snapshot(data), err
}

func (server *Server) Restore(snapshot io.ReadCloser) error {
	var state State
	if err := json.NewDecoder(snapshot).Decode(&state); err != nil {
		return err
	}
	server.mutex.Lock()
	defer server.mutex.Unlock()
	server.state = state
	return nil
}

// readsOwnState tells whether a read may bypass the log. With `verify`, the leader must have applied a command of its term, and then
// confirm that it still leads in that term (Raft thesis, section 6.4).
func (server *Server) readsOwnState() bool {
	if mode := os.Getenv("READ"); mode != "verify" {
		return mode == "local"
	}
	term := strconv.FormatUint(server.appliedTerm.Load(), 10)
	return server.raft.VerifyLeader().Error() == nil && server.raft.Stats()["term"] == term
}

func (server *Server) handle(request Request) Answer {
	if request.Type == "read" && server.readsOwnState() {
		server.mutex.Lock()
		defer server.mutex.Unlock()
		return server.state.execute(request)
	}
	if server.raft.State() != raft.Leader {
		_, leader := server.raft.LeaderWithID()
		return Answer{"code": codeRefused, "text": "not the leader", "leader": leader}
	}
	switch peer := member(request.IP); request.Type {
	case "leader":
		return Answer{}
	case "join":
		return outcome(server.raft.AddVoter(peer.ID, peer.Address, 0, timeout).Error())
	case "leave":
		return outcome(server.raft.RemoveServer(peer.ID, 0, timeout).Error())
	case "read", "write", "cas", "txn":
		future := server.raft.Apply(must(json.Marshal(request)), timeout)
		switch err := future.Error(); err {
		case nil:
			return future.Response().(Answer)
		case raft.ErrNotLeader, raft.ErrEnqueueTimeout:
			return failure(codeRefused, err.Error())
		default:
			return outcome(err)
		}
	}
	return failure(codeUnsupported, "unknown type of request")
}

func member(ip string) raft.Server {
	return raft.Server{ID: raft.ServerID(ip), Address: raft.ServerAddress(ip + raftPort)}
}

func main() {
	self, folder := member(os.Getenv("IP")), os.Getenv("DATA")
	config := raft.DefaultConfig()
	config.LocalID, config.LogLevel, config.ShutdownOnRemove = self.ID, "INFO", false
	config.ElectionTimeout = time.Duration(setting("ELECTION_MS")) * time.Millisecond
	config.HeartbeatTimeout, config.LeaderLeaseTimeout = config.ElectionTimeout, config.ElectionTimeout/2
	config.SnapshotInterval = 200 * time.Millisecond
	config.SnapshotThreshold, config.TrailingLogs = setting("SNAPSHOT_THRESHOLD"), setting("TRAILING_LOGS")
	config.MaxAppendEntries = int(setting("MAX_APPEND_ENTRIES"))

	logs := must(raftboltdb.NewBoltStore(folder + "/raft.db"))
	snapshots := must(raft.NewFileSnapshotStore(folder, 2, os.Stderr))
	transport := must(raft.NewTCPTransport(string(self.Address), nil, 3, timeout, os.Stderr))
	if os.Getenv("JOINS") != "yes" && !must(raft.HasExistingState(logs, logs, snapshots)) {
		var members raft.Configuration
		for _, ip := range strings.Fields(os.Getenv("IPS")) {
			members.Servers = append(members.Servers, member(ip))
		}
		check(raft.BootstrapCluster(config, logs, logs, snapshots, transport, members))
	}
	server := &Server{state: State{Registers: map[int64]json.RawMessage{}, Lists: map[string][]json.RawMessage{}}}
	server.raft = must(raft.NewRaft(config, server, logs, logs, snapshots, transport))
	go transferRegularly(func() { server.raft.LeadershipTransfer() })
	serve(server.handle)
}
