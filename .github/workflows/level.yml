# Runs one of the levels of checks that CONTRIBUTING.md describes.
name: level

on:
  workflow_call:
    inputs:
      level:
        description: check, run or nightly
        type: string
        required: true
      parts:
        description: arguments of .ci/nightly, separated by spaces
        type: string
        default: ""
      minutes:
        description: time limit
        type: number
        required: true

permissions:
  contents: read

jobs:
  debian:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.minutes }}
    # The scripts need root and Debian's packages; Ubuntu has Chromium only as a snap.
    #   --privileged  allows network namespaces, iptables and strace
    #   --init        reaps the orphans of killed processes
    #   --tmpfs       gives the Makefile's MEMDIR room, and lets programs run from it
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init --tmpfs /dev/shm:rw,exec,size=8g
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the API check and the upgrade tests build older commits
          persist-credentials: false
      - name: Let root use the runner's checkout
        run: git config --system safe.directory '*'
      - uses: ./.github/actions/go

      - if: inputs.level == 'check'
        name: make check
        run: |
          .ci/install mypy node npm shellcheck tsc
          make check
      - if: inputs.level == 'run'
        run: .ci/run
      - if: inputs.level == 'nightly'
        name: .ci/nightly
        env:
          PARTS: ${{ inputs.parts }}
        run: |
          read -ra parts <<<"$PARTS"
          .ci/nightly "${parts[@]}"

      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: reports-${{ inputs.level }}${{ inputs.parts }}
          path: |
            bin/chaos-*.html
            bin/sim/*.log
          if-no-files-found: ignore
