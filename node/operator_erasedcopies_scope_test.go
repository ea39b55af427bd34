package node_test

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/erasure/erasurereport"
	"github.com/exonode/exonode/node/forward"
	"github.com/exonode/exonode/test/sim"
)

// TestErasureNamesOnlyItsOwnDestinations erases entries of several customers. Each of a, b and c has a destination, and d has none.
func TestErasureNamesOnlyItsOwnDestinations(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		// entries has the workspace of each entry. The next two fields are indexes into it.
		entries string
		earlier [][]int
		asked   []int
		// named has the destinations in the result, and unnamed is set if it mentions others.
		named   string
		unnamed bool
		// forwarded is set if the verdict must say so.
		forwarded bool
	}{
		"one entry":                    {"ab", [][]int{{1}}, []int{0}, "a", false, true},
		"around another's entry":       {"aba", [][]int{{1}}, []int{0, 2}, "a", false, true},
		"around another's erasure":     {"abca", [][]int{{1, 2}}, []int{0, 3}, "a", false, true},
		"without a destination":        {"dbd", [][]int{{1}}, []int{0, 2}, "", false, false},
		"several workspaces":           {"abc", nil, []int{0, 1, 2}, "abc", false, true},
		"two of three workspaces":      {"abc", [][]int{{1}}, []int{0, 2}, "ac", true, true},
		"the first was erased before":  {"ba", [][]int{{0}}, []int{0, 1}, "ab", false, true},
		"the middle was erased before": {"dbd", [][]int{{1}}, []int{0, 1, 2}, "", true, true},
		"all were erased before":       {"dbd", [][]int{{1}, {0, 2}}, []int{0, 1, 2}, "", false, true},
		"the end of a shared erasure":  {"aba", [][]int{{0}, {1, 2}}, []int{0, 2}, "a", true, true},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Test(t, func(t *sim.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				n := startWithCustomers(t, ctx, "a", "b", "c")
				var seqs []uint64
				for i, workspace := range c.entries {
					e := event("s", i)
					e.Workspace = string(workspace)
					seq, err := n.append(ctx, e)
					t.Must(err)
					seqs = append(seqs, seq)
				}
				redact := func(indexes []int) (first, last uint64, workspaces []string) {
					var targets []uint64
					for _, i := range indexes {
						targets = append(targets, seqs[i])
						workspaces = append(workspaces, c.entries[i:i+1])
					}
					done, err := n.Redact(ctx, local, targets, "a test")
					t.Must(err)
					first = math.MaxUint64
					for _, r := range done {
						first = min(first, r.Target)
						last = max(last, r.Sequence)
					}
					return first, last, workspaces
				}
				for _, indexes := range c.earlier {
					redact(indexes)
				}
				first, last, workspaces := redact(c.asked)

				result, err := n.ConfirmErasure(ctx, first, last, nil)
				t.Must(err)
				places := strings.Join(result.OutOfReach, "\n")
				for _, name := range []string{"a", "b", "c"} {
					if got := strings.Contains(places, "the destination "+name+" "); got != strings.Contains(c.named, name) {
						t.Errorf("destination %s is named: %t, in\n%s", name, got, places)
					}
				}
				if got := strings.Contains(places, "destinations of other workspaces"); got != c.unnamed {
					t.Errorf("other destinations are mentioned: %t, in\n%s", got, places)
				}
				verdict, err := n.ConfirmErasure(ctx, first, last, workspaces)
				t.Must(err)
				if got := slices.Contains(verdict.Outside, string(erasurereport.Forwarded)); got != c.forwarded {
					t.Errorf("the remainders are %q", verdict.Outside)
				}
			})
		})
	}
}

// startWithCustomers starts a node that forwards each of some workspaces to a destination of the same name.
func startWithCustomers(t *sim.T, ctx context.Context, workspaces ...string) *testNode {
	var text string
	for _, name := range workspaces {
		text += fmt.Sprintf("%s: {directory: %s, filter: {workspace: %[1]s}}\n", name, t.TempDir())
	}
	path := filepath.Join(t.TempDir(), "forward.yaml")
	t.Must(os.WriteFile(path, []byte(text), 0o600))
	destinations, err := forward.Load(path, "test")
	t.Must(err)
	return leader(t, ctx, startCluster(t, gates.Development, 1, func(c *node.Config) { c.Forward = destinations }))
}
