package stories

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/erasure/selectors"
	"github.com/exonode/exonode/test/sim"
)

// This file tests that nothing goes which a hold or a waiting amendment should keep.

const briefPolicy = `environment: development
separation: dynamic
erasable_names: true
teams: {security: [anna, bert, cora]}
retain: [{what: app.chart, for: 1 minute}]
`

// chart appends a chart with a subject and a note, and returns its sequence.
func (s erasing) chart(workspace, subject, note string) uint64 {
	s.t.Helper()
	ack, err := s.Append(s.t.Context(), chain.Event{
		Workspace: workspace, Source: "desk", ID: rand.Text(), Kind: "app.chart", Subject: subject, Payload: fmt.Appendf(nil, `{"note":%q}`, note),
	})
	s.t.Must(err)
	return ack.Sequence
}

func (s erasing) holdPerson(id, person string) error {
	selection := map[string]string{"workspace": "north", "person": person}
	return only(s.PlaceHold(s.t.Context(), client.HoldRequest{ID: id, Reason: "case 7", Selection: selection}))
}

func (s erasing) has(seq uint64) bool {
	s.t.Helper()
	e, err := s.Get(s.t.Context(), seq)
	s.t.Must(err)
	return e.Envelope != nil
}

// expires waits until an entry has lost its payload.
func (s erasing) expires(seq uint64) {
	s.t.Helper()
	s.t.Await(func() error {
		if s.has(seq) {
			return fmt.Errorf("entry %d hasn't expired", seq)
		}
		return nil
	})
}

func TestHoldOnAPersonCoversLaterEntries(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 3, parsePolicy(t, briefPolicy))
		s := erasing{p.as(olga), t}
		first := s.chart("north", "patient/1", "before")
		t.Must(s.holdPerson("case-7", "patient/1"))
		for r, err := range p.voters[0].Process().Scan(t.Context(), chain.Filter{Kind: catalog.KindChainHold}, 0, p.view().Head().Size, false) {
			t.Must(err)
			if !bytes.Contains(r.Envelope, []byte(`"selector"`)) || bytes.Contains(r.Envelope, []byte("patient")) {
				t.Errorf("the hold lacks its selector, or names the person: %s", r.Envelope)
			}
		}
		later := s.chart("north", "patient/1", "after")
		mention := s.chart("north", "patient/2", "brought in by patient/1")
		namesake := s.chart("south", "patient/1", "another clinic's")
		other := s.chart("north", "patient/10", "not held")
		all := []uint64{first, later, mention, namesake, other}
		if _, err := s.erase(api.ErasureRequest{Sequences: []uint64{later}}); api.CodeOf(err) != api.Held {
			t.Errorf("the erasure of a later entry: %v", err)
		}
		s.expires(other)
		s.keeps(all, first, later, mention)

		// A new leader knows nothing of the earlier searches.
		newest := s.chart("north", "patient/1", "just before the crash")
		for _, n := range p.voters {
			n.Crash()
		}
		t.Start(p.voters...)
		t.AwaitWhole()
		s.expires(s.chart("north", "patient/3", "not held"))
		all = append(all, newest)
		s.keeps(all, first, later, mention, newest)

		d, err := s.PreviewDeletion(t.Context(), api.DeletionRequest{Release: "case-7"})
		if err != nil || d.Payloads != 4 {
			t.Errorf("the release would delete %d payloads, %v; want 4", d.Payloads, err)
		}
		s.release("case-7")
		s.expires(newest)
		s.keeps(all)
	})
}

// TestHoldOvertakesAnApprovedRedaction takes the one path on which a redaction meets no erasure's checks.
func TestHoldOvertakesAnApprovedRedaction(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 1, parsePolicy(t, plainPolicy+"protect: [{what: chain.redact, by: security}, {what: chain.hold, by: security}]"))
		s := erasing{p.as(olga), t}
		s.chart("north", "patient/1", "before")
		hold := p.waits(s.holdPerson("case-7", "patient/1"))
		later := s.chart("north", "patient/1", "while the hold waits")
		redaction := p.waits(only(s.Redact(t.Context(), "ticket 7", later)))
		t.Must(p.decide(anna, hold, true))
		t.Must(p.decide(anna, redaction, true))
		if t.Within(10*time.Second, func() bool { return !s.has(later) }) {
			t.Error("the held entry is redacted")
		}
	})
}

