package gates_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// TestErasure checks that the leader's redactions, which pass no gate, go no further than an erasure that has passed one.
func TestErasure(t *testing.T) {
	c := newCalendar(t, `{what: "*", for: 2d}`)
	c.seq = 100
	erase := catalog.ChainErase{Reason: "r", Count: 3, Entries: "40,2*2", Kept: "41"}
	if err := c.try(catalog.KindChainErase, erase); !errors.Is(err, gates.ErrOlderRules) {
		t.Errorf("under rules version 5: %v", err)
	}
	c.act(catalog.KindClusterRules, catalog.ClusterRules{Version: gates.ErasureRules})
	for name, bad := range map[string]catalog.ChainErase{
		"no entries":      {Reason: "r"},
		"a smaller count": {Reason: "r", Count: 2, Entries: "40,2*2"},
		"later entries":   {Reason: "r", Count: 1, Entries: "1000"},
		"bad kept":        {Reason: "r", Count: 1, Entries: "40", Kept: "x"},
		"a long reason":   {Reason: strings.Repeat("r", gates.MaxErasureReason+1), Count: 1, Entries: "40"},
	} {
		if c.try(catalog.KindChainErase, bad) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	seq := c.act(catalog.KindChainErase, erase)
	encoded, _ := c.AppendBinary(nil)
	var err error
	if c.State, err = gates.DecodeState(encoded, func([]byte) [32]byte { return c.PolicyHash() }); err != nil {
		t.Fatal(err)
	}
	redact := func(principal string, target, erasure uint64, reason string, causes ...uint64) error {
		payload := marshal(t, catalog.ChainRedact{TargetSeq: int64(target), Reason: reason, Erasure: int64(erasure)})
		_, err := c.Fold(gates.Fact{
			Sequence: 200, Workspace: "system", Kind: catalog.KindChainRedact, Principal: principal,
			Subject: c.Subject(catalog.KindChainRedact, payload), Payload: payload, Causes: causes,
		})
		return err
	}
	for _, target := range []uint64{44, 40, 42} {
		if err := redact("node:n", target, seq, "r", seq); err != nil {
			t.Errorf("entry %d: %v", target, err)
		}
	}
	for name, err := range map[string]error{
		"an entry that is kept": redact("node:n", 41, seq, "r", seq),
		"an entry after them":   redact("node:n", 46, seq, "r", seq),
		"no erasure":            redact("node:n", 40, 0, "r", seq),
		"another erasure":       redact("node:n", 40, seq-1, "r", seq-1),
		"another reason":        redact("node:n", 40, seq, "s", seq),
		"no cause":              redact("node:n", 40, seq, "r"),
		"a caller":              redact("olga", 40, seq, "r", seq),
	} {
		if err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	end := catalog.ChainEraseEnd{Erasure: int64(seq)}
	c.act(catalog.KindChainEraseEnd, end)
	if redact("node:n", 40, seq, "r", seq) == nil || c.try(catalog.KindChainEraseEnd, end) == nil {
		t.Error("an erasure goes on after its end")
	}
}

// TestErasureEscapesNoPolicy checks that people decide about an erasure if the policy could have stopped one of its redactions.
func TestErasureEscapesNoPolicy(t *testing.T) {
	rule := func(when string) string {
		return `rules: [{id: redact.keep, branch: executive, severity: blocking, when: "` + when + `"}]`
	}
	for document, want := range map[string]chain.Decision{
		`protect: [{what: chain.redact, if: "reason == 'x'"}]`:         chain.Escalate,
		`protect: [{what: chain.redact, if: "event.subject == '20'"}]`: chain.Escalate,
		rule("kind == 'chain.redact' && subject == '20'"):              chain.Escalate,
		rule("subject == '20' && kind == 'a.b'"):                       chain.Permit,
		rule("kind == 'chain.redact' && rate(60) >= 11"):               chain.Escalate,
		rule("kind == 'chain.redact' && rate_all(60) >= 12"):           chain.Permit,
		rule("kind == 'chain.redact' && principal == 'olga'"):          chain.Deny,
	} {
		s := protected(t, "environment: development\n"+document)
		e := submitted(s, "olga", "system/"+catalog.KindChainErase, `{"reason":"r"}`)
		e.Subject = "12 entries"
		if v := s.Foresee(e).Verdict; v.Decision != want {
			t.Errorf("%s: %v %v, want %v", document, v.Decision, v.Reasons, want)
		}
	}
}
