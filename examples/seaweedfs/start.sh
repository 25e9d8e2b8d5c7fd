#!/bin/bash
# Runs a master, a volume server and an S3 gateway, until one of them ends. `weed server` would do that in one process, but the
# paths of its Unix sockets are fixed, so the nodes would share them.
set -eu
cd "$DATA"
export HOME=$DATA
masters=${IPS// /:19433,}:19433
mkdir -p master volume
printf '%s\n' "$CONFIG_TEXT" > volume.options
cat > s3.json <<END
{"identities": [{"name": "assay", "credentials": [{"accessKey": "assay", "secretKey": "assay-test"}], "actions": ["Admin"]}]}
END
trap 'jobs -p | xargs -r kill; wait' EXIT

weed -logtostderr master -ip "$IP" -port 19433 -mdir master -peers "$masters" -telemetry=false -resumeState -electionTimeout 1s \
    -defaultReplication "$REPLICATION" -volumeSizeLimitMB 64 &
weed -logtostderr volume -ip "$IP" -port 18180 -dir volume -master "$masters" -max 100 -preStopSeconds 0 -index "$INDEX" \
    -options volume.options &
weed -logtostderr s3 -ip.bind "$IP" -port "$PORT" -port.iceberg 0 -localSocket s3.sock -config s3.json -filer "$FILER_IPS:$FILER_PORT" &
while [ -n "$VACUUM_SECONDS" ] && sleep "$VACUUM_SECONDS"; do
    curl -q -s --noproxy '*' -o /dev/null "http://$IP:19433/vol/vacuum?garbageThreshold=0.01" || true
done &
wait -n %1 %2 %3
