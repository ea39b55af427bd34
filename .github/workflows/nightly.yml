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
  nightly:
    uses: ./.github/workflows/level.yml
    with:
      level: nightly
      parts: ${{ inputs.parts || '' }}
      minutes: 350
