#!/bin/sh
# Succeeds if all standbys stream from the primary, and one is synchronous if the mode asks for that.
psql -XAt "host=$(echo "$IPS" | tr ' ' ,) port=$PORT user=postgres target_session_attrs=primary" -c "
    SELECT count(*) + 1 = $(echo "$IPS" | wc -w) AND (bool_or(sync_state = 'sync') OR NOT '$SYNCHRONOUS_MODE')
    FROM pg_stat_replication WHERE state = 'streaming'" | grep -qx t
