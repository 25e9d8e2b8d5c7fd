name: Assay
description: >-
  Verifies a replicated store under load and faults. The job fails on an anomaly and on a verdict that could not
  be reached; the summary is on the job's page, the report among its artifacts.
inputs:
  command:
    description: "`run` for one run, `search` for many short rounds until the first finding, or `bench` for a load with objectives."
    default: run
  arguments:
    description: >-
      Arguments of the command, as on a command line (no quotes or expansions). A search or a bench ignores the default. A search takes
      `--time-limit` for all its rounds together. They must name a store, unless the repository has a `store.toml`.
    default: --profile smoke
  binary:
    description: >-
      Path of a built `assay`. Without one the action takes the program of a release, see `release`, or builds it from
      the repository that holds this action and caches the build.
    default: ""
  release:
    description: >-
      Tag of the release to take the program from, or `latest`. By default the tag at which the action is used; used at
      a branch or a commit, it builds the program.
    default: ""
  baseline:
    description: >-
      An earlier run that this one must not serve worse than: its folder (one with results.json), or its artifact. Only for `run`.
    default: ""
  baseline-tolerance:
    description: By how much it may, in percent.
    default: "25"
  allow-unknown:
    description: "`true` lets the job pass when no verdict could be reached; an anomaly always fails it."
    default: "false"
  sudo:
    description: >-
      `true` runs Assay as root, and `false` as the runner's user. Containers need root for partitions and for faults of disks.
      So `auto` takes root if the store runs in containers, on a runner that GitHub hosts.
    default: auto
  artifact:
    description: >-
      Name of the artifact, an archive NAME.tar.gz with the folder `assay-run`; empty uploads nothing. Artifacts of one workflow need different names:
      in a matrix the default is followed by the job's number, as in `assay-0`. If a name is taken, the job's name
      and a unique number follow it.
    default: assay
  ledger:
    description: >-
      Name of the cache that keeps `assay-results/ledger` between searches; empty keeps nothing. Jobs with the same name go on from each other.
      Give the searches of different stores different names; in a matrix the name is followed by the job's number.
    default: ledger
outputs:
  verdict:
    description: "`valid`, `accepted` (only accepted findings), `anomaly`, `usage` or `unknown`."
    value: ${{ steps.run.outputs.verdict }}
  folder:
    description: >-
      The folder with report.html, results.json, junit.xml and summary.md. A search adds the run folders of its findings.
    value: ${{ steps.names.outputs.folder }}
