package acts

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// The gate sees an erasure as a whole. If a condition or rule is about single redactions, the gate can only ask for approval.
// The caller's node knows the targets, so it applies such conditions and rules to each of them first.

// errDenied is the obstacle of a target whose own redaction the policy would deny.
var errDenied = errors.New("the policy denies its redaction")

// policyCheck evaluates a caller's redactions without submitting them.
type policyCheck struct {
	view   *fsm.View
	caller nodeapi.Caller
	now    int64
	reason string
}

func (a *Acts) policyCheck(view *fsm.View, caller nodeapi.Caller, reason string) policyCheck {
	return policyCheck{view: view, caller: caller, now: a.chain.Now().UnixNano(), reason: reason}
}

// verdict returns the verdict on an act, which must have a gate.
func (c policyCheck) verdict(act any) *chain.Verdict {
	kind := catalog.KindOf(act)
	payload, _ := json.Marshal(act) // these payloads have only texts and numbers
	p := pipeline.Proposed(c.caller, &chain.Event{
		Workspace: catalog.SystemWorkspace,
		Source:    sourceRedaction,
		Kind:      kind,
		Subject:   c.view.Gates().Subject(kind, payload),
		Payload:   payload,
	})
	return c.view.Evaluate(&p, c.now)
}

// inDoubt reports whether the gate can't tell what the policy says about each redaction of an erasure.
func (c policyCheck) inDoubt(count int) bool {
	v := c.verdict(catalog.ChainErase{Reason: c.reason, Count: int64(count)})
	if v == nil || v.Decision != chain.Escalate {
		return false
	}
	ruleFailed := slices.ContainsFunc(v.Rules, func(o chain.RuleOutcome) bool { return o.Failed })
	return ruleFailed || slices.Contains(v.Reasons, gates.ReasonFactUnknown)
}

// oneByOne reports whether some redactions must pass the gate singly: an erasure would ask for an approval that none of
// them needs, or let approvers decide about one that the policy denies.
func (c policyCheck) oneByOne(redactions []nodeapi.Act) bool {
	if !c.inDoubt(len(redactions)) {
		return false
	}
	strictest := chain.Permit
	for _, act := range redactions {
		strictest = max(strictest, c.verdict(act.Payload).Decision)
	}
	return strictest != chain.Escalate
}

// freeFunc returns a function that reports whether a target is free. If the policy denies a target's redaction,
// the function sets its obstacle.
func (c policyCheck) freeFunc() func(*target) bool {
	inDoubt := c.inDoubt(1)
	return func(t *target) bool {
		if inDoubt && t.free() && c.verdict(t.payload(c.reason)).Decision == chain.Deny {
			t.obstacle = fmt.Errorf("entry %d: %w", t.sequence(), errDenied)
		}
		return t.free()
	}
}
