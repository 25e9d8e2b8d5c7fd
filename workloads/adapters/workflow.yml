# A short search for bugs on each pull request, and a long one each night. `assay manual gate` explains it.
name: assay
on:
  pull_request:
  schedule:
    - cron: "17 2 * * *"

permissions:
  contents: read

jobs:
  gate:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with: { submodules: true }
      # Add the steps that build your store, and that install what its adapter needs.
      - uses: ./assay/.github/actions/assay
        with:
          command: search
          arguments: >-
            --system-file store.toml
            ${{ github.event_name == 'schedule' && '--time-limit 2h --shrink-time 15m --keep-going' || '--time-limit 5m --shrink-time 1m' }}
