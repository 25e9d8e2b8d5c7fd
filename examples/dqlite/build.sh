#!/bin/sh
# Builds the server with dqlite $VERSION and go-dqlite from Debian sid, into $PACKAGES.
set -eu
# shellcheck source-path=SCRIPTDIR
. ./debian.sh

add_source deb sid
add_source deb-src sid
private_apt update
private_apt download golang-github-canonical-go-dqlite-dev golang-github-google-renameio-dev golang-github-pkg-errors-dev \
    golang-github-rican7-retry-dev golang-golang-x-sync-dev golang-golang-x-sys-dev golang-gopkg-yaml.v2-dev

# Sid's binary needs a newer C library than Debian 12 has. The flags follow dqlite's Makefile.am.
private_apt source --download-only dqlite
tar -xf "dqlite_$VERSION.orig.tar.gz" --strip-components 1
target=$PACKAGES/dqlite-$VERSION
mkdir -p "$target"
cp include/dqlite.h "$target"
gcc -std=c11 -O2 -g1 -fno-strict-aliasing -fvisibility=hidden -fPIC -shared -pthread -D_GNU_SOURCE -DRAFT_API= \
    -DHAVE_LINUX_AIO_ABI_H -DLZ4_AVAILABLE -DLZ4_ENABLED src/*.c src/*/*.c -luv -lsqlite3 -llz4 -o "$target/libdqlite.so"

export CGO_ENABLED=1 CC=gcc CPATH="$target" LIBRARY_PATH="$target" LD_RUN_PATH="$target" GOFLAGS=-tags=nosqlite3
build_server "$target"
