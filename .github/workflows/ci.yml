name: ci
on:
  push:
    branches: [main]
  pull_request:

jobs:
  gate:
    strategy:
      fail-fast: false
      matrix:
        include:
          # Lints, the model, the simulation and the tests that only compute: these are the same for every user.
          - { name: code, group: code, image: "rust:1-bookworm" }
          # As root: real etcd, ready stores, SSH hosts, and faults of disks, system calls and clocks.
          - { name: debian, group: machine, image: "rust:1-bookworm" }
          # As an ordinary user of the runner, which has docker for the clusters in containers.
          - { name: runner, group: machine, image: "" }
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: ${{ matrix.image }}
      options: --privileged --init --volume /dev:/dev
    steps:
      - uses: actions/checkout@v7
        with:
          # A pull request is checked out as a merge, whose first parent is its base.
          fetch-depth: 2
      # For actionlint.
      - uses: mamba-org/setup-micromamba@v3
      - run: rustup component add rustfmt clippy
      - uses: actions/cache@v6
        with:
          path: |
            ~/.cargo/registry
            /usr/local/cargo/registry
            target
          key: ${{ matrix.name }}-${{ hashFiles('Cargo.lock', 'Cargo.toml') }}
      - if: matrix.image != ''
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - if: matrix.image == ''
        run: sudo apt-get update && sudo apt-get install -y iptables iproute2
      # Clusters in network namespaces need them open to ordinary users, or root.
      - if: matrix.image == ''
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0 || true
      - run: bash .ci/run ${{ github.event_name == 'pull_request' && '--since HEAD^1' || '' }} ${{ matrix.group }}
      - if: always()
        run: sed 's/^/    /' target/gate-times.txt >>"$GITHUB_STEP_SUMMARY"
      # The upload refuses a file with a colon in its name, and drops hidden ones.
      - if: failure()
        run: tar -czSf results-${{ matrix.name }}.tar.gz --ignore-failed-read assay-results
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          path: results-${{ matrix.name }}.tar.gz
          archive: false
