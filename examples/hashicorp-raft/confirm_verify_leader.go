//go:build ignore

// VerifyLeader succeeds on a deposed leader, although the call begins after its successor has committed a write.
// Three nodes run over TCP with the default settings. The only fault is a delay on the way to the leader.
// With --control the program calls Barrier instead.
package main

import (
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Below the leader's lease of 500 ms.
const delay = 300 * time.Millisecond

// Node is also the StreamLayer of its transport.
type Node struct {
	net.Listener
	raft *raft.Raft
	fsm  raft.MockFSM
	lags atomic.Bool
}

type Conn struct {
	net.Conn
	node *Node
}

func (conn Conn) Read(buffer []byte) (int, error) {
	count, err := conn.Conn.Read(buffer)
	if conn.node.lags.Load() {
		time.Sleep(delay)
	}
	return count, err
}

func (node *Node) Accept() (net.Conn, error) {
	conn, err := node.Listener.Accept()
	return Conn{conn, node}, err
}

func (node *Node) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := net.DialTimeout("tcp", string(address), timeout)
	return Conn{conn, node}, err
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// commit writes through the first node that leads, and returns that node.
func commit(nodes []*Node) *Node {
	for start := time.Now(); time.Since(start) < time.Minute; time.Sleep(time.Millisecond) {
		for _, node := range nodes {
			if node.raft.State() == raft.Leader {
				check(node.raft.Apply([]byte("write"), 0).Error())
				return node
			}
		}
	}
	panic("no leader")
}

func main() {
	var nodes []*Node
	var members raft.Configuration
	for i := 0; i < 3; i++ {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		check(err)
		nodes = append(nodes, &Node{Listener: listener})
		address := listener.Addr().String()
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(address), Address: raft.ServerAddress(address)})
	}
	for i, node := range nodes {
		config, logs, snapshots := raft.DefaultConfig(), raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		config.LocalID, config.LogOutput = members.Servers[i].ID, io.Discard
		transport := raft.NewNetworkTransport(node, 3, 10*time.Second, io.Discard)
		check(raft.BootstrapCluster(config, logs, logs, snapshots, transport, members))
		var err error
		node.raft, err = raft.NewRaft(config, &node.fsm, logs, logs, snapshots, transport)
		check(err)
	}

	old := commit(nodes)
	time.Sleep(time.Second)
	old.lags.Store(true)
	// Heartbeats are at most 200 ms apart, so their answers are in flight afterwards.
	time.Sleep(200 * time.Millisecond)
	old.raft.LeadershipTransfer()
	successor := commit(slices.DeleteFunc(nodes, func(node *Node) bool { return node == old }))

	verify := old.raft.VerifyLeader
	if slices.Contains(os.Args, "--control") {
		verify = func() raft.Future { return old.raft.Barrier(0) }
	}
	err := verify().Error()
	seen, committed := len(old.fsm.Logs()), len(successor.fsm.Logs())
	fmt.Printf("The old leader's check returned %v, and its state has %d of %d committed writes.\n", err, seen, committed)
	if err == nil && seen < committed {
		fmt.Println("BUG: a stale read after VerifyLeader")
	} else {
		fmt.Println("not shown")
	}
}
