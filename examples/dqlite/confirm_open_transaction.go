//go:build ignore

// A rollback fails with "checkpoint in progress", and its connection returns to the pool within the transaction. A later write on that
// connection succeeds, but is never committed. With --control there is no concurrent writer, and so no checkpoint.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/canonical/go-dqlite/v3/app"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// fillLog causes a checkpoint with every tenth write or so.
func fillLog(ctx context.Context, db *sql.DB) {
	for ctx.Err() == nil {
		db.Exec("INSERT OR REPLACE INTO kv VALUES ('filler', randomblob(?))", 100*os.Getpagesize())
	}
}

// firstFailedRollback returns nil if all rollbacks succeed until the deadline.
func firstFailedRollback(ctx context.Context, db *sql.DB) error {
	for ctx.Err() == nil {
		if tx, err := db.Begin(); err == nil {
			if err := tx.Rollback(); err != nil {
				return err
			}
		}
	}
	return nil
}

func main() {
	folder := must(os.MkdirTemp("", "dqlite"))
	defer os.RemoveAll(folder)
	free := must(net.Listen("tcp", "127.0.0.1:0"))
	free.Close()
	node := must(app.New(folder, app.WithAddress(free.Addr().String())))
	db, other := must(node.Open(context.Background(), "test")), must(node.Open(context.Background(), "test"))
	must(db.Exec("CREATE TABLE kv (key TEXT PRIMARY KEY, value BLOB)"))

	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	var writers sync.WaitGroup
	if !slices.Contains(os.Args, "--control") {
		writers.Go(func() { fillLog(ctx, other) })
	}
	fmt.Println("The last rollback returned:", firstFailedRollback(ctx, db))
	cancel()
	writers.Wait()

	_, err := db.Exec("INSERT INTO kv VALUES ('alice', 1)")
	fmt.Println("An insert outside any transaction returned:", err)
	db.Close()
	var rows int
	if err := other.QueryRow("SELECT count(*) FROM kv WHERE key = 'alice'").Scan(&rows); err != nil {
		panic(err)
	}
	fmt.Println("Rows with its key:", rows)
	if err == nil && rows == 0 {
		fmt.Println("BUG: an acknowledged write is lost")
	} else {
		fmt.Println("not shown")
	}
}
