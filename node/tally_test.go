package node_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/chain/tally"
	"github.com/exonode/exonode/client/monitor"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
)

// provider is a node that gives its customers complete extracts.
type provider struct {
	*testNode
	t      *sim.T
	events int
}

func newProvider(t *sim.T) *provider {
	n, _ := extractNode(t)
	return &provider{testNode: n, t: t}
}

func (p *provider) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// record submits an event to each of some workspaces, and returns the last one's sequence.
func (p *provider) record(workspaces string) (seq uint64) {
	p.t.Helper()
	root, err := p.Identify("exo_roottoken_" + evictedSecret)
	p.must(err)
	for workspace := range strings.FieldsSeq(workspaces) {
		p.events++
		e := event("s", p.events)
		e.Workspace = workspace
		pending, err := p.Submit(p.t.Context(), root, []chain.Event{e})
		p.must(err)
		acks, err := pending.Wait(p.t.Context())
		p.must(err)
		p.must(acks[0].Err)
		seq = acks[0].Sequence
	}
	return seq
}

func (p *provider) request(method, target, body string) *http.Request {
	r := httptest.NewRequestWithContext(p.t.Context(), method, "http://127.0.0.1"+target, strings.NewReader(body))
	r.Header = http.Header{"Authorization": {"Bearer exo_roottoken_" + evictedSecret}, "Content-Type": {"application/json"}}
	return r
}

func (p *provider) call(method, target, body string) string {
	w := httptest.NewRecorder()
	defer func() {
		if recover() != nil {
			p.t.Fatalf("%s was aborted:\n%s", target, w.Body)
		}
	}()
	p.APIHandler().ServeHTTP(w, p.request(method, target, body))
	return w.Body.String()
}

// proves fails the test unless an extract proves a period complete, with a number of entries.
func (p *provider) proves(want uint64, workspace string, from, to *time.Time, more ...string) *extract.Result {
	p.t.Helper()
	target := "/v1/extract?complete=true&workspace=" + workspace + strings.Join(more, "")
	for name, at := range map[string]*time.Time{"&time_from=": from, "&time_to=": to} {
		if at != nil {
			target += name + entryjson.Time(at.UnixNano())
		}
	}
	text := p.call("GET", target, "")
	for retries := 70; retries > 0 && strings.Contains(text, `"not_final"`); retries-- { // as a client would
		<-time.After(time.Second)
		text = p.call("GET", target, "")
	}
	expect := extract.Expect{Workspace: workspace, Complete: true, From: from, To: to}
	r, err := extract.Verify(strings.NewReader(text), extract.Options{Trust: p.trust(p.t, p.t.Context()), Expect: expect})
	if err != nil {
		p.t.Fatalf("%s: %v\n%.2000s", target, err, text)
	}
	if r.Entries != want {
		p.t.Errorf("%s has %d entries, want %d", target, r.Entries, want)
	}
	return r
}

func (p *provider) verifyChain() error {
	r, err := verifier.Verify(p.t.Context(), verifier.Chain{Source: p.Source()}, verifier.Observer{})
	p.must(err)
	return r.Err()
}

func (p *provider) startAgain() {
	p.testNode = p.again()
	p.ready(p.t, p.t.Context())
	<-time.After(5 * time.Second)
}

// moment returns a time at which nothing is recorded.
func moment() *time.Time {
	<-time.After(time.Second / 3)
	now := time.Now()
	<-time.After(time.Second / 3)
	return &now
}

func TestCompleteExtracts(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := newProvider(t)
		erased := p.record("acme other acme")
		p.call("POST", "/exonode.v1.RedactionService/Redact", fmt.Sprintf(`{"sequences":[%d],"reason":"test"}`, erased))
		april := moment()
		p.proves(2, "acme", april, nil) // before the first tally, only the whole life
		first := p.View().Gates().Tallied()

		may := moment()
		p.record("acme late")
		p.proves(1, "other", nil, nil)
		p.proves(2, "acme", nil, nil, "&consistency=stale")
		june := moment()
		if p.View().Gates().Tallied() != first {
			t.Error("extracts that the first tally suffices for have caused another")
		}
		p.proves(3, "acme", nil, moment())
		if gap := time.Duration(p.View().Gates().Tallied().Time - first.Time); gap < time.Minute {
			t.Errorf("two tallies within %v", gap)
		}
		p.record("acme acme")
		p.proves(0, "never", nil, nil)
		p.proves(5, "acme", nil, moment())

		for range 2 { // the node counts backwards, and then from entry 0
			p.proves(1, "acme", may, june)
			p.proves(0, "other", may, june)
			p.proves(1, "late", may, june)
			p.proves(1, "late", nil, april)
			if r := p.proves(2, "acme", nil, april); r.Redacted != 1 || r.Expired != 1 {
				t.Errorf("absent payloads: %+v, want one redacted and one expired", r.Absent)
			}
			p.stop()
			p.startAgain()
		}
		p.must(p.verifyChain())
	})
}

