name: Set up Go
description: Installs the newest patch release of the Go version in go.mod.
runs:
  using: composite
  steps:
    # go-version-file would install exactly the version in go.mod. That lacks later security fixes,
    # and is too old for scripts/release.
    - id: go
      shell: bash
      run: sed -nE 's/^go ([0-9]+\.[0-9]+).*/version=\1/p' go.mod >>"$GITHUB_OUTPUT"
    - uses: actions/setup-go@v7
      with:
        go-version: ${{ steps.go.outputs.version }}
        check-latest: true
        cache-dependency-path: "**/go.sum"
