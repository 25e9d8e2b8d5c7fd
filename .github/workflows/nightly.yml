# One job for each part in .ci/nightly-parts.
name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-latest
    outputs:
      matrix: ${{ steps.list.outputs.matrix }}
    steps:
      - uses: actions/checkout@v7
      - id: list
        run: echo "matrix=$(.ci/nightly --matrix)" >>"$GITHUB_OUTPUT"

  part:
    name: ${{ matrix.part }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.list.outputs.matrix) }}
    runs-on: ubuntu-latest
    timeout-minutes: 360
    # Namespaces and disks need the privileges, and killed servers need a process that reaps them.
    container:
      image: ${{ matrix.image }}
      options: --privileged --init --volume /dev:/dev
    defaults:
      run:
        shell: bash
    env:
      ASSAY_NO_SKIP: 1
    steps:
      - uses: actions/checkout@v7
        with:
          # `install` reads the history.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v3
      - if: matrix.image != ''
        run: |
          git config --global --add safe.directory '*'
          apt-get update
          apt-get install -y iptables iproute2
      - if: matrix.part == 'lints'
        run: rustup component add clippy
      - if: contains(matrix.needs, 'etcd') || matrix.part == 'confirm'
        run: |
          for version in 3.4.7 3.4.23 3.5.0 3.5.1 3.5.16 3.5.30; do
            mkdir -p "$RUNNER_TEMP/etcd/$version"
            curl -fsSL "https://github.com/etcd-io/etcd/releases/download/v$version/etcd-v$version-linux-amd64.tar.gz" |
              tar xz -C "$RUNNER_TEMP/etcd/$version" --strip-components 1
          done
          printf '%s\n' "ASSAY_ETCD_ROOT=$RUNNER_TEMP/etcd" "ASSAY_ETCD_BIN=$RUNNER_TEMP/etcd/3.5.30" >>"$GITHUB_ENV"
      - run: |
          as_root=()
          if [ "$(id -u)" != 0 ]; then
            as_root=(sudo --preserve-env env "PATH=$PATH" "HOME=$HOME")
            trap 'sudo chown -R "$USER" target' EXIT
          fi
          "${as_root[@]}" .ci/nightly ${{ matrix.part }}
      # The upload refuses a file with a colon in its name, and drops hidden ones.
      - if: always()
        run: tar -czSf ${{ matrix.part }}.tar.gz --ignore-failed-read target/nightly target/fuzz/fuzz-* target/unseen/*/survivors.md
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          path: ${{ matrix.part }}.tar.gz
          archive: false