// TestTalliesThroughDisasters has a daily tally, a recovery that sets the time back to before it, and a restore.
func TestTalliesThroughDisasters(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := newProvider(t)
		p.stop()
		p.cfg.Chaos = true
		p.startAgain()
		p.record("acme other")
		p.proves(1, "acme", nil, nil)
		may := moment()
		p.record("other")
		p.must(p.Faults().Apply(faults.Plan{Clock: faults.Clock{Offset: faults.Duration(25 * time.Hour)}}))
		<-time.After(2 * time.Minute)
		if daily := p.View().Gates().Tallied(); !daily.Recorded || daily.Time < may.Add(24*time.Hour).UnixNano() {
			t.Fatalf("no tally after a day: %+v", daily)
		}
		p.record("acme")
		p.must(p.Faults().Apply(faults.Plan{}))
		p.stop()
		plan, err := node.Recover(node.RecoverConfig{DataDir: p.cfg.DataDir})
		if err != nil || plan.Ahead == 0 {
			t.Fatalf("the recovery didn't set the time back: %+v, %v", plan, err)
		}
		p.startAgain()
		p.record("acme")
		june := moment()
		p.proves(2, "acme", may, june)
		p.proves(3, "acme", nil, nil)

		p.stop()
		<-time.After(48 * time.Hour)
		backup, err := ledger.OpenReadOnly(filepath.Join(p.cfg.DataDir, "ledger"), ledger.Options{})
		p.must(err)
		p.cfg.DataDir = t.TempDir()
		_, err = node.Restore(t.Context(), node.RestoreConfig{
			DataDir: p.cfg.DataDir, Source: backup.Source(), Head: backup.Meta().Head, Now: time.Now, Progress: func(uint64) {},
		})
		p.must(errors.Join(err, backup.Close()))
		p.startAgain()
		p.record("acme")
		p.proves(2, "acme", may, june)
		p.proves(4, "acme", nil, nil)
		p.must(p.verifyChain())
	})
}

// TestIdleLogStopsTallying has a retention period, for which the leader records checkpoints every day.
func TestIdleLogStopsTallying(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestDue in node/checkpoints/tallies covers idle logs")
	}
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := newProvider(t)
		p.stop()
		p.cfg.Chaos = true
		p.startAgain()
		for i, active := range []bool{false, true, false, true} {
			before := p.View().Gates().Tallied()
			if active {
				p.record("acme")
			}
			day := time.Duration(i + 1)
			p.must(p.Faults().Apply(faults.Plan{Clock: faults.Clock{Offset: faults.Duration(day * 25 * time.Hour)}}))
			<-time.After(70 * time.Second)
			if tallied := p.View().Gates().Tallied() != before; tallied != active {
				t.Errorf("day %d: an event: %t, a tally: %t", day, active, tallied)
			}
		}
	})
}

func TestTallyNeedsNoArchive(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestCompleteExtracts covers tallies")
	}
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		n := evictedNode(t)
		p := &provider{testNode: n.testNode, t: t}
		p.record("acme")
		n.bucket.hang()
		p.proves(1, "acme", nil, nil, "&steps=false")
		if asked := n.bucket.release(); asked {
			t.Error("the node asked the archive for entries")
		}
		n.bucket.mend()
		<-time.After(time.Minute) // the node reads the steps by itself
		n.bucket.hang()
		p.proves(1, "acme", nil, nil) // without the log's first entry
		n.bucket.release()
	})
}

func TestPlantedFalseCount(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; package chain/tally covers false counts")
	}
	t.Parallel()
	// plant starts a cluster, and has a follower ask for a tally. It returns the leader, that follower, and the chain's size.
	plant := func(t *sim.T, lies func(*testNode) bool) (*provider, *testNode, uint64) {
		ctx := t.Context()
		nodes := startCluster(t, gates.Development, 3, nil)
		p := &provider{testNode: leader(t, ctx, nodes), t: t}
		p.ready(t, ctx)
		for _, n := range nodes {
			if lies(n) {
				n.PlantFalseCount()
			}
		}
		_, err := p.submit(ctx, event("s", 1), event("s", 2))
		p.must(err)
		_, err = p.FinalCheckpoint(ctx, p.View().Head().Size, false)
		p.must(err)
		follower := nodes[(index(nodes, p.testNode)+1)%3]
		p.must(follower.AwaitSize(ctx, p.View().Head().Size))
		_, err = follower.TalliesAround(ctx, nodeapi.TallyQuery{Workspace: "default"})
		if agrees := lies(follower) == lies(p.testNode); agrees != (err == nil) {
			t.Fatalf("the follower's proof: %v", err)
		}
		return p, follower, follower.View().Head().Size
	}
	outsiders := func(p *provider, size uint64, want error) {
		ctx := p.t.Context()
		_, err := p.FinalCheckpoint(ctx, size, false)
		p.must(err)
		if err := p.verifyChain(); !errors.Is(err, want) {
			p.t.Errorf("verify: %v, want %v", err, want)
		}
		source := monitor.NewHTTP("http://"+p.APIAddr(), &http.Client{Transport: &http.Transport{DialContext: p.t.Dial}}, time.Second)
		m, err := monitor.Open(monitor.Config{Source: source, Policy: p.trust(p.t, ctx), Dir: p.t.TempDir()})
		p.must(err)
		defer m.Close()
		if _, err := m.Round(ctx); !errors.Is(err, want) {
			p.t.Errorf("monitor: %v, want %v", err, want)
		}
	}
	t.Run("no node", func(t *testing.T) {
		sim.Test(t, func(t *sim.T) {
			p, _, size := plant(t, func(*testNode) bool { return false })
			outsiders(p, size, nil)
		})
	})
	t.Run("all nodes", func(t *testing.T) {
		sim.Test(t, func(t *sim.T) {
			p, _, size := plant(t, func(*testNode) bool { return true })
			outsiders(p, size, tally.ErrFalse)
		})
	})
	t.Run("the leader", func(t *testing.T) {
		sim.Test(t, func(t *sim.T) {
			p, follower, size := plant(t, (*testNode).Leads)
			t.Await(func() error {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if _, err := p.FinalCheckpoint(ctx, size, false); err == nil {
					t.Fatal("the false tally became final")
				}
				if !strings.Contains(follower.CosigningProblem(), tally.ErrFalse.Error()) || p.CosigningProblem() == "" {
					return fmt.Errorf("the follower says %q, and the leader %q", follower.CosigningProblem(), p.CosigningProblem())
				}
				return nil
			})
		})
	})
}
