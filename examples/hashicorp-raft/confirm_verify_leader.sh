#!/bin/sh
# Runs the Go program of the same name with the library that build.sh has unpacked.
set -eu
packages=${PACKAGES:-/opt/assay}
export CGO_ENABLED=0 GO111MODULE=off GOPATH="$packages/hashicorp-raft-${VERSION:-1.5.0}/gopath"
exec "$packages/go/bin/go" run -trimpath "${0%.sh}.go" "$@"
