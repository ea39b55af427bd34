package stories

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/test/kit/residue"
	"github.com/exonode/exonode/test/sim"
)

// This file tests that a sender brings back no erased or expired payload after a recovery, and loses no other.

// clinic is a sender whose cluster has a policy, with a client that may do anything.
type clinic struct {
	*sender
	cluster *protected
	officer erasing
}

const lastingPolicy = `environment: development
separation: dynamic
erasable_names: true
teams: {security: [anna, bert, cora]}
retain: [{what: app.chart, for: forever}]
`

func openClinic(t *sim.T, policy string) *clinic {
	p := startProtected(t, 1, parsePolicy(t, policy))
	c := &clinic{sender: &sender{t: t, node: p.voters[0], dir: t.TempDir(), token: olga}, cluster: p, officer: erasing{p.as(olga), t}}
	c.comeBack()
	return c
}

func inClinic(t *testing.T, policy string, story func(t *sim.T, c *clinic)) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) { story(t, openClinic(t, policy)) })
}

func (c *clinic) comeBack() {
	c.open(client.DurableOptions{Keep: 24 * time.Hour})
	c.t.Must(c.Flush(c.t.Context()))
}

// lose loses the entries since a snapshot, while the sender is away.
func (c *clinic) lose(disk sim.Disk) {
	c.t.Must(c.Close())
	epoch := c.cluster.view().Epoch()
	c.node.Crash()
	c.recoverFrom(disk, epoch+1)
	c.officer.Client = c.cluster.as(olga)
}

func visit(id, subject string) chain.Event {
	return chain.Event{Workspace: "north", Source: "desk", ID: id, Kind: "app.chart", Subject: subject, Payload: fmt.Appendf(nil, `{"note":"secret-%s"}`, id)}
}

// The states of a visit in the ledger.
const missing, whole, bare = "missing", "whole", "bare"

// visits returns the states of the events from the desk, by their IDs.
func visits(t *sim.T, c *client.Client) map[string]string {
	states := make(map[string]string)
	for e, err := range c.At(client.Linearizable).List(t.Context(), client.ListQuery{Filter: chain.Filter{Source: "desk"}}) {
		t.Must(err)
		states[e.Header.ID] = bare
		if e.Header.HasNames() || e.Envelope != nil && strings.Contains(string(e.Envelope.Payload), "secret") {
			states[e.Header.ID] = whole
		}
	}
	return states
}

// shows checks the states of some visits, given as in "a=whole b=bare".
func (c *clinic) shows(want string) {
	c.t.Helper()
	states := visits(c.t, c.officer.Client)
	for pair := range strings.FieldsSeq(want) {
		id, state, _ := strings.Cut(pair, "=")
		if got, ok := states[id]; got != state && (ok || state != missing) {
			c.t.Errorf("visit %s is %q, want %s", id, got, state)
		}
	}
}

// finished returns the first report on an erasure that isn't pending.
func (s erasing) finished(number uint64) (e api.Erasure) {
	s.t.Helper()
	s.t.Await(func() (err error) {
		if e, err = s.Erasure(s.t.Context(), number); err == nil && e.Verdict.Outcome == api.OutcomePending {
			return errors.New(e.Verdict.Summary)
		}
		return err
	})
	return e
}

func hasNoTrace(t *sim.T, dir string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if file, err := residue.Find(dir, text); file != "" || err != nil {
			t.Errorf("%q is in %s, %v", text, file, err)
		}
	}
}

