// The server's side of the protocol that adapter.py describes.

package main

import (
	"encoding/json"
	"net"
	"os"
	"strconv"
	"time"
)

type Request struct {
	Type, IP        string
	Key             int64
	Value, From, To json.RawMessage
	// Each step has a kind, a key and a value.
	Txn [][3]json.RawMessage
}

type Answer map[string]any

const (
	codeUnsupported = 10
	codeRefused     = 11
	codeUnknown     = 13
	codeNoKey       = 20
	codeDiffers     = 22
)

func failure(code int, text string) Answer {
	return Answer{"code": code, "text": text}
}

// outcome treats every error as indeterminate.
func outcome(err error) Answer {
	if err != nil {
		return failure(codeUnknown, err.Error())
	}
	return Answer{}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func setting(name string) uint64 {
	return must(strconv.ParseUint(os.Getenv(name), 10, 64))
}

// transferRegularly calls the function every $TRANSFER_MS, and never if that is 0.
func transferRegularly(transfer func()) {
	for range time.Tick(time.Duration(setting("TRANSFER_MS")) * time.Millisecond) {
		transfer()
	}
}

func serve(handle func(Request) Answer) {
	listener := must(net.Listen("tcp", os.ExpandEnv("$IP:$PORT")))
	for {
		connection := must(listener.Accept())
		go func() {
			defer connection.Close()
			requests, answers := json.NewDecoder(connection), json.NewEncoder(connection)
			for {
				var request Request
				if requests.Decode(&request) != nil || answers.Encode(handle(request)) != nil {
					return
				}
			}
		}()
	}
}
