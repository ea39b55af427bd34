package node

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
)

// sink is a store that takes what is committed, unless it fails.
type sink struct {
	fsm.Store
	fails error
}

func (s *sink) Commit(*chain.Update) error { return s.fails }

// TestRecent: whatever is kept, each range has all its entries once and in order, with the
// same headers as the store has, and no envelope of an ordinary event.
func TestRecent(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	store := new(sink)
	r := &recent{Store: store}
	var all []chain.Record
	fromStore := 0
	for round := range 400 {
		if round%97 == 96 { // an install, which no commit tells of
			for range 5 {
				all = append(all, chain.Record{Sequence: uint64(len(all)), Header: fmt.Appendf(nil, "%10d", len(all))})
			}
		}
		u := new(chain.Update)
		for range rng.IntN(4) {
			rec := chain.Record{
				Sequence: uint64(len(all)), Header: fmt.Appendf(nil, "%10d", len(all)), Envelope: make([]byte, rng.IntN(100_000)),
			}
			workspace := "default"
			if rec.Sequence%3 == 0 {
				workspace = "system"
			}
			all = append(all, rec)
			u.Entries = append(u.Entries, chain.Sealing{Record: rec, Key: chain.Key{Workspace: workspace}})
		}
		if err := r.Commit(u); err != nil {
			t.Fatal(err)
		}
		if r.bytes > maxRecent+300_000 {
			t.Fatalf("%d bytes are kept", r.bytes)
		}
		from := rng.IntN(len(all) + 1)
		if round%2 == 0 {
			from = max(0, len(all)-3)
		}
		for next := from; next < len(all); {
			kept := r.since(uint64(next))
			if kept == nil {
				fromStore++
				break
			}
			for _, rec := range kept {
				if rec.Sequence != uint64(next) || string(rec.Header) != string(all[next].Header) {
					t.Fatalf("entry %d instead of %d", rec.Sequence, next)
				}
				next++
			}
		}
	}
	if fromStore == 0 || fromStore > 200 {
		t.Errorf("the store was read %d times", fromStore)
	}
	for _, rec := range r.since(uint64(len(all)) - 1) {
		if (rec.Envelope != nil) != (rec.Sequence%3 == 0) {
			t.Errorf("entry %d has an envelope of %d bytes", rec.Sequence, len(rec.Envelope))
		}
	}

	store.fails = errors.New("the disk")
	rec := chain.Record{Sequence: uint64(len(all))}
	if err := r.Commit(&chain.Update{Entries: []chain.Sealing{{Record: rec}}}); !errors.Is(err, store.fails) || r.since(rec.Sequence) != nil {
		t.Errorf("what was not committed is kept: %v", err)
	}
}

// TestRecentKeepsWhatVotersCheck: without its envelope, an entry would be replayed as if it were redacted.
func TestRecentKeepsWhatVotersCheck(t *testing.T) {
	for name, change := range map[string]func(*chain.SealInput){
		"ordinary": func(*chain.SealInput) {},
		"names":    func(in *chain.SealInput) { in.ErasableNames = true },
		"signed":   func(in *chain.SealInput) { in.Event.ClientKeyID = "k" },
		"call":     func(in *chain.SealInput) { in.Event.Kind = "governance.call" },
		"fact":     func(in *chain.SealInput) { in.Verdict.Counts = []chain.Count{{Name: "amount=5"}} },
		"approved": func(in *chain.SealInput) { in.Verdict.Request = 7 },
		"permit":   func(in *chain.SealInput) { in.Verdict.Permit = 7 },
	} {
		in := chain.SealInput{
			Event:     &chain.Event{Workspace: "w", Source: "s", ID: "1", Kind: "a.b", Subject: "ann"},
			Principal: "app",
			Verdict:   &chain.Verdict{Gate: "a.b", Decision: chain.Permit, Counts: []chain.Count{{Name: "rate(5)"}}},
		}
		change(&in)
		sealed, err := chain.Seal(&in)
		if err != nil {
			t.Fatal(err)
		}
		r := &recent{Store: new(sink)}
		if err := r.Commit(&chain.Update{Entries: []chain.Sealing{{Record: sealed.Record, Layout: sealed.Layout}}}); err != nil {
			t.Fatal(err)
		}
		if kept := r.since(0)[0].Envelope != nil; kept != (name != "ordinary") {
			t.Errorf("%s: the envelope is kept: %v", name, kept)
		}
	}
}