func TestLateSenderBringsNoErasedPayloadBack(t *testing.T) {
	inClinic(t, lastingPolicy+"protect: [{what: app.refund, by: security, if: amount > 100}]\n", func(t *sim.T, c *clinic) {
		c.deliver(visit("first", "17"), visit("held-first", "patient/3"))
		disk := c.snapshot()
		gated := visit("gated", "17")
		gated.Kind = "app.refund"
		gated.Payload = []byte(`{"amount":5,"note":"secret-gated"}`)
		elsewhere := visit("elsewhere", "17")
		elsewhere.Workspace = "south"
		number := visit("number", "patient/2")
		number.Payload = []byte(`{"amount":17,"note":"secret"}`)
		treats := visit("treats", "patient/2")
		treats.SetActor("17")
		heldKind := visit("held-kind", "17")
		heldKind.Kind = "app.evidence"
		c.deliver(visit("lost", "17"), gated, elsewhere, number, treats, heldKind, visit("held", "patient/3"), visit("other", "patient/2"))
		c.lose(disk)

		c.officer.hold("evidence", "app.evidence")
		t.Must(c.officer.holdPerson("case-7", "patient/3"))
		e, err := c.officer.erase(selecting("workspace", "north", "person", "17"))
		t.Must(err)
		t.Must(only(c.officer.erase(selecting("workspace", "north", "text", "secret-held\""))))
		if days := time.Until(e.SelectorUntil).Round(time.Hour); days != 7*24*time.Hour {
			t.Errorf("the selector is remembered for %v", days)
		}
		if v := c.officer.finished(e.Sequence).Verdict; !strings.Contains(v.Summary, e.SelectorUntil.Format("until 2 January 2006")) {
			t.Errorf("the verdict is %q", v.Summary)
		}

		c.comeBack()
		c.deliver(visit("new", "17"))
		c.shows("first=bare lost=bare gated=bare elsewhere=whole number=whole treats=whole held-kind=whole held=whole other=whole new=whole")
		for id, kind := range map[string]string{"lost": "app.chart", "gated": catalog.KindOutboxSkip} {
			found, err := c.officer.Lookup(t.Context(), chain.Key{Workspace: "north", Source: "desk", ID: id})
			t.Must(err)
			if h := found.Entry.Header; h.Kind != kind || !chain.IsStripped(h.Extensions) || len(chain.OutboxItems(h.Extensions)) != 1 {
				t.Errorf("the entry of %s is %+v", id, h)
			}
		}
		if _, err := c.officer.Append(t.Context(), visit("lost", "17")); api.ReasonOf(err) != api.EventErased {
			t.Errorf("a retry of the whole event: %v", err)
		}
		pass(t, 10*time.Second)
		hasNoTrace(t, c.dir, "secret-first", "secret-lost", "secret-gated")
		hasNoTrace(t, c.node.Config.DataDir, "secret-lost", "secret-gated", chain.ResentExtension)
	})
}

func TestResentEventWaitsForItsErasuresApproval(t *testing.T) {
	inClinic(t, lastingPolicy+"protect: [{what: chain.redact, by: security}]\n", func(t *sim.T, c *clinic) {
		disk := c.snapshot()
		c.deliver(visit("approved", "patient/1"), visit("rejected", "patient/2"), visit("other", "patient/3"))
		c.lose(disk)
		unconfirmed := selecting("person", "patient/1")
		unconfirmed.AtMost = new(0)
		if _, err := c.officer.erase(unconfirmed); api.CodeOf(err) != api.NotFound {
			t.Errorf("an erasure that allows no entry: %v", err)
		}
		approved := c.cluster.waits(only(c.officer.erase(selecting("person", "patient/1"))))
		rejected := c.cluster.waits(only(c.officer.erase(selecting("person", "patient/2"))))
		if again := c.cluster.waits(only(c.officer.erase(selecting("person", "patient/1")))); again != approved {
			t.Errorf("the same erasure waits for request %d, and then for %d", approved, again)
		}

		c.comeBack()
		c.deliver(visit("new", "patient/1"))
		c.shows("approved=missing rejected=missing other=whole new=whole")
		t.Must(c.Close())
		t.Must(c.cluster.decide(anna, approved, true))
		t.Must(c.cluster.decide(anna, rejected, false))
		c.comeBack()
		pass(t, 20*time.Second)
		c.shows("approved=bare rejected=whole new=whole")
		if v := c.officer.finished(approved).Verdict; v.Outcome != api.OutcomeDone || !strings.Contains(v.Summary, "no entry to erase") {
			t.Errorf("the verdict is %+v", v)
		}
		if len(c.refused) > 0 {
			t.Errorf("the sender gave up %v", c.refused)
		}
		hasNoTrace(t, c.dir, "secret-approved")
	})
}

