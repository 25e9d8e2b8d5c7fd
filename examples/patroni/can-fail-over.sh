#!/bin/sh
# Succeeds if all standbys stream from the primary, and one is synchronous if the mode asks for that.
mode=$(sed -n 's/^ *synchronous_mode: //p' "$DATA/patroni.yml" | tr -d "'" | sed s/quorum/true/)
psql -XAt "host=$(echo "$IPS" | tr ' ' ,) port=$PORT user=postgres target_session_attrs=primary" -c "
    SELECT count(*) + 1 = $(echo "$IPS" | wc -w) AND (bool_or(sync_state IN ('sync', 'quorum')) OR NOT '$mode')
    FROM pg_stat_replication WHERE state = 'streaming'" | grep -qx t || exit 1
# A standby may take over only when Patroni has named it in etcd, seconds after PostgreSQL. Source: Patroni, `process_sync_replication`.
[ "$mode" != true ] || /usr/bin/python3 -S -c '
import http.client, sys
patroni = http.client.HTTPConnection(sys.argv[1], 8108)
patroni.request("GET", "/cluster")
sys.exit(b"_standby" not in patroni.getresponse().read())' "$IP"
