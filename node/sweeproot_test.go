package node_test

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/chain/sweeproot"
	"github.com/exonode/exonode/test/sim"
)

// download returns a customer's extract with default settings, and what their check makes of it.
func (p *provider) download(workspace string) (string, *extract.Result) {
	p.t.Helper()
	text := p.call("GET", "/v1/extract?workspace="+workspace, "")
	r, err := extract.Verify(strings.NewReader(text), extract.Options{Trust: p.trust(p.t, p.t.Context())})
	if err != nil {
		p.t.Fatalf("%v\n%.2000s", err, text)
	}
	return text, r
}

// TestExtractProvesExpiry exports as an auditor, who may see sweeps.
func TestExtractProvesExpiry(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		n, _ := retainingNode(t, "{what: '*', for: 1m}, {what: 'rival/*', for: 61s}")
		p := &provider{testNode: n, t: t}
		hold := func(body string) {
			if said := p.call("POST", "/exonode.v1.RedactionService/PlaceHold", body); strings.Contains(said, `"code"`) {
				t.Fatal(said)
			}
		}
		p.record("acme rival")
		<-time.After(2 * time.Minute)
		hold(`{"id":"lawsuit-1","reason":"r","selection":{"workspace":"rival"}}`)
		hold(`{"id":"lawsuit-2","reason":"r","selection":{"source":"rival-erp"}}`)
		p.record("acme rival")
		<-time.After(2 * time.Minute)
		p.record("acme")
		for range 2 { // the second time, the node builds the tree from its index
			text, r := p.download("acme")
			if r.Inconclusive != nil || r.Entries != 3 || r.Expired != 2 || strings.Contains(text, "rival") || strings.Contains(text, "lawsuit") {
				t.Errorf("acme has %d entries, %+v, and the doubts %v:\n%s", r.Entries, r.Absent, r.Inconclusive, text)
			}
			if text, r := p.download("rival"); r.Inconclusive != nil || r.Expired != 1 || strings.Count(text, `{"expiry":`) != 1 {
				t.Errorf("rival has %+v, and the doubts %v:\n%s", r.Absent, r.Inconclusive, text)
			}
			p.stop()
			p.startAgain()
		}
		p.must(p.verifyChain())
	})
}

// TestFalseSweepRoot has a leader record a root that the sweeps don't lead to.
func TestFalseSweepRoot(t *testing.T) {
	t.Parallel()
	for name, honest := range map[string]bool{"a true root that comes late": true, "a false root": false} {
		t.Run(name, func(t *testing.T) {
			sim.Test(t, func(t *sim.T) {
				p := newProvider(t)
				p.record("acme")
				<-time.After(2 * time.Minute)
				statement, err := p.NewestSweepRoot(t.Context())
				p.must(err)
				p.record("acme")
				<-time.After(2 * time.Minute)
				want := sweeproot.ErrFalse
				if honest {
					want = nil
				} else {
					statement.Root[0]++
				}
				p.must(p.RecordSweepRoot(t.Context(), statement))
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				_, err = p.FinalCheckpoint(ctx, p.View().Head().Size, false)
				if (err == nil) != honest || !honest && !strings.Contains(p.CosigningProblem(), fmt.Sprint(want)) {
					t.Errorf("the checkpoint: %v; the node says %q", err, p.CosigningProblem())
				}
				if err := p.verifyChain(); !errors.Is(err, want) {
					t.Errorf("verify: %v, want %v", err, want)
				}
			})
		})
	}
}

// TestDownloadDoesNotWait has several customers download within one minute.
func TestDownloadDoesNotWait(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		n, _ := retainingNode(t, "")
		p := &provider{testNode: n, t: t}
		began := time.Now()
		p.record("acme globex")
		_, first := p.download("acme")
		p.record("globex late")
		if _, r := p.download("globex"); r.Inconclusive != nil || r.Entries != 1 || r.Proven.To != first.Proven.To {
			t.Errorf("the second customer has %d entries %v, and the doubts %v", r.Entries, r.Proven, r.Inconclusive)
		}
		w := httptest.NewRecorder()
		p.APIHandler().ServeHTTP(w, p.request("GET", "/v1/extract?workspace=globex", ""))
		if hint := w.Result().Trailer.Get(api.HintTrailer); w.Header().Get("Exonode-Complete-To") != first.Proven.To || !strings.Contains(hint, "later") {
			t.Errorf("the response doesn't say where the log ends: %v", w.Header())
		}
		if _, r := p.download("late"); r.Entries != 1 || fmt.Sprint(r.Inconclusive) != "[incomplete]" {
			t.Errorf("a new customer has %d entries, and the doubts %v", r.Entries, r.Inconclusive)
		}
		if said := p.call("GET", "/v1/extract?workspace=late&complete=true", ""); !strings.Contains(said, "not_final") {
			t.Errorf("a new customer who requires the proof gets %s", said)
		}
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("the downloads took %v", took)
		}
		p.proves(2, "globex", nil, moment())
		if _, r := p.download("late"); r.Inconclusive != nil {
			t.Errorf("after the next tally, the new customer has the doubts %v", r.Inconclusive)
		}
	})
}