func TestSenderStripsItsCopyOfAnErasedEntry(t *testing.T) {
	inClinic(t, lastingPolicy, func(t *sim.T, c *clinic) {
		disk := c.snapshot()
		c.deliver(visit("erased", "patient/1"), visit("other", "patient/2"))
		foreign, err := c.cluster.as(anna).Append(t.Context(), visit("annas", "patient/1"))
		t.Must(err)
		t.Must(only(c.officer.erase(selecting("subject", "patient/1"))))
		pass(t, 10*time.Second)
		hasNoTrace(t, c.dir, "secret-erased", "patient/1")
		if told, err := c.cluster.as(anna).Erased(t.Context(), 0, 0); err != nil || len(told.Entries) != 1 || told.Entries[0] != foreign.Sequence {
			t.Errorf("anna learns of %v, %v; her own entry is %d", told.Entries, err, foreign.Sequence)
		}

		c.lose(disk) // the operator doesn't repeat the erasure
		c.comeBack()
		c.shows("erased=bare other=whole")
	})
}

func TestExpiredPayloadBeginsNoNewPeriod(t *testing.T) {
	inClinic(t, briefPolicy, func(t *sim.T, c *clinic) {
		disk := c.snapshot()
		evidence := visit("held", "patient/2")
		evidence.Workspace = "south"
		c.deliver(visit("old", "patient/1"), evidence)
		pass(t, 100*time.Second)
		c.deliver(visit("recent", "patient/1"))
		c.lose(disk)
		c.comeBack()
		c.shows("old=missing held=missing recent=whole") // the recovery may have lost a hold

		_, _, err := c.officer.AddHold(t.Context(), client.Hold{ID: "case", Workspace: "south", Reason: "case 1"})
		t.Must(err)
		t.Must(only(c.officer.ResumeExpiry(t.Context(), "the holds are back")))
		pass(t, 10*time.Second)
		c.shows("old=bare held=whole recent=whole")
	})
}

func TestSelectorGoesAfterSevenDays(t *testing.T) {
	inClinic(t, lastingPolicy, func(t *sim.T, c *clinic) {
		c.deliver(visit("first", "Zoe Quill"))
		disk := c.snapshot()
		elsewhere := visit("elsewhere", "Zoe Quill")
		elsewhere.Workspace = "south"
		c.deliver(visit("lost", "Zoe Quill"), elsewhere)
		c.lose(disk)
		e, err := c.officer.erase(selecting("workspace", "north", "person", "Zoe Quill"))
		t.Must(err)
		c.officer.finished(e.Sequence)
		keys := filepath.Join(c.node.Config.DataDir, datadir.SelectorKeysFile)
		if text, err := os.ReadFile(keys); len(text) < 64 {
			t.Fatalf("the keys are %q, %v", text, err)
		}
		hasNoTrace(t, c.node.Config.DataDir, "Quill")

		c.node.Stop()
		time.Sleep(8 * 24 * time.Hour)
		t.Start(c.node)
		t.Await(c.node.Ready)
		pass(t, 5*time.Second)
		if text, err := os.ReadFile(keys); string(text) != "null" {
			t.Errorf("the keys are still %q, %v", text, err)
		}
		c.comeBack()
		c.shows("lost=missing elsewhere=whole")
		if got := fmt.Sprint(c.refused); got != "[lost precondition]" {
			t.Errorf("the sender has set aside %s", got)
		}
	})
}

// TestNextLeaderKnowsTheSelector also sends the events through a follower.
func TestNextLeaderKnowsTheSelector(t *testing.T) {
	inClinic(t, lastingPolicy, func(t *sim.T, c *clinic) {
		disk := c.snapshot()
		c.deliver(visit("lost", "patient/1"), visit("other", "patient/2"))
		c.lose(disk)
		first := c.node
		second := c.cluster.join(t.AddNode(first))
		third := c.cluster.join(t.AddNode(first))
		awaitVoters(t, first, 3)
		t.Must(only(c.officer.erase(selecting("person", "patient/1"))))
		leadThrough(t, as(t, olga, second), second)
		first.Crash()
		c.node = third
		c.officer.Client = as(t, olga, third)
		c.comeBack()
		c.shows("lost=bare other=whole")
	})
}