// TestHoldWithoutItsSelectorKeepsItsWorkspace erases the key of a selector while its hold waits for approval.
func TestHoldWithoutItsSelectorKeepsItsWorkspace(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 1, parsePolicy(t, briefPolicy+"protect: [{what: chain.hold, by: security}]"))
		s := erasing{p.as(olga), t}
		first := s.chart("north", "patient/1", "before")
		request := p.waits(s.holdPerson("case-7", "patient/1"))
		s.expires(first)
		t.Must(p.decide(anna, request, true))
		own := s.chart("north", "patient/1", "after")
		other := s.chart("north", "patient/2", "in doubt")
		s.expires(s.chart("south", "patient/1", "another clinic's"))
		s.keeps([]uint64{own, other}, own, other)
		s.hasProblem(health.CodeHoldIncomplete, "case-7")

		t.Must(p.decide(anna, p.waits(s.holdPerson("case-7", "patient/1")), true))
		s.expires(other)
		s.keeps([]uint64{own}, own)
	})
}

// hasProblem waits until the status has a problem with a code and a text.
func (s erasing) hasProblem(code health.Code, text string) {
	s.t.Helper()
	s.t.Await(func() error {
		_, answer, err := s.ClusterAnswer(s.t.Context())
		if err != nil {
			return err
		}
		problems := health.Judge([]health.Answer{{Address: "n1", Status: answer}}).Problems
		if !slices.ContainsFunc(problems, func(p health.Problem) bool { return p.Code == code && strings.Contains(p.Text, text) }) {
			return fmt.Errorf("the problems are %+v", problems)
		}
		return nil
	})
}

func TestExpiryWaitsForALongerPeriod(t *testing.T) {
	t.Parallel()
	const amendments = "approvals: [{kind: governance.amend, roles: [approver], ttl: 1d}]\n"
	for next, waits := range map[string]bool{"10 years": true, "forever": true, "60s": false} {
		sim.Test(t, func(t *sim.T) {
			p := startProtected(t, 1, parsePolicy(t, briefPolicy+amendments))
			s := erasing{p.as(olga), t}
			chart := s.chart("north", "patient/1", "kept")
			policy := parsePolicy(t, strings.Replace(briefPolicy, "1 minute", next, 1))
			request := p.waits(only(s.Amend(t.Context(), client.Amendment{ID: "a", Document: string(policy.Encode()), From: 1, Reason: "a new law"})))
			if waits {
				if t.Within(2*time.Minute, func() bool { return !s.has(chart) }) {
					t.Fatalf("the chart has expired, although it would be kept for %s", next)
				}
				s.hasProblem(health.CodeExpiryWaits, fmt.Sprint("request ", request))
				t.Must(p.decide(anna, request, false))
			}
			s.expires(chart)
		})
	}
}

// TestErasingEitherPersonErasesTheSelector gives one of two people all of the newest entries.
func TestErasingEitherPersonErasesTheSelector(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 1, parsePolicy(t, plainPolicy))
		s := erasing{p.as(olga), t}
		oldest := s.chart("north", "patient/1", "her only entry")
		for range 5 {
			s.chart("north", "patient/2", "his")
		}
		selection := map[string]string{"person": "patient/1\npatient/2"}
		placed, err := s.PlaceHold(t.Context(), client.HoldRequest{Reason: "case 7", Selection: selection})
		t.Must(err)
		e, err := s.Get(t.Context(), placed.Sequence)
		t.Must(err)
		var hold selectors.Payload
		t.Must(json.Unmarshal(e.Envelope.Payload, &hold))
		if anchors := hold.Selector.Anchors; len(anchors) != 4 || !slices.Contains(anchors, oldest) {
			t.Errorf("the key comes from the entries %v, want %d and three others", anchors, oldest)
		}
	})
}

func TestStatusOffersASecondPerson(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 1, parsePolicy(t, "environment: production\nseparation: dynamic\n"))
		erasing{p.as(olga), t}.hasProblem(health.CodePolicyGap, "one person alone can erase payloads or release a legal hold")
	})
}
