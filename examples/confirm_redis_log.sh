#!/bin/bash
# Shows without Assay that Redis holds other data after a restart from its append-only file.
# Usage: confirm_redis_log.sh BUG [--control], with the name of an entry of redis/findings.toml.
set -eu
preamble=yes control=${2:-} data=$(mktemp -d) server=
trap '[ -z "$server" ] || kill "$server" 2>/dev/null; wait; rm -r "$data"' EXIT
ask() { redis-cli -s "$data/socket" "$@"; }
start() {
    redis-server --port 0 --unixsocket "$data/socket" --dir "$data" --appendonly yes --appendfsync always \
        --aof-use-rdb-preamble "$preamble" >"$data/log" 2>&1 &
    server=$!
    until ask -e dbsize &>/dev/null; do kill -0 "$server" 2>/dev/null || return; sleep 0.1; done
}
# The first argument, or in the control the second.
either() { if [ -z "$control" ]; then echo "$1"; else echo "$2"; fi; }

delivery=('xadd orders 1 item a' 'xgroup create orders group 0' 'xreadgroup group group reader streams orders >')
case $1 in
dropped-pending)
    preamble=$(either no yes)
    commands=("${delivery[@]}" 'xdel orders 1' bgrewriteaof)
    state() { ask xpending orders group | sed -n 1p; } ;;
uncounted-delivery)
    commands=("${delivery[@]}" "$(either 'xreadgroup group group reader streams orders 0' 'xclaim orders group reader 0 1')")
    state() { ask xpending orders group - + 1 | sed -n 4p; } ;;
unlogged-vector)
    commands=('vadd points values 2 1 0 a noquant' "$(either ping 'vrem points a')" 'vadd points values 2 0 1 a noquant')
    state() { ask vemb points a; } ;;
blocked-replay)
    commands=('vadd points values 2 1 0 a' "vadd points values 2 0 1 b $(either cas '')")
    state() { ask vcard points; } ;;
crashed-rewrite)
    preamble=$(either no yes)
    commands=('vadd points values 2 1 0 a' bgrewriteaof)
    state() { ask info persistence | grep -o 'aof_last_bgrewrite_status:[a-z]*'; } ;;
*) echo "there is no bug $1"; exit 2 ;;
esac

start
printf '%s\n' "${commands[@]}" | ask >/dev/null
until ask info persistence | grep -q aof_rewrite_in_progress:0; do sleep 0.1; done
before=$(state | xargs)
kill "$server"
wait "$server"
if ! start; then
    echo "BUG: the server does not start again: $(grep -m 1 '==>' "$data/log")"
elif [ "$(state | xargs)" != "$before" ]; then
    echo "BUG: $before before a restart, and $(state | xargs) after it"
else
    echo "not shown"
fi
