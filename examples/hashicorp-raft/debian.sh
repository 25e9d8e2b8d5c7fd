# shellcheck shell=sh
# Builds a Go server from Debian's packages, in a temporary folder. The machine's own packages and lists stay as they are.

files=$PWD
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work" || exit

private_apt() {
    apt-get -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts=/dev/null -o Dir::State::Lists="$work/lists" \
        -o Dir::State::status=/dev/null -o Dir::Cache="$work" -o Acquire::Languages=none "$@"
}

# add_source TYPE RELEASE: uses the mirror that apt already has.
add_source() {
    mkdir -p lists/partial
    apt-get indextargets --format "$1 [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] \$(REPO_URI) $2 main" "Label: Debian" |
        head -n 1 >> sources.list
}

# build_server FOLDER: builds against the downloaded packages. The copy of the source lets a later run notice a change.
build_server() {
    for package in *.deb; do dpkg-deb -x "$package" .; done
    gopath=$1/gopath
    rm -rf "$gopath"
    mkdir -p "$gopath/src/server"
    cp -R usr/share/gocode/src "$gopath"
    cd "$gopath/src/server" || exit
    cp "$files/serve.go" "$files/server.go" .
    # With a go.mod, the compiler resolves import paths that have a major version.
    echo 'module server' > go.mod
    GO111MODULE=off GOPATH=$gopath "$PACKAGES/go/bin/go" build -trimpath -o "$1/server"
    cp serve.go server.go "$1"
}
