# shellcheck shell=sh disable=SC2153
# Writes the configuration of a node.

nodes=$(echo "$IPS" | wc -w)

# TOML refuses a second value, so only the first line of each setting stays.
awk -F ' *= *' '!seen[$1]++' >"$DATA/garage.toml" <<END
$(printf '%s\n' "$CONFIG_TEXT" | sed 's/^[[:space:]]*//; /^\[/,$d')
replication_factor = $((nodes < 3 ? nodes : 3))
consistency_mode = "$MODE"
metadata_dir = "$DATA/meta"
data_dir = "$DATA/blocks"
db_engine = "$ENGINE"
metadata_fsync = $FSYNC
data_fsync = $FSYNC
rpc_secret = "$(printf %064d 1)"
rpc_bind_addr = "$IP:$((PORT + 1))"
rpc_public_addr = "$IP:$((PORT + 1))"
s3_api = { api_bind_addr = "$IP:$PORT", s3_region = "garage" }
admin = { api_bind_addr = "$IP:$((PORT + 3))", admin_token = "assay" }
END
