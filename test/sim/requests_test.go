package sim

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/node"
)

// step is a step in a request's life at which the leader crashes.
type step string

const (
	created       step = "created"
	firstApproval step = "first approval"
	lastApproval  step = "last approval"
	waiting       step = "waiting period"
	effect        step = "effect"
)

// twoApprovers requires approval by two approvers, and then a waiting period.
func twoApprovers(wait time.Duration) gates.Approval {
	return gates.Approval{Needs: gates.Needs{Count: 2, Roles: []gates.Role{gates.Approver}, TTL: time.Hour, Wait: wait}}
}

// TestLeaderDiesAtRequest crashes the leader at each step of a request: before or after it writes
// the entry, or after it applies it. The request must always end the same way, by the same entries.
func TestLeaderDiesAtRequest(t *testing.T) {
	want := []string{
		"governance.escalate by sven: escalate", "governance.approve by anna", "governance.approve by abel", "tool.execute by sven: permit",
	}
	inCourt(t, testPolicy(t, twoApprovers(5*time.Second)), func(t *testing.T, c *court) {
		check := func(at step, point faults.Point) {
			got := c.live(at, point)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("the leader dies at %q, %s: %s", at, point, diff)
			}
		}
		if testing.Short() {
			check(effect, faults.AfterAppend)
			return
		}
		check("", "")
		check(waiting, "")
		for _, at := range []step{created, firstApproval, lastApproval, effect} {
			for _, point := range []faults.Point{faults.BeforeAppend, faults.AfterAppend, faults.AfterApply} {
				check(at, point)
			}
		}
	})
}

// asked returns an event that needs approval.
func asked(id string) chain.Event {
	return chain.Event{
		Workspace: "app", Source: "test", ID: id, Kind: "tool.execute", Payload: []byte(`{"tool":"t","args_hash":"","agent_id":"a"}`),
		ContentType: "application/json", DeclaredEffect: &chain.Effect{askedRisk},
	}
}

// live takes a request through all of its steps, while the leader crashes at one of them. It
// returns the entries about the request.
func (c *court) live(dies step, point faults.Point) []string {
	c.t.Helper()
	leader, at := c.lead(), c.follower()
	come := func(s step) {
		if s == dies {
			leader.change(func(p *faults.Plan) { p.Crash = faults.Crash{Point: point} })
		}
	}
	e := asked(fmt.Sprint(dies, " ", point))
	come(created)
	request := c.open(at, e)
	come(firstApproval)
	c.approve(at, "anna", request)
	come(lastApproval)
	c.approve(at, "abel", request)
	if dies == waiting {
		leader.m.crash(leader)
	}
	if dies == effect {
		// The leader checks once a second for approved requests, so it hardly ever commits the
		// event before this loop sees the request as ready. If it does, it crashes at its next write.
		c.within(time.Minute, func() bool {
			r, waits := c.request(leader, request)
			return !waits || r.State == "ready"
		})
		come(effect)
	}
	if !c.within(time.Minute, func() bool { _, waits := c.request(at, request); return !waits }) {
		c.t.Fatalf("the leader dies at %q, %s: the request still waits", dies, point)
	}
	if dies != "" {
		select {
		case <-leader.over:
		case <-time.After(5 * time.Second):
			c.submit(at, asked("another write"))
		}
		select {
		case <-leader.over:
		case <-time.After(time.Minute):
			c.t.Fatalf("the leader does not die at %q, %s", dies, point)
		}
		leader.m.start()
		if !c.settled(time.Minute) {
			c.t.Fatalf("the leader does not come back from %q, %s", dies, point)
		}
	}
	return c.story(at, request, e.Key())
}

// open submits an event until it has become a request.
func (c *court) open(at *life, e chain.Event) uint64 {
	c.t.Helper()
	for range 100 {
		err := api.AsError(c.submit(at, e)[0].Err)
		if err != nil && err.Code == api.Escalated {
			return err.Sequence
		}
		if err == nil || !err.Code.Retryable() && err.Code != api.UnknownOutcome {
			c.t.Fatalf("%v: %v", e.Key(), err)
		}
		time.Sleep(100 * time.Millisecond)
	}
	c.t.Fatalf("%v is not submitted", e.Key())
	return 0
}

