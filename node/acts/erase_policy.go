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
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// The gate sees an erasure as a whole. If a condition or rule is about single redactions, the gate can only ask for approval.
// The caller's node knows the targets, so it applies such conditions and rules to each of them first.

// errDenied is the obstacle of a target whose own redaction the policy would deny.
var errDenied = errors.New("the policy denies its redaction")

// judge evaluates a caller's redactions without submitting them.
type judge struct {
	view   *fsm.View
	caller nodeapi.Caller
	now    int64
	reason string
}

func (a *Acts) judge(view *fsm.View, caller nodeapi.Caller, reason string) judge {
	return judge{view, caller, a.chain.Now().UnixNano(), reason}
}

// verdict returns the verdict on an act, which must have a gate.
func (j judge) verdict(act any) *chain.Verdict {
	kind := catalog.KindOf(act)
	payload, _ := json.Marshal(act) // these payloads have only texts and numbers
	p := pipeline.Proposed(j.caller, &chain.Event{
		Workspace: catalog.SystemWorkspace, Source: sourceRedaction, Kind: kind, Subject: j.view.Gates().Subject(kind, payload), Payload: payload,
	})
	return j.view.Evaluate(&p, j.now)
}

// doubts reports whether the gate can't tell what the policy says about each redaction of an erasure.
func (j judge) doubts(count int) bool {
	v := j.verdict(catalog.ChainErase{Reason: j.reason, Count: int64(count)})
	return v != nil && v.Decision == chain.Escalate &&
		(slices.Contains(v.Reasons, gates.ReasonFactUnknown) || slices.ContainsFunc(v.Rules, func(o chain.RuleOutcome) bool { return o.Failed }))
}

// oneByOne reports whether some redactions must pass the gate singly: an erasure would ask for an approval that none of
// them needs, or let approvers decide about one that the policy denies.
func (j judge) oneByOne(redactions []nodeapi.Act) bool {
	if !j.doubts(len(redactions)) {
		return false
	}
	strictest := chain.Permit
	for _, act := range redactions {
		strictest = max(strictest, j.verdict(act.Payload).Decision)
	}
	return strictest != chain.Escalate
}

// free returns a function that reports whether a target is free. It gives those that the policy denies an obstacle.
func (j judge) free() func(*target) bool {
	doubts := j.doubts(1)
	return func(t *target) bool {
		if doubts && t.free() && j.verdict(t.payload(j.reason)).Decision == chain.Deny {
			t.obstacle = fmt.Errorf("entry %d: %w", t.sequence(), errDenied)
		}
		return t.free()
	}
}
