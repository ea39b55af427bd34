package sweeproot

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
)

var (
	customers = []string{"acme", "globex", "initech"}
	kinds     = []string{"app.order", "app.refund", "debug.trace"}
)

func pick[T any](r *rand.Rand, items ...T) T { return items[r.IntN(len(items))] }

// randomChain returns some entries, of which every fifth is an emergency, and some sweeps over them.
func randomChain(r *rand.Rand) (entries []chain.Erasable, in Input) {
	in = Input{Header: []byte("sweep"), Workspaces: append([]string{system}, customers...), Owners: make(map[uint64]string)}
	for seq := range uint64(40) {
		e := chain.Erasable{Sequence: seq, Time: int64(seq), Workspace: system}
		if seq%5 != 0 {
			e.Workspace = pick(r, customers...)
			e.Source = pick(r, "shop", e.Workspace+"-erp")
			e.Kind = pick(r, kinds...)
			e.Emergency = pick(r, 0, 0, seq-seq%5)
			entries = append(entries, e)
		}
		in.Owners[seq] = e.Workspace
	}
	for n := range uint64(1 + r.IntN(5)) {
		s := &chain.Sweep{Size: 20 + 5*n, Clock: 1}
		for _, what := range []string{"*", "acme/*", "acme/app.order", "app.*", "globex/debug.*", "initech/*"} {
			if r.IntN(2) == 0 {
				s.Rules = append(s.Rules, chain.Cutoff{What: what, Before: pick[int64](r, 0, 10, 20, 30, 40)})
			}
		}
		for id := range r.IntN(4) {
			workspace := pick(r, "", system, "acme", "globex")
			s.Holds = append(s.Holds, chain.SweepHold{
				ID: fmt.Sprint("case-", id, "-of-", workspace), Workspace: workspace, Source: pick(r, "", "shop", "globex-erp"),
				Kind: pick(r, "", "app.*"), From: pick[int64](r, 0, 15, 50), To: pick[int64](r, 0, 0, 1, 25),
			})
		}
		for seq := range s.Size {
			if r.IntN(8) == 0 {
				s.Open = append(s.Open, seq)
			}
		}
		in.Expiry = in.Expiry.With(s)
	}
	return entries, in
}

// TestSharesCoverWhatHasExpired also checks that a share has nothing of another workspace, and proves nothing for one.
func TestSharesCoverWhatHasExpired(t *testing.T) {
	outcomes := make(map[bool]int)
	for seed := range uint64(500) {
		entries, in := randomChain(rand.New(rand.NewPCG(seed, 0)))
		tree := NewTree(in)
		shares := make(map[string][]*chain.Sweep)
		for _, workspace := range customers {
			for _, p := range tree.Prove(workspace) {
				share, err := chain.ParseSweep(p.Share, 40)
				if err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
				shares[workspace] = append(shares[workspace], share)
				for _, other := range customers {
					if leads := p.Root(other) == tree.Root(); leads != (other == workspace) {
						t.Fatalf("seed %d: a proof for %s leads to the root for %s: %t", seed, workspace, other, leads)
					}
					ownsOpen := slices.ContainsFunc(share.Open, func(seq uint64) bool { return in.Owners[seq] == other })
					if other != workspace && (ownsOpen || bytes.Contains(p.Share, []byte(other))) || bytes.Contains(p.Share, []byte("case")) {
						t.Fatalf("seed %d: a share of %s tells of %s, or names a hold: %s", seed, workspace, other, p.Share)
					}
				}
			}
		}
		for _, e := range entries {
			proven := slices.ContainsFunc(shares[e.Workspace], func(s *chain.Sweep) bool { return Covers(s, e) })
			if proven != in.Expiry.Covers(e) {
				t.Fatalf("seed %d: the shares cover %+v: %t", seed, e, proven)
			}
			outcomes[proven]++
		}
	}
	if outcomes[true] < 1000 || outcomes[false] < 1000 {
		t.Errorf("too few cases of one outcome: %v", outcomes)
	}
}

func TestOthersHoldsAddNoShares(t *testing.T) {
	in := Input{Workspaces: customers}
	var holds []chain.SweepHold
	for n := range int64(4) {
		holds = append(holds, chain.SweepHold{ID: fmt.Sprint(n), Workspace: "globex", From: n})
		in.Expiry = in.Expiry.With(&chain.Sweep{Size: 9, Rules: []chain.Cutoff{{What: "*", Before: 10 + n}}, Holds: slices.Clone(holds)})
	}
	listing := append(holds, chain.SweepHold{ID: "list", To: 1})
	in.Expiry = in.Expiry.With(&chain.Sweep{Size: 9, Rules: []chain.Cutoff{{What: "*", Before: 20}}, Holds: listing})
	if tree := NewTree(in); len(tree.Prove("acme")) != 1 || len(tree.Prove("globex")) != 4 || tree.Prove("unknown") != nil {
		t.Errorf("acme has %d shares, and globex %d", len(tree.Prove("acme")), len(tree.Prove("globex")))
	}
}

func TestVoidRoots(t *testing.T) {
	root := chain.Hash{1}.String()
	for subject, want := range map[string]bool{
		"5 7 " + root: true, "5 6 " + root: false, "9 7 " + root: false, "05 7 " + root: false, "5 7 " + root + " ": false, "": false,
	} {
		if _, ok := Read(&chain.Header{Workspace: system, Kind: Kind, Source: Source, Sequence: 9, Epoch: 7, Subject: subject}); ok != want {
			t.Errorf("%q counts: %t", subject, ok)
		}
	}
}

func TestVector(t *testing.T) {
	const payload = `{"size":9,"clock":100,"rules":[{"what":"*","before":40},{"what":"globex/*","before":70}],"holds":[` +
		`{"hold_id":"a","workspace":"globex","source":"","kind":"","from":0,"to":0},` +
		`{"hold_id":"b","workspace":"","source":"erp","kind":"","from":0,"to":0}],"open":[3,4]}`
	sweep, err := chain.ParseSweep([]byte(payload), 9)
	if err != nil {
		t.Fatal(err)
	}
	tree := NewTree(Input{
		Header: []byte("sweep"), Expiry: chain.NewExpiry([]*chain.Sweep{sweep}), Workspaces: append([]string{system}, customers...),
		Owners: map[uint64]string{3: "acme", 4: "globex"},
	})
	p := tree.Prove("acme")[0]
	want := fmt.Sprintf("sweep   %s\nkey     %v\nroot    %v\n\nshare   %s\nsalt    %v\n", payload, tree.key, tree.Root(), p.Share, p.Salt)
	for i, sibling := range p.Path {
		want += fmt.Sprintf("path %d  %v\n", i, sibling)
	}
	if format, err := os.ReadFile("../../docs/FORMAT.md"); err != nil || !strings.Contains(string(format), want) {
		t.Errorf("docs/FORMAT.md lacks this vector (%v):\n%s", err, want)
	}
}

// BenchmarkTree has 10,000 workspaces, of which 100 have placed a hold at different times.
func BenchmarkTree(b *testing.B) {
	var in Input
	var holds []chain.SweepHold
	for n := range int64(10_000) {
		in.Workspaces = append(in.Workspaces, fmt.Sprintf("customer-%05d", n))
		if n < 100 {
			holds = append(holds, chain.SweepHold{ID: in.Workspaces[n], Workspace: in.Workspaces[n]})
			in.Expiry = in.Expiry.With(&chain.Sweep{Size: 9, Rules: []chain.Cutoff{{What: "*", Before: 10 + n}}, Holds: slices.Clone(holds)})
		}
	}
	for b.Loop() {
		NewTree(in)
	}
}
