name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      parts:
        description: Parts to run, separated by spaces (see .ci/nightly --list). Leave it empty to run all.
        type: string

permissions:
  contents: read

jobs:
  plan:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      jobs: ${{ steps.list.outputs.jobs }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: list
        name: List the arguments of .ci/nightly, one line per job
        shell: bash
        env:
          PARTS: ${{ inputs.parts }}
        run: |
          lines=${PARTS:-$(.ci/nightly --jobs | sed 's/^/--job /')}
          echo "jobs=$(jq -cRn '[inputs]' <<<"$lines")" >>"$GITHUB_OUTPUT"

  nightly:
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        parts: ${{ fromJSON(needs.plan.outputs.jobs) }}
    uses: ./.github/workflows/level.yml
    with:
      level: nightly
      parts: ${{ matrix.parts }}
      minutes: 300
