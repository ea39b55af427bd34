package main

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

func TestMistypedProxyIsNotQuoted(t *testing.T) {
	const mistyped = "htp://ann:hunter2@proxy.invalid"
	t.Setenv("EXONODE_PROXY", mistyped)
	for _, args := range [][]string{{"status", "--proxy", mistyped}, {"status"}} {
		var out strings.Builder
		status := run(t.Context(), args, nil, &out, &out)
		if said := out.String(); status != cli.ExitUsage || !strings.Contains(said, "want env") || strings.Contains(said, "hunter2") {
			t.Errorf("%q: status %d: %s", args, status, said)
		}
	}
}
