package store

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

func ask(address, request string) (any, error) {
	connection, err := net.Dial("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("%w: %v", ErrNoEffect, err)
	}
	defer connection.Close()
	_ = connection.SetDeadline(time.Now().Add(5 * time.Second))
	fmt.Fprintln(connection, request)
	line, _ := bufio.NewReader(connection).ReadString('\n')
	switch words := strings.Fields(line); {
	case len(words) == 0 || words[0] != "ok":
		return nil, fmt.Errorf("%w: the answer is %q", ErrUnknownOutcome, line)
	case len(words) == 1:
		return nil, nil
	default:
		return strconv.Atoi(words[1])
	}
}

func TestRestartedReplicaGivesNoStaleRead(t *testing.T) {
	cluster := Start(t, "--system-file", "store.toml", "--own-client", "--env", "BUG="+os.Getenv("BUG"))
	// The history has the errors of requests. Any other error has failed the test.
	write := func(node, key string, value int) {
		_, _ = cluster.Record("write", key, value, node, func() (any, error) {
			return ask(cluster.Addresses[node], fmt.Sprintf("write %s %d", key, value))
		})
	}
	read := func(node, key string) {
		_, _ = cluster.Record("read", key, nil, node, func() (any, error) {
			return ask(cluster.Addresses[node], "read "+key)
		})
	}

	write("n1", "x", 1)
	cluster.Do(Step{"kill": "n2"})
	write("n1", "x", 2)
	cluster.Do(Step{"heal": "all"})
	read("n2", "x")
	read("n3", "x")
	cluster.AssertValid()
}
