#!/bin/bash
# Shows without Assay that a rewrite of the append-only file drops a consumer's pending entry if its message was deleted.
# With --control, the rewrite produces a snapshot instead of commands.
set -eu
preamble=no data=$(mktemp -d) server=
[ "${1:-}" != --control ] || preamble=yes
trap '[ -z "$server" ] || kill "$server"; wait; rm -r "$data"' EXIT
ask() { redis-cli -e -s "$data/socket" "$@"; }
start() {
    redis-server --port 0 --unixsocket "$data/socket" --dir "$data" --appendonly yes --aof-use-rdb-preamble "$preamble" >/dev/null &
    server=$!
    until ask dbsize &>/dev/null; do kill -0 "$server"; sleep 0.1; done
}
pending() { ask xpending orders group | sed -n 1p; }

start
printf '%s\n' 'xadd orders 1 item a' 'xgroup create orders group 0' 'xreadgroup group group reader streams orders >' 'xdel orders 1' \
    bgrewriteaof | ask >/dev/null
until ask info persistence | grep -q aof_rewrite_in_progress:0; do sleep 0.1; done
before=$(pending)
kill "$server"
wait "$server"
start
if [ "$(pending)" = "$before" ]; then echo "not shown"; else echo "BUG: $before pending before a restart, and $(pending) after it"; fi
