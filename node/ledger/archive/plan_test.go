package archive

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/node/ledger/segments"
)

var kindNames = [actionKinds]string{"", "verify", "inspect", "replace", "dropVersions", "claim", "contest", "upload", "publish", "evict"}

// onePack returns a snapshot with a compressed segment beyond the window, whose pack has a state. The pack was checked just
// now, and has had that state for an hour.
func onePack(state packState, leads bool) *snapshot {
	now, entries := time.Unix(1e9, 0), segments.Range{To: 100}
	p := &pack{Pack: Pack{Range: entries, Name: "p"}, state: state, checked: now, since: now.Add(-time.Hour)}
	p.Headers.Name, p.Payloads.Name = "p.headers", "p.payloads"
	p.tags, p.lost = p.Tags(), state == headersLost
	p.fault, p.faults = &segments.ArchiveError{Object: "p.payloads", Err: segments.ErrChanged}, []segments.Fault{{Range: entries}}
	return &snapshot{
		keep: KeepEntries,
		now:  now, head: 10_000, size: 10_000, leads: leads, window: Window{Bytes: 1},
		listing: &Listing{Owners: 1, Packs: []Pack{p.Pack}}, packs: []*pack{p},
		local: []localSegment{
			{Segment: segments.Segment{Range: entries, Tier: segments.Compressed}, bytes: 10},
			{Segment: segments.Segment{Range: segments.Range{From: 100, To: segments.Length}}},
		},
	}
}

// summary lists a plan's actions, then "clean" if it is, and then its problems.
func (p plan) summary() string {
	var words []string
	for _, a := range slices.Concat(p.corrections, p.transfers) {
		words = append(words, kindNames[a.kind])
		if a.kind == upload || a.kind == evict {
			words = append(words, fmt.Sprintf("%d-%d", a.segment.From, a.segment.To))
		}
	}
	if p.clean {
		words = append(words, "clean")
	}
	for _, problem := range p.problems {
		words = append(words, "problem:"+string(problem.Kind))
	}
	return strings.Join(words, " ")
}

func TestPlanForEachState(t *testing.T) {
	want := map[packState]struct{ leader, follower string }{
		unchecked:   {"verify evict 0-100", "verify evict 0-100"}, // an eviction reads its packs back
		headersOnly: {"upload 0-100", "clean"},
		ahead:       {"upload 0-100 problem:erasure", ""},
		foreign:     {"upload 0-100 problem:erasure", "problem:erasure"},
		wrong:       {"replace problem:object", "problem:object"},
		headersLost: {"problem:erasure", "problem:erasure"},
		surplus:     {"replace evict 0-100 problem:erasure", "evict 0-100 problem:erasure"},
		oldVersions: {"dropVersions evict 0-100 problem:erasure", "dropVersions evict 0-100 problem:erasure"},
		verified:    {"evict 0-100 clean", "evict 0-100 clean"},
	}
	for state := range packStates {
		row, listed := want[state]
		leader, follower := onePack(state, true).plan().summary(), onePack(state, false).plan().summary()
		if !listed || leader != row.leader || follower != row.follower {
			t.Errorf("state %d: the leader plans %q, and a follower %q; want %q", state, leader, follower, row)
		}
	}
}

// TestUnknownStateIsSafe stands for a state that someone adds later, and forgets to handle.
func TestUnknownStateIsSafe(t *testing.T) {
	for _, leads := range []bool{false, true} {
		s := onePack(packStates, leads)
		if got := s.plan().summary(); strings.Contains(got, "clean") || strings.Contains(got, "evict") {
			t.Errorf("leads: %t; the plan is %q", leads, got)
		}
		s.local = nil // no upload hides the result
		if s.plan().clean {
			t.Errorf("leads: %t; the pack doesn't keep a redaction pending", leads)
		}
	}
}

