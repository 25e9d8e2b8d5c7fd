#!/bin/sh
# Runs a node of the cluster. Ports: 23317 for the group, 23318 for missed transactions, 23319 for a copy of all data.
set -eu
export TMPDIR="$DATA" PATH="$DATA/bin:$PATH"
mkdir -p "$DATA/db" "$DATA/bin"

# A donor of data calls `sync`, which would flush the disks of all nodes, because they share a kernel.
# shellcheck disable=SC2016
printf '#!/bin/sh\nexec /bin/sync --file-system "$DATA"\n' > "$DATA/bin/sync"
chmod +x "$DATA/bin/sync"

provider=$(dirname "$(command -v mariadbd)")/../lib/galera/libgalera_smm.so
[ -e "$provider" ] || provider=/usr/lib/galera/libgalera_smm.so

# The scripts that copy data read this file too. The socket's path is relative, because it may have at most 107 bytes.
cat > "$DATA/my.cnf" << END
[mysqld]
datadir = $DATA/db
socket = socket
bind-address = $IP
port = $PORT
skip-name-resolve
innodb_log_file_size = 8M
innodb_buffer_pool_size = 32M
innodb_flush_log_at_trx_commit = $FLUSH
innodb_snapshot_isolation = $SNAPSHOT
innodb_autoinc_lock_mode = 2
binlog_format = row
wsrep_on = ON
wsrep_provider = $provider
wsrep_provider_options = "gcache.size=16M; base_port=23317; gmcast.listen_addr=tcp://$IP:23317; ist.recv_addr=$IP:23318; \
evs.keepalive_period=PT0.3S; evs.inactive_check_period=PT0.25S; evs.join_retrans_period=PT0.3S; evs.suspect_timeout=PT1.5S; \
evs.inactive_timeout=PT4S; gmcast.time_wait=PT1S"
wsrep_node_name = $NODE
wsrep_node_address = $IP:23317
wsrep_sst_receive_address = $IP:23319
wsrep_cluster_address = gcomm://$(echo "$IPS" | sed 's/ /:23317,/g'):23317
wsrep_slave_threads = $APPLIERS
wsrep_sync_wait = $SYNC_WAIT
$CONFIG_TEXT
END
set -- --defaults-file="$DATA/my.cnf"

if [ -e "$DATA/founder" ]; then
    # A second founding would split the cluster.
    rm "$DATA/founder"
    sync
    set -- "$@" --wsrep-new-cluster
elif [ -e "$DATA/db/ibdata1" ]; then
    # After a crash, only InnoDB knows the last transaction. MariaDB's systemd unit has this step too (galera_recovery).
    mariadbd "$@" --wsrep-recover 2> "$DATA/recovery.log" || { cat "$DATA/recovery.log" >&2; exit 1; }
    set -- "$@" --wsrep-start-position="$(sed -n 's/.*Recovered position: //p' "$DATA/recovery.log")"
fi
exec mariadbd "$@"
