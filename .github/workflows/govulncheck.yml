# The result changes with the vulnerability database, so this check is not part of .ci/run.
name: govulncheck

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "47 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  govulncheck:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/go
      - run: scripts/govulncheck.sh
