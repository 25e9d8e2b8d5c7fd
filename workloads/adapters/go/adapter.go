// Passes requests of the workload lin-kv on to server.py. Replace ask by the client library of your store.
//
// Build it again after each change: go build -o adapter
package main

import (
	"encoding/json"
	"net"
	"os"
	"reflect"
	"time"
)

// A store may repeat a request after an outage, but only while its client still waits.
const timeout = 20 * time.Second

func main() {
	// Handlers run concurrently. Add one for each request of a further workload.
	Serve(20, map[string]Handler{"read": read, "write": write, "cas": cas})
}

func read(request Body) (Body, error) {
	value, err := ask(Body{"key": request["key"]})
	return Body{"value": value}, err
}

func write(request Body) (Body, error) {
	_, err := ask(Body{"key": request["key"], "value": request["value"]})
	return nil, err
}

func cas(request Body) (Body, error) {
	before, err := ask(Body{"key": request["key"], "value": request["to"], "expected": request["from"]})
	if err == nil && !reflect.DeepEqual(before, request["from"]) {
		return nil, Error{PreconditionFailed, "the value is another one"}
	}
	return nil, err
}

// ask sends a request to the server on the same node, and returns the key's previous value.
// Turn off the retries of your client library: a write that is sent twice can look like an anomaly.
func ask(request Body) (before any, err error) {
	connection, err := net.DialTimeout("tcp", net.JoinHostPort(os.Getenv("IP"), os.Getenv("PORT")), time.Second)
	if err != nil {
		return nil, Error{Unavailable, "nothing was sent: " + err.Error()}
	}
	defer connection.Close()
	// From here on the request may have an effect, so errors are returned as they are, which means Crash.
	if err := connection.SetDeadline(time.Now().Add(timeout)); err != nil {
		return nil, err
	}
	if err := json.NewEncoder(connection).Encode(request); err != nil {
		return nil, err
	}
	answers := json.NewDecoder(connection)
	answers.UseNumber()
	err = answers.Decode(&before)
	return before, err
}
