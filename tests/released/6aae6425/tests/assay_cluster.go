// Package store drives a cluster of Assay from a test. `assay` must be on $PATH, or in $ASSAY.
package store

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
)

const protocolVersion = 1

// Step is a step of a scenario, such as Step{"isolate": "n2"}.
type Step map[string]any

// ErrNoEffect marks a request that certainly had no effect. After any other error, the outcome is unknown.
var ErrNoEffect = errors.New("the request had no effect")

// Answer has the fields of all of Assay's lines about steps.
type Answer struct {
	OK      bool
	Error   string
	ID      uint64
	Node    string
	Nodes   []string
	Event   string
	Answers []struct {
		Node, Outcome, Error string
		Value                any
	}
}

// Verdict is "valid", "anomaly" or "unknown", with its reasons and the path of its report.
type Verdict struct {
	Verdict string
	Reasons []string
	Report  string
}

// Cluster ends with its test, and also when this process dies.
type Cluster struct {
	// Addresses has the client port of each node. It needs --own-client.
	Addresses map[string]string
	t         testing.TB
	lock      sync.Mutex
	input     io.Writer
	output    *bufio.Reader
}

// Start starts a cluster with these flags of `assay run`.
func Start(t testing.TB, flags ...string) *Cluster {
	t.Helper()
	program := os.Getenv("ASSAY")
	if program == "" {
		program = "assay"
	}
	command := exec.Command(program, append([]string{"run", "--scenario", "-"}, flags...)...)
	command.Stderr = os.Stderr
	cluster := &Cluster{Addresses: map[string]string{}, t: t}
	input, err := command.StdinPipe()
	cluster.check(err)
	output, err := command.StdoutPipe()
	cluster.check(err)
	cluster.check(command.Start())
	t.Cleanup(func() {
		_ = input.Close()
		// The status only repeats the verdict.
		_ = command.Wait()
	})
	cluster.input, cluster.output = input, bufio.NewReader(output)
	var greeting struct {
		Version int
		Nodes   []struct{ Name, Address string }
	}
	cluster.receive(&greeting)
	if greeting.Version != protocolVersion {
		t.Fatalf("the cluster did not start with version %d of the protocol", protocolVersion)
	}
	for _, node := range greeting.Nodes {
		cluster.Addresses[node.Name] = node.Address
	}
	return cluster
}

// Do executes steps as one: no message travels between an event and the actions after it.
func (c *Cluster) Do(steps ...Step) Answer {
	c.t.Helper()
	var answer Answer
	c.ask(steps, &answer)
	if !answer.OK {
		c.t.Fatalf("%v: %s", steps, answer.Error)
	}
	return answer
}

// Record records an operation around call, which returns its result. An empty key stands for none.
func (c *Cluster) Record(f, key string, value any, node string, call func() (any, error)) (any, error) {
	c.t.Helper()
	invocation := Step{"invoke": f, "value": value, "to": node}
	if key != "" {
		invocation["key"] = key
	}
	id := c.Do(invocation).ID
	result, err := call()
	switch {
	case err == nil:
		c.Do(Step{"complete": id, "outcome": "ok", "value": result})
	case errors.Is(err, ErrNoEffect):
		c.Do(Step{"complete": id, "outcome": "fail", "text": err.Error()})
	default:
		c.Do(Step{"complete": id, "outcome": "info", "text": err.Error()})
	}
	return result, err
}

// Verdict ends all faults and the cluster, and checks the history.
func (c *Cluster) Verdict() (verdict Verdict) {
	c.t.Helper()
	c.ask(Step{"verdict": true}, &verdict)
	return verdict
}

// AssertValid fails the test unless the verdict is "valid".
func (c *Cluster) AssertValid() {
	c.t.Helper()
	if verdict := c.Verdict(); verdict.Verdict != "valid" {
		c.t.Fatalf("%s\n%s\n%s", verdict.Verdict, strings.Join(verdict.Reasons, "\n"), verdict.Report)
	}
}

func (c *Cluster) ask(line, answer any) {
	c.t.Helper()
	c.lock.Lock()
	defer c.lock.Unlock()
	c.check(json.NewEncoder(c.input).Encode(line))
	c.receive(answer)
}

func (c *Cluster) receive(answer any) {
	c.t.Helper()
	line, err := c.output.ReadBytes('\n')
	c.check(err)
	c.check(json.Unmarshal(line, answer))
}

func (c *Cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("assay: %v; its own message is on standard error", err)
	}
}
