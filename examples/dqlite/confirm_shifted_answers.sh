#!/bin/sh
# Runs the Go program of the same name with the libraries that build.sh has installed.
set -eu
packages=${PACKAGES:-/opt/assay}
target=$packages/dqlite-${VERSION:-1.18.7}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# An import path with a major version needs a go.mod within GOPATH.
mkdir -p "$work/src/confirm"
cp "${0%.sh}.go" "$work/src/confirm/main.go"
cd "$work/src/confirm"
echo 'module confirm' > go.mod
export CGO_ENABLED=1 CC=gcc CPATH="$target" LIBRARY_PATH="$target" LD_RUN_PATH="$target" GO111MODULE=off GOPATH="$target/gopath:$work"
"$packages/go/bin/go" run -trimpath -tags nosqlite3 main.go "$@"
