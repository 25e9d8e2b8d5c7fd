// The model and the workload of a versioned register.
//
// Build it again after each change: go build -o model
package main

// Register is the state, the input of a put, and the output of a get.
type Register struct {
	Value   any `json:"value"`
	Version int `json:"version"`
}

type Op = Operation[Register, Register]

// step returns the possible next states; none if the answer is wrong.
func step(state Register, op Op) []Register {
	switch {
	case op.F == "get" && op.Outcome == "ok" && op.Output == state:
		return []Register{state}
	case op.F == "put" && op.Outcome == "fail" && op.Input.Version != state.Version:
		return []Register{state}
	case op.F == "put" && op.Outcome != "fail" && op.Input.Version == state.Version:
		return []Register{{op.Input.Value, state.Version + 1}}
	}
	return nil
}

func main() {
	seen := 0 // the version that the workload read last
	Model[Register, Register, Register]{
		Reads: []string{"get"},
		Step:  step,
		Generate: func(run Run) Request {
			if run.Random.Intn(2) == 0 {
				return Request{"type": "get"}
			}
			return Request{"type": "put", "value": run.Random.Intn(1000), "version": seen}
		},
		Learn: func(op Op) {
			if op.F == "get" && op.Outcome == "ok" {
				seen = op.Output.Version
			}
		},
		FinalReads: func(Run) []Request { return []Request{{"type": "get"}} },
	}.Serve()
}
