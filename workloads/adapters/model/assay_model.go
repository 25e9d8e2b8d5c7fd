// The library for Assay's models and workloads. It speaks version 1 of the protocol in docs/models.md.

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand"
	"os"
	"reflect"
	"runtime/debug"
	"strings"
)

// Request is a body with a "type". The adapter gets it unchanged.
type Request map[string]any

// Operation is a request with its answer. A number in an `any` is a json.Number.
type Operation[In, Out any] struct {
	F, Key  string
	Input   In
	Output  Out
	Outcome string // "ok"; "fail" if it had no effect; "info" if it may have one
	Error   string
	Process uint64 // in Judge, or with UsesProcess
	// Only in Judge:
	ID          uint64
	Node        string
	Invoked     uint64
	Completed   *uint64
	InvokedNs   uint64  `json:"invoked_ns"`
	CompletedNs *uint64 `json:"completed_ns"`
	Final       bool
}

// Precedes tells whether this operation was over before the other one began.
func (op Operation[In, Out]) Precedes(other Operation[In, Out]) bool {
	return op.Completed != nil && *op.Completed < other.Invoked
}

// Anomaly is a broken guarantee with the ids of the operations that prove it, the culprit last.
type Anomaly struct {
	Text       string   `json:"text"`
	Operations []uint64 `json:"operations,omitempty"`
	// Affected counts all that is wrong in this way, such as the lost writes. Without it, findings.toml cannot accept the anomaly.
	Affected int `json:"affected,omitempty"`
}

// Run holds the inputs of a workload.
type Run struct {
	Random   *rand.Rand
	Nodes    []string
	FirstKey int64 `json:"first_key"`
	Settings map[string]any
}

// Model needs Step, Judge or both for a guarantee, and Generate and FinalReads for a workload.
// States are copied and compared as JSON, so their fields must be exported.
type Model[State, In, Out any] struct {
	Reads       []string // the functions that never change the state
	Refusals    []string // the errors that Step judges; by default those of the codes 20, 21 and 22
	UsesProcess bool
	LearnsLate  bool // whether Learn gets a request that timed out again, if its answer still comes

	Init          State
	Step          func(State, Operation[In, Out]) []State // the possible next states; may change its argument
	Part          func(Operation[In, Out]) any            // each part, such as op.Key, has a state of its own
	Describe      func(Operation[In, Out]) string
	DescribeState func(State) string
	Judge         func([]Operation[In, Out]) (anomalies []Anomaly, missingEvidence []string)

	Generate   func(Run) Request
	Learn      func(Operation[In, Out]) // gets each request of the workload after its end
	Drain      func(Run) []Request      // requests after the load; called until there are none
	FinalReads func(Run) []Request
	LastWrite  func(Run) Request // proves that the store has recovered; by default a write of Generate

	run     Run
	loaded  []Operation[In, Out]
	current *Operation[In, Out] // for errors
}

type modelMessage struct {
	Run
	Type, State, Stage    string
	States                []string
	Operations, Completed json.RawMessage
	First                 int
	Seed                  uint64
}

// Serve answers Assay until standard input ends.
func (m Model[State, In, Out]) Serve() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	input.UseNumber()
	os.Stdout = os.Stderr // keeps fmt.Print out of the protocol
	defer func() {
		if cause := recover(); cause != nil {
			debug.PrintStack()
			if m.current != nil {
				cause = fmt.Sprintf("%v for the operation %+v", cause, *m.current)
			}
			must(output.Encode(Request{"error": fmt.Sprint(cause)}))
		}
	}()
	for {
		var message modelMessage
		err := input.Decode(&message)
		if err == io.EOF {
			return
		}
		must(err)
		m.current = nil
		must(output.Encode(m.answer(message)))
	}
}

func (m *Model[State, In, Out]) answer(message modelMessage) Request {
	operations := string(message.Operations)
	switch message.Type {
	case "hello":
		can := []string{"split", "describe"}
		for name, has := range map[string]bool{"step": m.Step != nil, "judge": m.Judge != nil, "generate": m.Generate != nil} {
			if has {
				can = append(can, name)
			}
		}
		return Request{"version": 1, "can": can, "refusals": m.Refusals, "process": m.UsesProcess, "late": m.LearnsLate}
	case "split":
		ops := decode[[]Operation[In, Out]](operations)
		return Request{"parts": each(ops, m.Part), "reads": each(ops, func(op Operation[In, Out]) bool { return m.isRead(op.F) })}
	case "load":
		m.loaded = append(m.loaded[:message.First], decode[[]Operation[In, Out]](operations)...)
	case "init":
		return Request{"states": []string{encodeState(m.Init)}}
	case "step":
		return Request{"next": each(decode[[]int](operations), func(number int) []any {
			m.current = &m.loaded[number]
			return each(m.Step(decode[State](message.State), *m.current), encodeState[State])
		})}
	case "describe":
		var ops []Operation[In, Out]
		for _, number := range decode[[]int](operations) {
			ops = append(ops, m.loaded[number])
		}
		for at, text := range message.States {
			if m.DescribeState != nil {
				message.States[at] = m.DescribeState(decode[State](text))
			}
		}
		return Request{"states": message.States, "operations": each(ops, m.Describe)}
	case "judge":
		anomalies, unknown := m.Judge(m.loaded)
		return Request{"anomalies": append([]Anomaly{}, anomalies...), "unknown": append([]string{}, unknown...)}
	case "start":
		m.run = message.Run
		m.run.Random = rand.New(rand.NewSource(int64(message.Seed)))
	case "generate":
		if m.Learn != nil {
			for _, op := range decode[[]Operation[In, Out]](string(message.Completed)) {
				m.Learn(op)
			}
		}
		requests := append([]Request{}, m.requests(message.Stage)...)
		return Request{"requests": requests, "reads": each(requests, func(one Request) bool { return m.isRead(one["type"]) })}
	default:
		panic("unknown message " + message.Type)
	}
	return Request{}
}

func (m *Model[State, In, Out]) requests(stage string) []Request {
	switch {
	case stage == "load":
		return []Request{m.Generate(m.run)}
	case stage == "drain" && m.Drain != nil:
		return m.Drain(m.run)
	case stage == "final" && m.FinalReads != nil:
		return m.FinalReads(m.run)
	case stage == "write" && m.LastWrite != nil:
		return []Request{m.LastWrite(m.run)}
	case stage == "write":
		for try := 0; try < 1000; try++ {
			if request := m.Generate(m.run); !m.isRead(request["type"]) {
				return []Request{request}
			}
		}
		panic("Generate gave no write in 1000 calls; set LastWrite")
	}
	return nil
}

func (m *Model[State, In, Out]) isRead(f any) bool {
	for _, read := range m.Reads {
		if f == read {
			return true
		}
	}
	return false
}

// each converts all items; without a function, to nil.
func each[From, To any](items []From, convert func(From) To) []any {
	all := make([]any, len(items))
	for at, item := range items {
		if convert != nil {
			all[at] = convert(item)
		}
	}
	return all
}

// encodeState refuses a state that JSON would change, since that would falsify the verdict.
func encodeState[State any](state State) string {
	text, err := json.Marshal(state)
	must(err)
	if !reflect.DeepEqual(decode[State](string(text)), state) {
		panic(fmt.Sprintf("the state %#v changes as JSON; export its fields, and give them concrete types", state))
	}
	return string(text)
}

func decode[T any](text string) (value T) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	must(decoder.Decode(&value))
	return value
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
