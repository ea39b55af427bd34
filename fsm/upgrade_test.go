package fsm_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/cbor"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/ledgertest"
)

// unreleased are the chains in testdata that break rules of the first release. They must fail a
// replay: a forger could use any exemption.
var unreleased = []string{"requests that nobody can decide"}

// TestOlderChains checks that the chains of older builds still pass a replay, and that all builds
// of one version fold them to the same state.
func TestOlderChains(t *testing.T) {
	f, err := os.Open("testdata/chains.json.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	var chains []struct {
		Name    string
		Records []chain.Record
	}
	if err := json.NewDecoder(unzipped).Decode(&chains); err != nil {
		t.Fatal(err)
	}
	var folded []byte
	for _, c := range chains {
		replay := fsm.NewReplay()
		var err error
		for i := 0; i < len(c.Records) && err == nil; i++ {
			err = replay.CheckSealed(&c.Records[i], new(chain.Layout))
		}
		if (err != nil) != slices.Contains(unreleased, c.Name) {
			t.Errorf("%s: %v", c.Name, err)
		}
		if err != nil {
			at := len(folded)
			folded = append(folded, stored(t, "chains-folded")[at:at+len(chain.Hash{})]...)
			continue
		}
		digest, err := replay.StateDigest()
		if err != nil {
			t.Fatal(err)
		}
		folded = append(folded, digest[:]...)
	}
	if *update {
		golden(t, "chains-folded", folded)
	}
	want := stored(t, "chains-folded")
	for i, c := range chains {
		if at := i * len(chain.Hash{}); !bytes.HasPrefix(want[min(at, len(want)):], folded[at:at+len(chain.Hash{})]) {
			t.Errorf("%s: the chain is folded to another state than before. Nodes that have the older one would seal other entries, and nobody could "+
				"join them: put the change behind a rules version (see CONTRIBUTING.md)", c.Name)
		}
	}
}

// TestKindsKeepTheirGates checks that the built-in kinds keep their gates, which are part of the
// rules for applying commands.
func TestKindsKeepTheirGates(t *testing.T) {
	var now []byte
	for _, k := range catalog.Kinds() {
		now = fmt.Appendf(now, "%s %s\n", k.Name, k.Gate)
	}
	if *update {
		golden(t, "kinds-gates", now)
	}
	if !bytes.Equal(stored(t, "kinds-gates"), now) {
		t.Error("built-in kinds pass other gates than before, or are others: nodes of two builds would judge one registration or permit differently. " +
			"Put the change behind a rules version (see CONTRIBUTING.md). Then run with -update")
	}
}

// TestOlderCommands checks that this build can read and apply commands that an older build left in
// raft's log. The batch says which version wrote them.
func TestOlderCommands(t *testing.T) {
	var c fsm.Command
	data := stored(t, "command-older")
	if err := c.UnmarshalBinary(data); err == nil {
		t.Error("version 1 is accepted, though it was never released")
	}
	data[2] = 3 // bytes: map, key 0, version
	if err := c.UnmarshalBinary(data); err != nil {
		t.Fatal(err)
	}
	want := fsm.Command{Batch: &fsm.Batch{Older: 3, Stamp: 1, Node: "n1", Events: []fsm.Proposal{leastProposal()}}}
	if diff := cmp.Diff(want, c, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("it came back otherwise: %s", diff)
	}
	r, h := begun(t, gates.Development)
	refused := h.event("b", "{}")
	refused.Causes = []uint64{1 << 40}
	l := h.batch(1, h.event("a", "{}"), refused)
	l.Data[2]-- // bytes: map, key 0, version
	if got := r.results(l); got[0].Status != fsm.Appended || got[1].Status != fsm.Refused {
		t.Errorf("%+v", got)
	}
}

// TestOlderState checks that a start doesn't trust a state that an older build folded. Every start
// folds the entries again until the new state is stored.
func TestOlderState(t *testing.T) {
	for name, begin := range map[string]func() (*replica, *history){
		"plain":    func() (*replica, *history) { return begun(t, gates.Development) },
		"counting": func() (*replica, *history) { return counting(t, func(*raft.Log) {}) },
	} {
		t.Run(name, func(t *testing.T) {
			r, h := begin()
			earlier := r.View()
			grow(r, h, 20)
			r.results(h.many(r.View(), 20))
			want := r.everything()
			// Pretend that the older build folded the same entries to another state.
			folded := older(t, earlier)
			if name == "counting" {
				folded = cbor.AppendBytes(cbor.AppendUint(cbor.AppendArray(nil, 2), 3), folded)
			}
			meta := r.store.Meta()
			if err := r.store.Commit(&fsm.Update{State: folded, Applied: meta.Applied, AppliedTerm: meta.AppliedTerm}); err != nil {
				t.Fatal(err)
			}
			fault := errors.New("disk on fire")
			for _, fails := range []error{fault, nil} {
				r = newReplica(t, r.store)
				if got := r.everything(); got != want {
					t.Fatalf("it differs: %s", cmp.Diff(want, got))
				}
				before := 0
				if err := r.Renew(func() error { before++; return fails }); !errors.Is(err, fails) || before != 1 {
					t.Fatalf("%v, called %d times", err, before)
				}
			}
			r = newReplica(t, r.store)
			if err := r.Renew(func() error { return fault }); err != nil {
				t.Errorf("again: %v", err)
			}
			if got := r.everything(); got != want {
				t.Errorf("afterwards it differs: %s", cmp.Diff(want, got))
			}
		})
	}
}

// older returns a view's state as an older build would have encoded it.
func older(t *testing.T, v *fsm.View) []byte {
	t.Helper()
	state, err := v.EncodeState()
	if err != nil {
		t.Fatal(err)
	}
	state[2]-- // bytes: map, key 0, version
	return state
}

// TestOlderStaging checks that staged entries are fetched again if an older build folded them.
func TestOlderStaging(t *testing.T) {
	leader, h := begun(t, gates.Development)
	grow(leader, h, 20)
	r := newReplica(t, ledgertest.NewMemory())
	r.fetcher.peer = leader.store
	manifest := leader.snapshot()
	_ = r.Restore(receive(manifest)) // starts catch-up
	catchUp(r)
	folded, err := r.store.StagedState()
	if err != nil {
		t.Fatal(err)
	}
	folded[bytes.Index(folded, []byte{0, fsm.CommandVersion, 1})+1]--
	if err := r.store.Stage(&fsm.Update{State: folded}); err != nil {
		t.Fatal(err)
	}
	r = newReplica(t, r.store)
	r.fetcher.peer = leader.store
	if err := r.Renew(nil); err != nil {
		t.Fatal(err)
	}
	_ = r.Restore(receive(manifest))
	catchUp(r)
	if err := r.Restore(receive(manifest)); err != nil {
		t.Error(err)
	}
}

// TestOlderManifest checks that a start can read raft's position from an older build's manifest,
// but that no node installs such a manifest.
func TestOlderManifest(t *testing.T) {
	data := stored(t, "manifest-older")
	if m, err := fsm.DecodeManifest(data); err != nil || m.ChainID != testID || m.Applied == 0 {
		t.Errorf("%+v, %v", m, err)
	}
	r, _ := begun(t, gates.Development)
	if got, err := install(r, data, 100); got != fsm.NotReady || !errors.Is(err, fsm.ErrManifest) {
		t.Errorf("%v, %v", got, err)
	}
}
