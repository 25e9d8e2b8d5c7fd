#!/bin/sh
# Builds the server with hashicorp/raft $VERSION from Debian sid, into $PACKAGES.
set -eu
# shellcheck source-path=SCRIPTDIR
. ./debian.sh

add_source deb sid
# Sid lacks raft-boltdb.
add_source deb bookworm
private_apt update
set -- "golang-github-hashicorp-raft-dev=$VERSION-*" golang-golang-x-sys-dev
for name in hashicorp-raft-boltdb hashicorp-go-hclog hashicorp-go-msgpack hashicorp-go-immutable-radix hashicorp-golang-lru \
    armon-go-metrics boltdb-bolt fatih-color mattn-go-colorable mattn-go-isatty; do
    set -- "$@" "golang-github-$name-dev"
done
private_apt download "$@"
export CGO_ENABLED=0
build_server "$PACKAGES/hashicorp-raft-$VERSION"
