#!/bin/bash
# Shows without Assay that a store needs files of its first start which it has not synced, so an early power loss breaks it.
# Usage: confirm_first_start.sh STORE [--control]. The control syncs the disk before the power loss. Needs root and loop devices.
# shellcheck disable=SC2317 # The functions of the stores are called by name.
set -eu
[ -n "${IN_NAMESPACES:-}" ] || IN_NAMESPACES=yes exec unshare --net --mount --pid --fork --mount-proc bash "$0" "$@"
store=$1
examples=$(realpath "$(dirname "$0")")
work=$(mktemp -d)
data=$work/disk
PATH=$PATH:/usr/sbin:/usr/share/zookeeper/bin
ip link set lo up

# Each store has `start`, which runs its servers in the background, `works`, and perhaps `set_up`.
start_nomad() {
    printf '%s\n' 'disable_update_check = true' 'advertise { http = "127.0.0.1", rpc = "127.0.0.1", serf = "127.0.0.1" }' >"$work/nomad.hcl"
    nomad agent -server -bootstrap-expect 1 -bind 127.0.0.1 -data-dir "$data/nomad" -config "$work/nomad.hcl" &
}
works_nomad() { curl -sf http://127.0.0.1:4646/v1/status/leader | grep 127; }

start_garage() {
    (cd "$work" && DATA=$data IP=127.0.0.1 IPS=127.0.0.1 PORT=13900 CONFIG_TEXT='' MODE=consistent ENGINE=lmdb FSYNC=true \
        sh "$examples/garage/prepare.sh")
    garage -c "$data/garage.toml" server &
}
works_garage() { garage -c "$data/garage.toml" status; }

# Only the follower is on the disk.
zookeeper_node() {
    mkdir -p "$1"
    [ -e "$1/myid" ] || { echo "$2" >"$1/myid" && sync "$1/myid"; }
    printf '%s\n' "dataDir=$1" "clientPort=1218$2" admin.enableServer=false tickTime=500 initLimit=20 syncLimit=20 \
        server.1=127.0.0.1:12881:13881 server.2=127.0.0.1:12882:13882 >"$work/zoo$2.cfg"
    sh "$examples/zookeeper/java.sh" org.apache.zookeeper.server.quorum.QuorumPeerMain "$work/zoo$2.cfg" &
}
start_zookeeper() {
    zookeeper_node "$data/zookeeper" 1
    zookeeper_node "$work/leader" 2
}
# The session is a synced entry of the log.
works_zookeeper() { /usr/bin/python3 -c 'from kazoo.client import KazooClient; KazooClient("127.0.0.1:12181").start(3)'; }

# A single node survives.
rabbitmq_node() {
    mkdir -p "$1"
    printf '%s\n' "listeners.tcp.1 = 127.0.0.1:1567$2" cluster_formation.classic_config.nodes.{1=n1,2=n2}@127.0.0.1 >"$work/n$2.conf"
    HOME=$work RABBITMQ_NODENAME=n$2@127.0.0.1 RABBITMQ_USE_LONGNAME=true RABBITMQ_DIST_PORT=2667$2 RABBITMQ_MNESIA_BASE=$1 \
        RABBITMQ_CONFIG_FILE=$work/n$2.conf RABBITMQ_ENABLED_PLUGINS_FILE=$work/plugins RABBITMQ_LOGS=- RABBITMQ_LOG_BASE=$work \
        ERL_AFLAGS='+S 1 +sbwt none +sbwtdcpu none +sbwtdio none' ERL_CRASH_DUMP_SECONDS=0 rabbitmq-server &
}
listens() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }
start_rabbitmq() {
    echo '[].' >"$work/plugins"
    epmd &
    rabbitmq_node "$data/first" 1
    rabbitmq_node "$data/second" 2
}
works_rabbitmq() { listens 15671 && listens 15672; }

start_redis-cluster() {
    for port in 1638{1..6}; do
        mkdir -p "$data/$port"
        redis-server --port "$port" --dir "$data/$port" --cluster-enabled yes --appendonly yes --appendfsync always &
    done
}
set_up_redis-cluster() { redis-cli --cluster create 127.0.0.1:1638{1..6} --cluster-replicas 1 --cluster-yes; }
works_redis-cluster() { [ "$(for port in 1638{1..6}; do redis-cli -p "$port" role; done | grep -c slave)" = 3 ]; }

# Only the second node is on the disk. It gets its files from the first one, through rsync.
galera_node() {
    DATA=$1 IP=127.0.0.$2 NODE=n$2 IPS='127.0.0.1 127.0.0.2' PORT=23316 FLUSH=1 SNAPSHOT=ON APPLIERS=1 SYNC_WAIT=1 CONFIG_TEXT='' \
        setpriv --reuid nobody --regid nogroup --clear-groups sh <"$examples/galera/start.sh" &
}
is_synced() { mariadb --no-defaults --socket="$1/db/socket" --user=root -Ne 'SHOW STATUS' | grep Synced; }
start_galera() {
    if [ ! -e "$work/first" ]; then
        mariadb-install-db --no-defaults --datadir="$work/first/db" --skip-test-db --auth-root-authentication-method=normal \
            --innodb-log-file-size=8M
    fi
    touch "$work/first/founder"
    sed -i 's/safe_to_bootstrap: 0/safe_to_bootstrap: 1/' "$work/first/db/grastate.dat" || true
    rm -f "$work/first/db/gvwstate.dat"
    chown -R nobody "$work"
    galera_node "$work/first" 1
    eventually is_synced "$work/first"
    galera_node "$data" 2
}
works_galera() { is_synced "$data"; }

eventually() {
    local deadline=$((SECONDS + 90))
    until "$@"; do
        [ $SECONDS -lt $deadline ] || return 1
        sleep 0.2
    done
}
# This shell is the first process of its namespace, so the signal reaches only what it has started.
end_servers() {
    kill -KILL -1 || true
    wait
    eventually umount "$data"
}
trap 'mountpoint -q "$data" && end_servers; rm -r "$work"' EXIT
exec 3>&1 &>"$work/log"

mkdir "$data"
truncate -s 512M "$work/image"
mkfs.ext4 -q "$work/image"
mount -o loop "$work/image" "$data"
"start_$store"
if declare -F "set_up_$store"; then eventually "set_up_$store"; fi
eventually "works_$store" || { cat "$work/log" >&3; exit 2; }

[ "${2:-}" != --control ] || sync --file-system "$data"
# ext4 commits its journal every 5 s, and a sync of any new file does that at once. The image then has what a power loss leaves.
touch "$data/other"
sync "$data/other"
kill -STOP -1
cp --sparse=always "$work/image" "$work/after"
end_servers
mount -o loop "$work/after" "$data"
emptied=$(cd "$data" && find . -type f -empty ! -name other | head -n 8)

"start_$store"
if eventually "works_$store"; then
    echo "not shown" >&3
else
    printf 'BUG: %s does not come back as it was. Empty files:\n%s\n' "$store" "$emptied" >&3
    tail -n 3 "$work/log" >&3
fi
