name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true

jobs:
  # .ci/run repeats these checks. This job answers first.
  check:
    uses: ./.github/workflows/level.yml
    with:
      level: check
      minutes: 30

  run:
    uses: ./.github/workflows/level.yml
    with:
      level: run
      minutes: 60