// approve approves a request until the approval is recorded. After an error, it checks the request
// and tries again.
func (c *court) approve(at *life, who string, request uint64) {
	c.t.Helper()
	var err error
	for range 100 {
		r, waits := c.request(at, request)
		if !waits || strings.Contains(fmt.Sprint(r.Approvals), who) {
			return
		}
		if _, _, err = c.decide(at, who, request, true); err != nil {
			time.Sleep(100 * time.Millisecond)
		}
	}
	c.t.Fatalf("%s does not get to approve %d: %v", who, request, err)
}

// story returns the entries about a request and its event.
func (c *court) story(at *life, request uint64, event chain.Key) (lines []string) {
	c.t.Helper()
	c.request(at, request) // waits until the node has all committed entries
	head, err := at.node.Head(c.ctx)
	must(err)
	for rec, err := range at.node.Scan(c.ctx, chain.Filter{}, request, head.Size, false) {
		must(err)
		e, err := rec.Decode()
		must(err)
		h := &e.Header
		var about struct {
			Request uint64 `json:"request_seq"`
		}
		if h.Workspace == catalog.SystemWorkspace {
			must(json.Unmarshal(e.Envelope.Payload, &about))
		}
		if h.Sequence != request && about.Request != request && h.Key() != event {
			continue
		}
		line := h.Kind + " by " + h.Principal
		if h.Verdict != nil {
			line += ": " + h.Verdict.Decision.String()
		}
		lines = append(lines, line)
	}
	return lines
}

// TestClockThatWasAhead checks that a request can be decided until its deadline, even if entries
// are stamped ahead because a leader's clock once was.
func TestClockThatWasAhead(t *testing.T) {
	inCourtWithout(t, node.Without{Clocks: true}, testPolicy(t, twoApprovers(0)), func(t *testing.T, c *court) {
		leader := c.lead()
		request := c.open(leader, asked("x"))
		r, _ := c.request(leader, request)
		c.wereAhead(leader, 2*time.Until(time.Unix(0, r.ExpiresUnixNano)))
		for _, who := range []string{"anna", "abel"} {
			if _, _, err := c.decide(leader, who, request, true); err != nil {
				t.Errorf("%s, %v before its end: %v", who, time.Until(time.Unix(0, r.ExpiresUnixNano)), err)
			}
		}
	})
}

// TestApprovalsAtOnce checks that two approvals in flight at once, through two nodes, both count,
// and that the event follows the second.
func TestApprovalsAtOnce(t *testing.T) {
	inCourt(t, testPolicy(t, twoApprovers(0)), func(t *testing.T, c *court) {
		leader := c.lead()
		followers := c.without(leader.m)
		e := asked("x")
		request := c.open(followers[0].running(), e)
		// Each write takes longer than both approvals need to reach the leader.
		leader.change(func(p *faults.Plan) { p.Disk = faults.Disk{Slow: faults.Duration(time.Second), Stores: raftStores} })
		began := time.Now()
		var both sync.WaitGroup
		var closed atomic.Int64
		for i, who := range []string{"anna", "abel"} {
			both.Go(func() {
				_, last, err := c.decide(followers[i].running(), who, request, true)
				if err != nil {
					t.Errorf("%s: %v", who, err)
				}
				if took := time.Since(began); took < time.Second {
					t.Errorf("%s has approved after %v: the other was not under way", who, took)
				}
				if last {
					closed.Add(1)
				}
			})
		}
		both.Wait()
		got := c.story(followers[0].running(), request, e.Key())
		want := []string{
			"governance.approve by abel", "governance.approve by anna", "governance.escalate by sven: escalate", "tool.execute by sven: permit",
		}
		if len(got) != 4 || got[3] != want[3] {
			t.Errorf("the event is not the last: %q", got)
		}
		slices.Sort(got)
		if diff := cmp.Diff(want, got); diff != "" || closed.Load() == 0 {
			t.Errorf("%d were told that it is closed: %s", closed.Load(), diff)
		}
	})
}
