package archive

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/node/ledger/segments"
)

func TestPlanForHiddenPayloads(t *testing.T) {
	hide := func(name string) func(*snapshot) {
		return func(s *snapshot) { s.hidden = []string{name} }
	}
	for name, test := range map[string]struct {
		change           func(*snapshot)
		leader, follower string
	}{
		"a leftover":          {hide("old.payloads"), "problem:erasure", ""},
		"a pack that is back": {hide("p.payloads"), "clean", "clean"},
		"a failed search":     {func(s *snapshot) { s.unsearched = errors.New("down") }, "problem:unavailable", "problem:unavailable"},
		"another node misses an object": {func(s *snapshot) {
			s.hidden = []string{"old.payloads"}
			s.disputed = true
		}, "", ""},
		"a pack with a stub": {func(s *snapshot) {
			s.hidden = []string{"p.payloads"}
			s.packs[0].stub = new(segments.Segment)
			s.packs[0].Payloads = bucket.Object{}
		}, "clean", "clean"},
	} {
		for leads, want := range map[bool]string{true: test.leader, false: test.follower} {
			s := onePack(verified, leads)
			s.window = Window{}
			test.change(s)
			if got := s.plan().summary(); got != want {
				t.Errorf("%s, leads %t: the plan is %q, want %q", name, leads, got, want)
			}
		}
	}
}

// hidingBucket counts its searches.
type hidingBucket struct {
	bucket.Bucket
	hidden   []bucket.Hidden
	err      error
	searches int
}

func (b *hidingBucket) Hidden(context.Context, string) ([]bucket.Hidden, error) {
	b.searches++
	return b.hidden, b.err
}

func TestHiddenSearchRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var search hiddenSearch
		b := new(hidingBucket)
		step := func(what string, owners uint64, packs []Pack, searches, found int) {
			t.Helper()
			<-time.After(searchAgain)
			b.searches = 0
			names, err := search.update(t.Context(), Bucket{Bucket: b}, &Listing{Owners: owners, Packs: packs})
			if b.searches != searches || len(names) != found || !errors.Is(err, b.err) {
				t.Fatalf("%s: %d searches found %q (%v), want %d and %d names", what, b.searches, names, err, searches, found)
			}
		}
		leftover := []Pack{{Payloads: bucket.Object{Name: "old.payloads"}}}
		step("never handed over", 1, leftover, 0, 0)
		step("handed over", 2, leftover, 1, 0)
		step("unchanged", 2, leftover, 0, 0)
		b.hidden = []bucket.Hidden{{Name: "old.headers"}, {Name: "old.payloads"}}
		step("moved away", 2, nil, 1, 1)
		b.hidden = nil
		b.err = errors.New("down")
		step("an outage", 2, nil, 1, 0)
		b.err = nil
		step("versions deleted", 2, nil, 1, 0)
		step("healthy again", 2, nil, 0, 0)
	})
}