runs:
  using: composite
  steps:
    - id: program
      shell: bash
      env:
        BINARY: ${{ inputs.binary }}
        RELEASE: ${{ inputs.release }}
      run: '"$GITHUB_ACTION_PATH/program"'
    - id: cache
      if: steps.program.outputs.key != ''
      uses: actions/cache/restore@v6
      with:
        path: ${{ steps.program.outputs.target }}
        key: assay-${{ steps.program.outputs.key }}
        # An older build has most of the dependencies.
        restore-keys: assay-${{ steps.program.outputs.compiler }}-
    - if: steps.program.outputs.build == 'true' && steps.cache.outputs.cache-hit != 'true'
      shell: bash
      env:
        TOOLCHAIN: ${{ steps.program.outputs.toolchain }}
      run: |
        # The workflow's settings for Rust are meant for the user's store.
        unset RUSTFLAGS CARGO_BUILD_TARGET
        [ -z "$TOOLCHAIN" ] || export RUSTUP_TOOLCHAIN=$TOOLCHAIN
        cd "$GITHUB_ACTION_PATH/../../.."
        cargo build --release --locked --target-dir target
    # Before the run, since a job that fails would save nothing at its end.
    - if: steps.program.outputs.key != '' && steps.cache.outputs.cache-hit != 'true'
      uses: actions/cache/save@v6
      with:
        path: ${{ steps.program.outputs.target }}
        key: assay-${{ steps.program.outputs.key }}
    # Partitions and virtual time need user namespaces, which Ubuntu 24.04 forbids (actions/runner-images issue 10443). A hosted
    # runner ends with its job. The settings of a self-hosted one are up to its owner.
    - if: runner.os == 'Linux' && runner.environment == 'github-hosted'
      shell: bash
      run: sudo -n sysctl -w kernel.apparmor_restrict_unprivileged_userns=0 || true
    # A step of its own, since the later steps need these names even if the run is cancelled.
    - id: names
      shell: bash
      env:
        ARTIFACT: ${{ inputs.artifact }}
        LEDGER: ${{ inputs.command == 'search' && inputs.ledger || '' }}
        JOBS: ${{ strategy.job-total }}
        JOB: ${{ strategy.job-index }}
      run: |
        number=
        [ "${JOBS:-1}" -le 1 ] || number=-$JOB
        # A name of the workflow's own is left as it is, since later jobs may download it.
        [ "$ARTIFACT" != assay ] || ARTIFACT=assay$number
        unique=$GITHUB_RUN_ID-$GITHUB_RUN_ATTEMPT-$RANDOM$RANDOM
        {
          echo "unique=$unique"
          echo "folder=$RUNNER_TEMP/assay-$unique"
          echo "artifact=$ARTIFACT"
          # Keys match by their beginning, so the name needs an end.
          echo "ledger=${LEDGER:+assay-ledger:$LEDGER$number:}"
        } >>"$GITHUB_OUTPUT"
    - id: rights
      shell: bash
      env:
        SUDO: ${{ inputs.sudo }}
        ARGUMENTS: ${{ inputs.arguments }}
        IS_HOSTED: ${{ runner.environment == 'github-hosted' }}
      run: |
        has_containers() {
          local flags='(^|[[:space:]])--(compose-file[=[:space:]]|cluster[=[:space:]]+compose)'
          local names_file='(^|[[:space:]])--system-file[=[:space:]]+([^[:space:]]+)' file=store.toml
          [[ $ARGUMENTS =~ $flags ]] && return
          [[ $ARGUMENTS =~ $names_file ]] && file=${BASH_REMATCH[2]}
          grep -Eqs '^[[:space:]]*(\[compose[].]|compose[[:space:]]*[.=]|image[[:space:]]*=)' -- "$file"
        }
        root=false
        case $SUDO in
          true) root=true ;;
          false) ;;
          auto) if [ "$IS_HOSTED" = true ] && has_containers; then root=true; fi ;;
          *) echo "::error title=Assay::the input sudo must be auto, true or false"; exit 2 ;;
        esac
        # A job in a container is root already, and may lack sudo.
        [ "$(id -u)" != 0 ] || root=false
        # Later, the exit status 1 of sudo would mean an anomaly.
        if [ "$root" = true ] && ! sudo -n --preserve-env true; then
          echo "::error title=Assay::this runner has no sudo without a password; set the input sudo to false"
          exit 2
        fi
        echo "root=$root" >>"$GITHUB_OUTPUT"
    # A cache never changes. So each search saves one under a new key, and restores the newest one with its name.
    - if: steps.names.outputs.ledger != ''
      uses: actions/cache/restore@v6
      with:
        path: assay-results/ledger
        key: ${{ steps.names.outputs.ledger }}${{ steps.names.outputs.unique }}
        restore-keys: ${{ steps.names.outputs.ledger }}
    - id: run
      shell: bash
      env:
        COMMAND: ${{ inputs.command }}
        ARGUMENTS: ${{ inputs.arguments }}
        BINARY: ${{ steps.program.outputs.path }}
        BASELINE: ${{ inputs.baseline }}
        TOLERANCE: ${{ inputs.baseline-tolerance }}
        ALLOW_UNKNOWN: ${{ inputs.allow-unknown }}
        FOLDER: ${{ steps.names.outputs.folder }}
        ROOT: ${{ steps.rights.outputs.root }}
      run: |
        set -f
        refuse() {
          echo "::error title=Assay::$1"
          echo "verdict=usage" >>"$GITHUB_OUTPUT"
          exit 2
        }
        case $COMMAND in
          run) ;;
          search | bench)
            [ -z "$BASELINE" ] || refuse "a $COMMAND has no baseline; leave that input out"
            [ "$ARGUMENTS" != "--profile smoke" ] || ARGUMENTS=
            ;;
          *) refuse "the input command must be run, search or bench" ;;
        esac
        # Otherwise the job would pass for Assay's own server.
        names_store='(^|[[:space:]])--(store|system-file|program|bin|compose-file|statefulset|endpoints|url|replay|suite)[=[:space:]]'
        [[ -e store.toml || $ARGUMENTS =~ $names_store ]] ||
          refuse "there is no store.toml, and the arguments name no store; add --system-file FILE, or --store assay for Assay's own server"
        if [ -f "$BASELINE" ]; then
          mkdir "$FOLDER.baseline"
          tar -xzf "$BASELINE" -C "$FOLDER.baseline" || refuse "the baseline is neither a folder nor an artifact of this action"
          BASELINE=$FOLDER.baseline/assay-run
        fi
        gate=()
        if [ -n "$BASELINE" ]; then
          gate=(--baseline "$BASELINE" --baseline-tolerance "$TOLERANCE")
        fi
        as_root=()
        if [ "$ROOT" = true ]; then
          # sudo would replace these two, through which the job's tools and its `docker login` are found.
          as_root=(sudo -n --preserve-env env "PATH=$PATH" "HOME=$HOME" PYTHONDONTWRITEBYTECODE=1)
        fi
        status=0
        # The arguments are words: they are split, and nothing else is done with them.
        "${as_root[@]}" "$BINARY" "$COMMAND" $ARGUMENTS "${gate[@]}" --out "$FOLDER" || status=$?
        verdicts=(valid anomaly usage unknown)
        if grep -qs '<skipped message="accepted as ' "$FOLDER/junit.xml"; then
          verdicts[0]=accepted
        fi
        echo "verdict=${verdicts[$status]:-unknown}" >>"$GITHUB_OUTPUT"
        if [ "$status" = 3 ] && [ "$ALLOW_UNKNOWN" = true ]; then
          echo "::warning title=Assay::no verdict could be reached"
          exit 0
        fi
        exit "$status"
    # Later steps run as the runner's user again.
    - id: owner
      if: always() && steps.rights.outputs.root == 'true'
      shell: bash
      env:
        FOLDER: ${{ steps.names.outputs.folder }}
      run: |
        for folder in "$FOLDER" assay-results "$HOME/.docker"; do
          [ ! -e "$folder" ] || sudo -n chown -R "$(id -u):$(id -g)" "$folder"
        done
    # A search that fails has most to remember.
    - if: always() && steps.names.outputs.ledger != '' && hashFiles('assay-results/ledger/**') != ''
      uses: actions/cache/save@v6
      with:
        path: assay-results/ledger
        key: ${{ steps.names.outputs.ledger }}${{ steps.names.outputs.unique }}
    - id: pack
      if: always() && steps.names.outputs.artifact != ''
      shell: bash
      env:
        BINARY: ${{ steps.program.outputs.path }}
        FOLDER: ${{ steps.names.outputs.folder }}
        ARTIFACT: ${{ steps.names.outputs.artifact }}
        UNIQUE: ${{ steps.names.outputs.unique }}
      run: |
        [ -d "$FOLDER" ] || exit 0
        mkdir "$FOLDER.artifact"
        # An artifact that is not zipped again has the name of its file.
        archive=$FOLDER.artifact/$ARTIFACT.tar.gz
        renamed=$FOLDER.artifact/$ARTIFACT-$GITHUB_JOB-$UNIQUE.tar.gz
        "$BINARY" share "$FOLDER" --artifact "$archive"
        ln "$archive" "$renamed"
        printf '%s\n' "archive=$archive" "renamed=$renamed" >>"$GITHUB_OUTPUT"
    - id: upload
      if: always() && steps.pack.outputs.archive != ''
      # The upload fails if another use of this action in the workflow has taken the name.
      continue-on-error: true
      uses: actions/upload-artifact@v7
      with:
        path: ${{ steps.pack.outputs.archive }}
        archive: false
    - if: always() && steps.upload.outcome == 'failure'
      uses: actions/upload-artifact@v7
      with:
        path: ${{ steps.pack.outputs.renamed }}
        archive: false
