package gates_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

func lossOf(ranges ...chain.Loss) []byte {
	return fmt.Appendf(nil, `{"ranges":%s,"reason":"r"}`, chain.Losses(ranges).Encode())
}

// TestLossAndErasureNeedWhatARedactionNeeds tries each way in which a policy can name redactions.
func TestLossAndErasureNeedWhatARedactionNeeds(t *testing.T) {
	for document, want := range map[string]chain.Decision{
		"": chain.Permit, // as in version 0.1
		"overrides: [{kind: chain.redact, at_least: escalate}]":                chain.Escalate,
		"overrides: [{workspace: system, kind: chain.redact, at_least: deny}]": chain.Deny,
		"overrides: [{gate: workspace.delete, at_least: escalate}]":            chain.Escalate,
		"approvals: [{kind: chain.redact, count: 1, roles: [judge], ttl: 1h}]": chain.Escalate,
		"protect: [{what: a.b}]": chain.Escalate,
		"teams: {legal: [ann, bob]}\nprotect: [{what: chain.redact, approvals: 2, by: legal}]":           chain.Escalate,
		`rules: [{id: no.erasing, branch: judicial, severity: warning, when: "kind == 'chain.redact'"}]`: chain.Warn,
	} {
		s := protected(t, "environment: production\nread_logging: [w]\n"+document)
		redaction := s.Foresee(submitted(s, "olga", "system/"+catalog.KindChainRedact, `{"reason":"r"}`))
		for _, kind := range []string{catalog.KindChainLoss, catalog.KindChainErase} {
			got := s.Foresee(submitted(s, "olga", "system/"+kind, `{"reason":"r"}`))
			if diff := gocmp.Diff(redaction, got); diff != "" || got.Verdict.Decision != want {
				t.Errorf("%s: %v, want %v (-redaction +%s):\n%s", document, got.Verdict.Decision, want, kind, diff)
			}
		}
	}
	_, err := policyfile.Parse([]byte("environment: production\noverrides: [{kind: chain.loss, at_least: deny}]"))
	if err == nil || !strings.Contains(err.Error(), "treats chain.loss as chain.redact") {
		t.Errorf("an override that can never apply: %v", err)
	}
}

func TestLosses(t *testing.T) {
	c := newCalendar(t, `{what: "*", for: 2d}`)
	old := c.event("w")
	c.pass(2 * aDay)
	young := c.event("w")
	c.pass(aDay)
	c.sweep()
	both := lossOf(chain.Loss{First: old.Sequence, Last: old.Sequence}, chain.Loss{First: young.Sequence, Last: young.Sequence, Headers: true})
	if err := c.try(catalog.KindChainLoss, both); !errors.Is(err, gates.ErrOlderRules) {
		t.Errorf("under rules version 5: %v", err)
	}
	c.act(catalog.KindClusterRules, catalog.ClusterRules{Version: gates.LossRules})
	for name, payload := range map[string][]byte{
		"no ranges":     lossOf(),
		"backwards":     lossOf(chain.Loss{First: 2, Last: 1}),
		"overlapping":   lossOf(chain.Loss{First: 1, Last: 2}, chain.Loss{First: 2, Last: 3}),
		"later entries": lossOf(chain.Loss{First: 1, Last: 1000}),
		"another form":  []byte(`{"ranges":[{"first":1,"last":2}],"reason":"r"}`),
	} {
		if c.try(catalog.KindChainLoss, payload) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	c.act(catalog.KindChainHold, catalog.ChainHold{HoldID: "case"})
	entry := c.act(catalog.KindChainLoss, both)
	c.act(catalog.KindChainRelease, catalog.ChainRelease{HoldID: "case"})
	c.pass(2 * aDay)
	c.expect(map[chain.Erasable]bool{old: true, young: true})
	if _, lost := c.Losses().Explains(old); lost {
		t.Error("a payload that had expired before counts as lost")
	}
	if l, lost := c.Losses().Explains(young); !lost || l.Entry != entry || !l.Headers {
		t.Errorf("a payload that expired later: %+v, %v", l, lost)
	}
}
