name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

jobs:
  regression:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: sudo apt-get update && sudo apt-get install -y iptables iproute2
      # With planted bugs: the profile must find them too.
      - run: cargo build --release --features plant
      - uses: ./.github/actions/assay
        with:
          binary: target/release/assay
          arguments: --profile regression
          artifact: regression

  soak:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - run: sudo apt-get update && sudo apt-get install -y iptables iproute2
      - uses: ./.github/actions/assay
        with:
          arguments: --profile soak --time-limit 60m --nodes 5
          artifact: soak

  # The known bugs of etcd's releases must be found, and nothing where they are mended.
  gallery:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - run: sudo apt-get update && sudo apt-get install -y iptables iproute2 strace
      - run: |
          for version in 3.4.7 3.4.23 3.5.0 3.5.1 3.5.16 3.5.30; do
            mkdir -p "$RUNNER_TEMP/etcd/$version"
            curl -fsSL "https://github.com/etcd-io/etcd/releases/download/v$version/etcd-v$version-linux-amd64.tar.gz" |
              tar xz -C "$RUNNER_TEMP/etcd/$version" --strip-components 1
          done
      - run: cargo build --release
      - run: sudo target/release/assay gallery --etcd-root "$RUNNER_TEMP/etcd" --finds 3

  # Every ready store must be valid with its safe settings, and show its findings.
  examples:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    # The stores name packages of Debian 12. Namespaces and disks need the privileges.
    container:
      image: rust:1-bookworm
      options: --privileged --volume /dev:/dev
    steps:
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
      - run: apt-get update && apt-get install -y iptables iproute2 e2fsprogs strace
      - run: bash .ci/nightly examples

  # Runs on pods. The runners have cgroup v2, so the cluster is kind's.
  kubernetes:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: sudo apt-get update && sudo apt-get install -y busybox-static iptables redis-server python3-redis
      - run: cargo build --release --features plant
      - run: |
          curl -fsSL https://github.com/etcd-io/etcd/releases/download/v3.5.30/etcd-v3.5.30-linux-amd64.tar.gz |
            tar xz -C "$RUNNER_TEMP" --strip-components 1
          .ci/kube-image localhost/assay:1 busybox iptables redis-server redis-cli target/release/assay >"$RUNNER_TEMP/assay.tar"
          .ci/kube-image localhost/etcd:1 "$RUNNER_TEMP/etcd" >"$RUNNER_TEMP/etcd.tar"
      - run: |
          kind create cluster --name assay --wait 120s --config - <<END
          kind: Cluster
          apiVersion: kind.x-k8s.io/v1alpha4
          nodes: [{role: control-plane}, {role: worker}, {role: worker}, {role: worker}]
          END
          for image in assay etcd; do kind load image-archive --name assay "$RUNNER_TEMP/$image.tar"; done
      - run: KUBE_CONTEXT=kind-assay IMAGE=localhost/assay:1 .ci/remote-runs target/release/assay kubernetes
      - run: .ci/kube-test target/release/assay kind-assay

  # The judges of histories, against brute force and stateright, on many more histories than in the tests.
  judges:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - run: ASSAY_ROUNDS=20 ASSAY_SEED="${GITHUB_RUN_NUMBER}0000000" cargo test --release -p assay-checker --test judges

  # The same requests to the server and to etcd, many and at random, and etcd's own client with all its checks.
  conformance:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - run: |
          mkdir "$RUNNER_TEMP/etcd"
          curl -fsSL https://github.com/etcd-io/etcd/releases/download/v3.5.30/etcd-v3.5.30-linux-amd64.tar.gz |
            tar xz -C "$RUNNER_TEMP/etcd" --strip-components 1
      - run: |
          export ASSAY_ETCD_BIN="$RUNNER_TEMP/etcd" ASSAY_RANDOM_REQUESTS=100000
          cargo test -p tests --test e2e random_requests -- --nocapture
          cargo test -p tests --test e2e its_own_checks_pass -- --ignored

  # What strangers may send to the server, and a server to the load generator.
  fuzz:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: FUZZ_SECONDS=600 .ci/fuzz
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: fuzz
          path: target/fuzz-*
