# shellcheck shell=sh disable=SC2153
# Writes the key and the configuration of a node.
#
# Garage saves its list of peers only once a minute, so a node that is killed early needs them in its configuration. A peer's
# name is its public key. Therefore each key follows from the address of its node.

private_key() { printf %s "$1" | openssl sha256 -binary; }

public_key() {
    # The DER header of an Ed25519 key (RFC 8410).
    { printf '\060\056\002\001\000\060\005\006\003\053\145\160\004\042\004\040'; private_key "$1"; } |
        openssl pkey -inform der -pubout -outform der | tail -c 32
}

mkdir -p "$DATA/meta"
public_key "$IP" >"$DATA/meta/node_key.pub"
(umask 077; { private_key "$IP"; public_key "$IP"; } >"$DATA/meta/node_key")

peers=
for ip in $IPS; do
    peers="$peers\"$(public_key "$ip" | od -An -v -tx1 | tr -d ' \n')@$ip:$((PORT + 1))\","
done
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
bootstrap_peers = [$peers]
s3_api = { api_bind_addr = "$IP:$PORT", s3_region = "garage" }
admin = { api_bind_addr = "$IP:$((PORT + 3))", admin_token = "assay" }
END
