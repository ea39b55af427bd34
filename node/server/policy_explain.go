package server

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/explain"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/query"
	"github.com/exonode/exonode/node/server/internal/unguarded"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// policyAt returns the policy after the first size entries of the chain.
func (s *service) policyAt(ctx context.Context, size uint64) (nodeapi.Policy, *gates.Policy, error) {
	p, err := s.node.PolicyAt(ctx, size)
	if err != nil {
		return p, nil, err
	}
	decoded, err := gates.DecodePolicy(p.Document)
	if err != nil {
		return p, nil, fmt.Errorf("decode the policy of entry %d: %w", p.Sequence, err)
	}
	return p, &decoded, nil
}

// policyJSON is the response of GET /v1/policy.
type policyJSON struct {
	Revision uint64          `json:"revision"`
	Sequence uint64          `json:"sequence"`
	Time     string          `json:"time,omitempty"` // unless the entry is lost
	Hash     chain.Hash      `json:"hash"`
	Document string          `json:"document"`
	Policy   json.RawMessage `json:"policy"`
	BuiltIn  json.RawMessage `json:"built_in"`
	Gates    []explain.Gate  `json:"gates"`
	// Periods has the retention periods in words, by what they select.
	Periods map[string]string `json:"periods,omitempty"`
	// Operations says what becomes of each operation of the API that changes something.
	Operations []explain.Operation `json:"operations,omitempty"`
	// Gaps are the items that don't do what they say. Only for the policy in force do they depend on the members.
	Gaps []operations.Gap `json:"gaps,omitempty"`
}

// getPolicy describes the policy in force, or an earlier one, with today's kinds and roles.
func (s *service) getPolicy(r *http.Request) (any, error) {
	ctx := r.Context()
	q := query.FromRequest(r)
	past := q.Unread().Get("at") != ""
	at := q.Uint("at", math.MaxUint64)
	c := q.Consistency()
	if err := q.Done(); err != nil {
		return nil, err
	}
	size, err := s.node.AwaitConsistency(ctx, c)
	if err = cmp.Or(err, s.node.MayReadPolicy(ctx)); err != nil {
		return nil, err
	}
	if past {
		if at >= size {
			return nil, beyond("at", at, size)
		}
		size = at + 1
	}
	p, policy, err := s.policyAt(ctx, size)
	if err != nil {
		return nil, err
	}
	document, err := policyfile.Show(policy, policyfile.Origin{Revision: p.Revision, Sequence: p.Sequence, Hash: p.Hash}, past, false)
	if err != nil {
		return nil, err
	}
	var since string // every caller may know when the policy took effect
	if header, err := unguarded.HeaderAt(ctx, s.node.Node, p.Sequence); err == nil {
		since = entryjson.Time(header.Time)
	} else if api.ReasonOf(err) != api.EntryLost {
		return nil, err
	}
	builtIn, err := gates.BuiltIn(policy.Environment)
	if err != nil {
		return nil, err
	}
	now := s.node.View().Gates()
	state := gates.Sketch(policy, now.Catalog(), explain.Placeholder())
	if s.node.Visibility(ctx).Governs() && !s.node.Limited(ctx) { // other callers may not list who has a role
		state = now.Supposing(state)
	}
	enforcement := operations.Enforcement{Gaps: operations.Gaps(policy)}
	if p.Hash == now.PolicyHash() {
		enforcement = s.node.Enforcement(ctx)
	}
	time := s.node.Now().UnixNano()
	return policyJSON{
		Revision: p.Revision, Sequence: p.Sequence, Time: since, Hash: p.Hash, Document: string(document), Policy: p.Document, BuiltIn: builtIn.Encode(),
		Gates: explain.Gates(state, api.DefaultWorkspace, time), Periods: periodsInWords(policy),
		Operations: explain.Operations(state, enforcement.Doubt, time), Gaps: enforcement.Gaps,
	}, nil
}

// verdictJSON is the response of GET /v1/entries/{sequence}/verdict.
type verdictJSON struct {
	explain.Verdict
	PolicyRevision uint64 `json:"policy_revision"`
	PolicySequence uint64 `json:"policy_sequence"`
}

// getVerdict explains an entry's verdict under the policy that was in force for it.
func (s *service) getVerdict(r *http.Request) (any, error) {
	seq, err := query.PathSequence(r)
	if err != nil {
		return nil, err
	}
	ctx := r.Context()
	q := query.FromRequest(r)
	c := q.Consistency()
	if err := q.Done(); err != nil {
		return nil, err
	}
	folded, err := s.view(ctx, c)
	if err != nil {
		return nil, err
	}
	var record chain.Record
	var of visibility.Item
	if request, pending := folded.Gates().Request(seq); pending {
		of = visibility.RequestItem(&request)
		record, err = s.node.requested(ctx, &request)
	} else {
		record, err = s.node.Record(ctx, seq)
	}
	if err != nil {
		return nil, err
	}
	entry, err := record.Decode()
	if err != nil {
		return nil, err
	}
	if entry.Header.Verdict == nil {
		return nil, &api.Error{Code: api.NotFound, Message: fmt.Sprintf("entry %d has no verdict", seq), Hint: "only events that pass a gate have one"}
	}
	event, err := fsm.EventOf(&entry)
	if err != nil {
		return nil, err
	}
	p, policy, err := s.policyAt(ctx, seq)
	if err != nil {
		return nil, err
	}
	x := explain.Recorded(policy, event, entry.Header.Verdict)
	if !s.node.MayQuotePolicy(ctx, of) {
		x.Rules = nil
		x.Protect = nil
	}
	return verdictJSON{x, p.Revision, p.Sequence}, nil
}
