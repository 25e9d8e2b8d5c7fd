#!/bin/bash
# Shows without Assay that Redis 7.0.15 loses a synced write after a torn transaction. Redis truncates the log to its last whole
# command, which leaves the MULTI. Later writes join that transaction, and the next start discards it.
# Usage: torn-multi.sh [yes|no], the value of aof-load-truncated. Prints `lost` or `kept`.
set -eu
load_truncated=${1:-yes} data=$(mktemp -d) server=
trap '[ -z "$server" ] || kill "$server"; wait; rm -r "$data"' EXIT
ask() { redis-cli -e -s "$data/socket" "$@"; }
start() {
    redis-server --port 0 --unixsocket "$data/socket" --dir "$data" --appendonly yes --appendfsync always \
        --aof-load-truncated "$load_truncated" --loglevel warning >&2 &
    server=$!
    until ask dbsize &>/dev/null; do kill -0 "$server"; sleep 0.1; done
}
stop() { kill "$server"; wait "$server"; server=; }

start
printf '%s\n' multi 'set a 1' 'set b 1' exec | ask >/dev/null
stop
truncate -s -3 "$data"/appendonlydir/*.incr.aof
[ "$load_truncated" = yes ] || echo y | redis-check-aof --fix "$data"/appendonlydir/*.manifest >&2
start
ask set later kept >/dev/null
stop
start
value=$(ask get later)
stop
echo "${value:-lost}"
