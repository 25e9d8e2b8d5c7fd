// The protocol of an adapter: JSON messages, one per line, on standard input and output.
// Standard output is for messages only, so print with package log.

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
)

// Body holds the fields of a request or an answer. Numbers arrive as json.Number, which keeps integers exact.
type Body map[string]any

// Handler answers one type of request. Serve adds "type" and "in_reply_to" to the answer, which may be nil.
// An error that is not an Error, or a panic, is answered with Crash.
type Handler func(request Body) (Body, error)

// Error codes. All but Crash promise that the request had no effect and never will.
const (
	NotSupported       = 10
	Unavailable        = 11
	Crash              = 13
	KeyDoesNotExist    = 20
	PreconditionFailed = 22
	TxnConflict        = 30
)

// Error is an answer with an error code.
type Error struct {
	Code int
	Text string
}

func (e Error) Error() string { return e.Text }

type message struct {
	Src  string `json:"src"`
	Dest string `json:"dest"`
	Body Body   `json:"body"`
}

// Serve answers requests until standard input ends, at most limit at a time.
// A handler for "init" is optional: it can wait until the store serves.
func Serve(limit int, handlers map[string]Handler) {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	input.UseNumber()
	var writing sync.Mutex
	var running sync.WaitGroup
	defer running.Wait()
	slots := make(chan struct{}, limit)
	for {
		// Further requests stay in the pipe, where `assay bench` sees that all slots are busy.
		slots <- struct{}{}
		var request message
		if err := input.Decode(&request); err == io.EOF {
			return
		} else if err != nil {
			log.Fatalf("cannot read a request: %v", err)
		}
		running.Add(1)
		go func() {
			defer func() { <-slots; running.Done() }()
			body := answer(handlers, request.Body)
			writing.Lock()
			defer writing.Unlock()
			if err := output.Encode(message{Src: request.Dest, Dest: request.Src, Body: body}); err != nil {
				log.Fatalf("cannot write an answer: %v", err)
			}
		}()
	}
}

func answer(handlers map[string]Handler, request Body) Body {
	kind, _ := request["type"].(string)
	body := Body{"type": kind + "_ok", "in_reply_to": request["msg_id"]}
	fields, err := call(handlers, kind, request)
	if err != nil {
		failure := Error{Crash, err.Error()}
		if !errors.As(err, &failure) {
			log.Printf("%s: %v", kind, err)
		}
		fields = Body{"type": "error", "code": failure.Code, "text": failure.Text}
	}
	for name, value := range fields {
		body[name] = value
	}
	return body
}

func call(handlers map[string]Handler, kind string, request Body) (fields Body, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			debug.PrintStack()
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	if handler, found := handlers[kind]; found {
		return handler(request)
	}
	if kind == "init" {
		return nil, nil
	}
	return nil, Error{NotSupported, "there is no handler for " + kind}
}

// Always makes a false condition an anomaly. Keep the message constant, and put values into the details, which may be nil.
func Always(condition bool, message string, details Body) {
	reportOnce("always", condition, message, details)
}

// Sometimes expects the condition to be true at least once in a run. The results tell if it never was.
func Sometimes(condition bool, message string) {
	reportOnce("sometimes", condition, message, nil)
}

// Agree makes two values for one name and key an anomaly, from any nodes and at any time.
func Agree(name string, key, value any) {
	report(Body{"assay_agree": Body{"name": name, "key": key, "value": value}})
}

var reported sync.Map

func reportOnce(kind string, condition bool, message string, details Body) {
	if _, known := reported.LoadOrStore([3]any{kind, message, condition}, nil); known {
		return
	}
	_, file, line, _ := runtime.Caller(2)
	report(Body{"antithesis_assert": Body{
		"assert_type": kind, "message": message, "condition": condition, "details": shown(details),
		"location": Body{"file": file, "begin_line": line},
	}})
}

// A witness shows no more of the details.
const detailBytesMax = 4000

// Details only illustrate, so no value may end the process or fill the log.
func shown(details Body) Body {
	all := Body{}
	for name, value := range details {
		text, err := json.Marshal(value)
		switch {
		case err != nil:
			all[name] = err.Error()
		case len(text) > detailBytesMax:
			all[name] = string(text[:detailBytesMax])
		default:
			all[name] = json.RawMessage(text)
		}
	}
	return all
}

func report(line Body) {
	if err := json.NewEncoder(os.Stderr).Encode(line); err != nil {
		log.Fatalf("cannot report an assertion: %v", err)
	}
}