// TestErasureMissesNoEventThatReturnsMeanwhile lets an erasure race with a sender that catches up.
func TestErasureMissesNoEventThatReturnsMeanwhile(t *testing.T) {
	inClinic(t, lastingPolicy, func(t *sim.T, c *clinic) {
		disk := c.snapshot()
		var events []chain.Event
		for i := range 300 {
			events = append(events, visit(fmt.Sprint(i), "patient/1"))
		}
		c.deliver(events...)
		c.lose(disk)
		c.open(client.DurableOptions{Window: 4})
		for len(visits(t, c.officer.Client)) < 8 {
			pass(t, time.Millisecond)
		}
		t.Await(func() error { return only(c.officer.erase(selecting("person", "patient/1"))) })
		t.Must(c.Flush(t.Context()))
		states := visits(t, c.officer.Client)
		for _, e := range events {
			if states[e.ID] != bare {
				t.Fatalf("visit %s is %q", e.ID, states[e.ID])
			}
		}
	})
}

func TestResentEventWaitsForItsKind(t *testing.T) {
	inClinic(t, lastingPolicy+"unknown_kinds: refuse\n", func(t *sim.T, c *clinic) {
		disk := c.snapshot()
		register := func() { t.Must(only(c.officer.RegisterKind(t.Context(), "ward.note", "", ""))) }
		register()
		note := visit("note", "patient/1")
		note.Kind = "ward.note"
		c.deliver(note)
		c.lose(disk)
		c.comeBack()
		c.shows("note=missing")
		register()
		pass(t, 10*time.Second)
		c.shows("note=whole")
		if _, err := os.Stat(filepath.Join(c.dir, "waiting")); err == nil || len(c.refused) > 0 {
			t.Errorf("the folder of waiting events remains, or the sender gave up %v", c.refused)
		}
	})
}

func TestEveryFilterReachesResentEvents(t *testing.T) {
	inClinic(t, lastingPolicy+"protect: [{what: app.refund, by: security, if: amount > 100}]\n", func(t *sim.T, c *clinic) {
		cause, err := c.officer.Append(t.Context(), visit("cause", "patient/0"))
		t.Must(err)
		disk := c.snapshot()
		caused := visit("caused", "patient/1")
		caused.Causes = []uint64{cause.Sequence}
		gated := visit("gated", "patient/2")
		gated.Kind = "app.refund"
		gated.Payload = []byte(`{"amount":5}`)
		c.deliver(caused, gated, visit("other", "patient/3"))
		c.lose(disk)
		t.Must(only(c.officer.erase(selecting("cause", fmt.Sprint(cause.Sequence)))))
		t.Must(only(c.officer.erase(selecting("workspace", "north", "verdict", "permit"))))
		c.comeBack()
		c.shows("cause=whole caused=bare gated=bare other=whole")
	})
}

func TestVerdictCountsAnEventThatReturnedAfterThePreview(t *testing.T) {
	inClinic(t, lastingPolicy, func(t *sim.T, c *clinic) {
		disk := c.snapshot()
		c.deliver(visit("lost", "patient/1"))
		c.lose(disk)
		request := selecting("text", "secret-lost")
		preview, err := c.officer.PreviewErasure(t.Context(), request)
		t.Must(err)
		c.comeBack()
		request.Selection["to"] = fmt.Sprint(preview.Size)
		e, err := c.officer.erase(request)
		t.Must(err)
		if e = c.officer.finished(e.Sequence); e.Verdict.Outcome != api.OutcomeSomethingLeft || remainder(e, "omitted").Count != 1 {
			t.Errorf("the verdict is %+v, with %+v", e.Verdict, e.Remainders)
		}
	})
}
