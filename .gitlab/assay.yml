# A job that verifies or measures a store with Assay. Include it, and say what to run:
#
#   include:
#     - project: group/assay
#       file: /.gitlab/assay.yml
#
#   verify:
#     extends: .assay
#     variables:
#       ASSAY_ARGUMENTS: --profile smoke --store etcd --etcd-bin /usr/bin
#
#   latency:
#     extends: .assay
#     variables:
#       ASSAY_COMMAND: bench
#       ASSAY_ARGUMENTS: --system-file store.toml --rate 500 --require p95<20ms
#
# The job fails on an anomaly (exit 1) and on wrong usage (exit 2). A verdict that could not be reached (exit 3) is a
# failure too, unless the job says `allow_failure: { exit_codes: 3 }`. Checks, objectives and faults are shown as tests, and the
# folder of the run, without the nodes' data, is kept as an artifact. After an anomaly, it also has `assay-run.tar.gz`, the same
# folder with the crash images of the findings. A search keeps `assay-results/ledger` in the cache.
#
# Partitions, faults of disks and virtual time need namespaces, which a job in a container gets only from a runner with
# `privileged = true`. Without that, a store that promises to survive them is `unknown`. For a compose file, extend `.assay-compose`.
.assay:
  # Any image with glibc will do, and `iproute2` and `iptables` in it give clusters in network namespaces.
  image: debian:trixie-slim
  variables:
    # A built `assay`: from an earlier job's artifacts, or from an image of your own. If there is none, the job downloads
    # the program of ASSAY_RELEASE, a tag or `latest`, from the GitHub repository whose URL you set in ASSAY_REPOSITORY.
    ASSAY_BINARY: target/release/assay
    ASSAY_RELEASE: latest
    # `run`, `search` or `bench`. The last two ignore the default of the arguments.
    ASSAY_COMMAND: run
    ASSAY_ARGUMENTS: --profile smoke
    # Folder of an earlier run that this one must not serve worse than; only for `run`.
    ASSAY_BASELINE: ""
    ASSAY_BASELINE_TOLERANCE: "25"
  script:
    - set -f
    # Otherwise the job would pass for Assay's own server.
    - |
      names_store='(^|[[:space:]])--(store|system-file|program|bin|compose-file|statefulset|endpoints|url|replay|suite)[=[:space:]]'
      [ -e store.toml ] || printf '%s\n' "$ASSAY_ARGUMENTS" | grep -Eq -e "$names_store" ||
        { echo "There is no store.toml, and ASSAY_ARGUMENTS names no store: add --system-file FILE, or --store assay for Assay's own server."; exit 2; }
    - |
      if ! command -v "$ASSAY_BINARY" >/dev/null; then
        [ -n "${ASSAY_REPOSITORY:-}" ] || { echo "There is no $ASSAY_BINARY: build it, or set ASSAY_REPOSITORY."; exit 2; }
        if ! command -v curl >/dev/null; then
          apt-get update -q && apt-get install -qy --no-install-recommends ca-certificates curl
        fi
        releases=$ASSAY_REPOSITORY/releases/download/$ASSAY_RELEASE
        if [ "$ASSAY_RELEASE" = latest ]; then releases=$ASSAY_REPOSITORY/releases/latest/download; fi
        archive=assay-$(uname -m)-linux.tar.gz
        folder=$(mktemp -d)
        # Exit 1 would mean an anomaly.
        (cd "$folder" && curl -fsSL --retry 3 -O "$releases/$archive" -O "$releases/SHA256SUMS" &&
          sha256sum --check --ignore-missing SHA256SUMS && tar xzf "$archive" assay) ||
          { echo "No intact program could be downloaded from $releases: check ASSAY_REPOSITORY and ASSAY_RELEASE."; exit 2; }
        ASSAY_BINARY=$folder/assay
      fi
    # A job gets the artifacts of all earlier stages. The folder of such a job moves aside, where it can still be the baseline.
    - |
      if [ -e assay-run ]; then
        earlier=$(mktemp -d assay-earlier.XXXXXX)
        mv assay-run "$earlier"
        case ${ASSAY_BASELINE#./} in assay-run | assay-run/*) ASSAY_BASELINE=$earlier/$ASSAY_BASELINE ;; esac
      fi
    - if [ -n "$ASSAY_BASELINE" ]; then gate="--baseline $ASSAY_BASELINE --baseline-tolerance $ASSAY_BASELINE_TOLERANCE"; fi
    - if [ "$ASSAY_COMMAND" != run ] && [ "$ASSAY_ARGUMENTS" = "--profile smoke" ]; then ASSAY_ARGUMENTS=; fi
    - |
      status=0
      $ASSAY_BINARY "$ASSAY_COMMAND" $ASSAY_ARGUMENTS ${gate:-} --out assay-run || status=$?
      # The patterns below cannot tell whether a crash image holds a secret.
      if [ "$status" = 1 ]; then $ASSAY_BINARY share assay-run --artifact assay-run/assay-run.tar.gz || true; fi
      [ "$status" = 0 ] || exit "$status"
  cache:
    # Each job has its own ledger. Give jobs the same key to let them go on from each other.
    key: assay-ledger-$CI_JOB_NAME_SLUG
    paths: [assay-results/ledger/]
    # A search that fails has most to remember.
    when: always
  artifacts:
    when: always
    expose_as: Assay report
    paths: [assay-run/]
    # The data of nodes, with its copies in backups and crash images, may hold secrets.
    exclude:
      - assay-run/**/*.disk.img
      - assay-run/**/nodes/*.data/**/*
      - assay-run/**/nodes/*.older/**/*
      - assay-run/**/nodes/*.disk/**/*
      - assay-run/**/nodes/*.backup
      - assay-run/**/nodes/*.backup/**/*
      - assay-run/**/nodes/compose.json
      - assay-run/**/image/nodes/**/*
      - assay-run/**/images/**/*
    reports:
      junit: assay-run/junit.xml

# The same for a store in a compose file. Assay must share a machine with the containers, so the service `docker:dind` does not
# suffice, and this job starts a daemon of its own. It needs a privileged runner, and the static program of a release.
.assay-compose:
  extends: .assay
  image: docker:29-dind
  services: []
  before_script:
    - apk add --no-cache bash coreutils curl e2fsprogs findutils iproute2 python3 strace util-linux
    - unset DOCKER_TLS_VERIFY DOCKER_CERT_PATH DOCKER_CONTEXT
    - export DOCKER_HOST=unix:///var/run/docker.sock
    # With `dockerd` as its first argument, the image's script opens no TCP port.
    - dockerd-entrypoint.sh dockerd --host "$DOCKER_HOST" >/tmp/dockerd.log 2>&1 &
    - |
      timeout 60 sh -c 'until docker info >/dev/null 2>&1; do sleep 1; done' ||
        { tail /tmp/dockerd.log; echo "The docker daemon has not started: use a runner with privileged = true."; exit 2; }

# Builds the program from source where no release fits, and caches it. Later jobs find it at target/release/assay:
#
#   assay:
#     extends: .assay-build
#     variables:
#       ASSAY_REVISION: 0123abc
.assay-build:
  image: rust:1-bookworm
  variables:
    # A commit or tag of the repository whose URL you set in ASSAY_REPOSITORY; by default the newest commit.
    ASSAY_REVISION: ""
    CARGO_HOME: $CI_PROJECT_DIR/.assay/cargo
  script:
    # A program that was linked with a newer glibc may not start with an older one.
    - root=$CI_PROJECT_DIR/.assay/$(getconf GNU_LIBC_VERSION | tr ' ' -)
    # Builds nothing if the cache holds the program of this revision. In the project's folder, rustup would obey its rust-toolchain.toml.
    - env -C / cargo install --locked --git "${ASSAY_REPOSITORY:?set it to the URL of the source}" ${ASSAY_REVISION:+--rev "$ASSAY_REVISION"} --root "$root" --target-dir "$root/target" assay
    - mkdir -p target/release
    - cp "$root/bin/assay" target/release/
  cache:
    key: assay-$ASSAY_REVISION
    paths: [.assay/]
  artifacts:
    paths: [target/release/assay]
