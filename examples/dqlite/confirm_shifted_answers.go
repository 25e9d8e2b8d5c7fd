//go:build ignore

// After a query's deadline has passed within a transaction, each call on that connection gets the answer to the call before it.
// One node suffices, without any fault. With --control the deadline does not pass.
package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"github.com/canonical/go-dqlite/v3/app"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	folder := must(os.MkdirTemp("", "dqlite"))
	defer os.RemoveAll(folder)
	free := must(net.Listen("tcp", "127.0.0.1:0"))
	free.Close()
	node := must(app.New(folder, app.WithAddress(free.Addr().String())))
	db := must(node.Open(context.Background(), "test"))
	must(db.Exec("CREATE TABLE users (name TEXT UNIQUE); INSERT INTO users VALUES ('alice')"))

	limit := time.Second
	if slices.Contains(os.Args, "--control") {
		limit = time.Minute
	}
	tx := must(db.Begin())
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	// A result that exceeds a page of memory comes in several messages.
	rows := must(tx.QueryContext(ctx, "SELECT zeroblob(?)", os.Getpagesize()))
	time.Sleep(1500 * time.Millisecond)
	rows.Close()
	tx.Rollback()

	_, err := db.Exec("INSERT INTO users VALUES ('alice')")
	fmt.Println("An insert that violates a constraint returned:", err)
	var number int
	db.QueryRow("SELECT 1").Scan(&number)
	db.QueryRow("SELECT 2").Scan(&number)
	fmt.Println("SELECT 2 returned:", number)
	if err == nil && number == 1 {
		fmt.Println("BUG: calls get the answers to other calls")
	} else {
		fmt.Println("not shown")
	}
}
