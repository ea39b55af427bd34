package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	audit "github.com/exonode/exonode/cmd/exonode/audit/gocode"

	"github.com/exonode/exonode/test/kit/level"
)

// skippedGates are mistakes in Exonode's own routes. Each replaces a text in a file, and must lead to a finding about a call.
var skippedGates = []struct{ file, old, next, call string }{
	{
		// A new route, which forgets the gate.
		"node/server/maintenance.go", "func postNodeKey(", `func PostQuickNodeKey(ctx context.Context, m Maintenance, q api.NodeKeyRequest) (any, error) {
			return nil, m.(interface{ QuickNodeKey(context.Context, nodeapi.Caller, string) error }).QuickNodeKey(ctx, callerOf(ctx), q.NodeID)
		}

		func postNodeKey(`, "replaceKeys",
	},
	{
		"node/operator_nodekey.go", "// replaceKeys has", `func (m *maintenance) QuickNodeKey(ctx context.Context, caller nodeapi.Caller, nodeID string) error {
			m.replaceKeys(ctx, caller, []*keyMember{{change: keyChange{NodeID: nodeID, Rotation: 1}}})
			return nil
		}

		// replaceKeys has`, "replaceKeys",
	},
	{
		// A route that goes on after a refusal.
		"node/operator_secret.go", "m.secretIntent(from))\n\tif err != nil {", "m.secretIntent(from))\n\tif api.CodeOf(err) == api.GateDenied {", "rotate",
	},
	{
		// A route that acts before it asks.
		"node/planner_promotion.go", "\tclearance, err := p.acts.Clear(", "\t_ = p.giveVote(ctx, caller, nodeID)\n\tclearance, err := p.acts.Clear(", "giveVote",
	},
}

// TestOwnGates audits a copy of Exonode with skippedGates. `.ci/nightly audit` first checks that the original has no finding.
func TestOwnGates(t *testing.T) {
	level.Nightly(t, "audit")
	dir := t.TempDir()
	copying := exec.CommandContext(t.Context(), "sh", "-c", `git ls-files -z --cached --others --exclude-standard | tar -c --null -T - | tar -xC "$0"`, dir)
	copying.Dir = "../.."
	if out, err := copying.CombinedOutput(); err != nil {
		t.Fatalf("copy the module: %v\n%s", err, out)
	}
	for _, gap := range skippedGates {
		path := filepath.Join(dir, gap.file)
		text, err := os.ReadFile(path)
		if err != nil || strings.Count(string(text), gap.old) != 1 {
			t.Fatalf("%s must have %q once (%v)", gap.file, gap.old, err)
		}
		if err := os.WriteFile(path, []byte(strings.Replace(string(text), gap.old, gap.next, 1)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	result, err := audit.Analyse(t.Context(), audit.Config{Dir: dir, Patterns: []string{"./node", "./node/server"}})
	if err != nil {
		t.Fatal(err)
	}
	if len(result.Problems) > 0 {
		t.Fatalf("the copy doesn't compile: %v", result.Problems)
	}
	for _, gap := range skippedGates {
		names := func(f audit.Finding) bool {
			return f.Rule == audit.Unpermitted && strings.HasSuffix(f.What, "."+gap.call)
		}
		if !slices.ContainsFunc(result.Findings, names) {
			t.Errorf("the audit misses the call of %s without a permit; it finds %+v", gap.call, result.Findings)
		}
	}
}
