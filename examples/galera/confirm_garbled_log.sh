#!/bin/sh
# Kills MariaDB just before it removes tc.log, and starts it again. With --control, the first start is not killed.
# Needs mariadbd, Galera and strace, but not Assay. The server opens no port, since it only recovers its position.
set -eu
PATH=$PATH:/usr/sbin
data=$(mktemp -d)
trap 'rm -rf "$data"' EXIT
user=$(id -un)

# recover [WRAPPER...] is the first step of each start under systemd (galera_recovery).
recover() {
    "$@" mariadbd --no-defaults --user="$user" --datadir="$data" --skip-networking --socket="$data/socket" --binlog-format=row \
        --wsrep-on --wsrep-provider=/usr/lib/galera/libgalera_smm.so --wsrep-cluster-address=gcomm:// --wsrep-recover > "$data/start.log" 2>&1
}

mariadb-install-db --no-defaults --user="$user" --datadir="$data" --skip-test-db > /dev/null
if [ "${1:-}" = --control ]; then
    recover
else
    recover strace --follow-forks --trace=unlink --trace-path=./tc.log --inject=unlink:signal=KILL || true
fi
if ! recover && grep 'Bad magic header in tc log' "$data/start.log"; then
    echo "BUG: the server does not start after a kill"
else
    echo "not shown"
fi