func TestPlan(t *testing.T) {
	refused := retryState{err: errors.New("refused")}
	evicted := func(s *snapshot) { s.local[0].Tier, s.local[0].bytes = segments.Archived, 0 }
	for _, test := range []struct {
		name             string
		state            packState
		change           func(*snapshot, *pack)
		leader, follower string
	}{
		{"no owner yet", verified, func(s *snapshot, _ *pack) { s.listing.Owners = 0 }, "claim clean", "clean"},
		{"another owner, whose claim is lost", verified, func(s *snapshot, _ *pack) { s.listing.Owners, s.owner = 0, 7 }, "problem:owner", "problem:owner"},
		{"another owner", verified, func(s *snapshot, _ *pack) { s.epoch = 7 }, "problem:owner", "problem:owner"},
		{"another owner, and a surplus", surplus, func(s *snapshot, _ *pack) { s.epoch = 7 }, "problem:owner", "problem:owner"},
		{"a checkpoint is due", verified, func(s *snapshot, _ *pack) { s.due, s.window = 100, Window{} }, "publish clean", "clean"},
		{"within the window", verified, func(s *snapshot, _ *pack) { s.window = Window{Bytes: 10, Age: time.Hour} }, "clean", "clean"},
		{"beyond the window's age", verified, func(s *snapshot, _ *pack) { s.window, s.local[0].old = Window{Age: time.Hour}, true }, "evict 0-100 clean", "evict 0-100 clean"},
		{"among the newest entries", verified, func(s *snapshot, _ *pack) { s.head, s.size = 4195, 4195 }, "clean", "clean"},
		{"a shorter pack", verified, func(_ *snapshot, p *pack) { p.To = 60 }, "upload 60-100", "clean"},
		{"a damaged segment", headersOnly, func(s *snapshot, _ *pack) { s.damaged = []segments.Range{{From: 5, To: 6}} }, "clean problem:unavailable", "clean"},
		{"wrong, and the only copy", wrong, func(s *snapshot, _ *pack) { evicted(s) }, "problem:object", "problem:object"},
		{"wrong, but harmless", wrong, func(s *snapshot, p *pack) { evicted(s); p.harmless = true }, "clean problem:object", "clean problem:object"},
		{"wrong for long", wrong, func(s *snapshot, _ *pack) { s.now = s.now.Add(time.Hour) }, "verify problem:object", "verify problem:object"},
		{"missing for long", wrong, func(s *snapshot, p *pack) { evicted(s); s.now, p.Payloads.Name = s.now.Add(time.Hour), "" }, "problem:object", "problem:object"},
		{"erased elsewhere", wrong, func(_ *snapshot, p *pack) { p.faults[0].Erased = true }, "problem:object", ""},
		{"a new leftover", foreign, func(_ *snapshot, p *pack) { p.tags = "" }, "inspect problem:erasure", "problem:erasure"},
		{"emptied", wrong, func(s *snapshot, _ *pack) { s.listing = &Listing{} }, "problem:object", "problem:object"},
		{"lost, except on this disk", verified, func(_ *snapshot, p *pack) { p.lost = true }, "clean", "clean"},
		{"another history", verified, func(s *snapshot, _ *pack) { s.foreign, s.due = &ForeignError{}, 100 }, "clean problem:history", "clean"},
		{"another history that came later", verified, func(s *snapshot, _ *pack) { s.foreign, s.incumbent = &ForeignError{}, true }, "contest clean problem:history", "clean"},
		{"another history, and a surplus", surplus, func(s *snapshot, _ *pack) { s.foreign = &ForeignError{} }, "problem:history", ""},
		{"another history, and a wrong pack", wrong, func(s *snapshot, _ *pack) { s.foreign = &ForeignError{} }, "problem:history problem:object", "problem:object"},
		{"another history's pack", foreign, func(s *snapshot, _ *pack) { s.foreign = &ForeignError{} }, "problem:history", ""},
		{"another history, and no owner", verified, func(s *snapshot, _ *pack) { s.foreign, s.listing.Owners = &ForeignError{}, 0 }, "clean problem:history", "clean"},
		{"unreadable checkpoints", headersOnly, func(s *snapshot, _ *pack) { s.unjudged = refused.err }, "clean problem:unavailable", "clean problem:unavailable"},
		{"disputed by another node", verified, func(s *snapshot, _ *pack) { s.disputed = true }, "clean", "clean"},
		{"a recent surplus", surplus, func(s *snapshot, p *pack) { evicted(s); p.since = s.now }, "replace", ""},
		{"wholly ahead", ahead, func(s *snapshot, p *pack) { evicted(s); p.From, p.To = s.size, s.size+5 }, "problem:erasure", "clean"},
		{"a failed download", unchecked, func(_ *snapshot, p *pack) { p.retries[verify] = refused }, "verify problem:unavailable", "verify problem:unavailable"},
		{"a failed replacement", surplus, func(s *snapshot, p *pack) { p.retries[replace], p.since = refused, s.now }, "replace problem:unavailable", "evict 0-100"},
		{"downloads that keep failing", unchecked, func(s *snapshot, p *pack) {
			p.retries[verify] = refused.after(refused.err, s.now.Add(-time.Hour)).after(refused.err, s.now)
		}, "problem:unavailable", "problem:unavailable"},
	} {
		for leads, want := range map[bool]string{true: test.leader, false: test.follower} {
			s := onePack(test.state, leads)
			test.change(s, s.packs[0])
			if s.plan().summary() != want {
				t.Errorf("%s, leads: %t: the plan is %q, want %q", test.name, leads, s.plan().summary(), want)
			}
		}
	}
}
