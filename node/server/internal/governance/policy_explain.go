package governance

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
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
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// policyAt returns the policy after the first size entries of the chain.
func (s *Service) policyAt(ctx context.Context, size uint64) (nodeapi.Policy, *gates.Policy, error) {
	p, err := s.Node.PolicyAt(ctx, size)
	if err != nil {
		return p, nil, err
	}
	decoded, err := gates.DecodePolicy(p.Document)
	if err != nil {
		return p, nil, fmt.Errorf("decode the policy of entry %d: %w", p.Sequence, err)
	}
	return p, &decoded, nil
}

// PolicyJSON is the response of GET /v1/policy.
type PolicyJSON struct {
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

// ExplainPolicy describes the policy in force, or an earlier one, with today's kinds and roles.
func (s *Service) ExplainPolicy(r *http.Request) (any, error) {
	ctx := r.Context()
	q := query.FromRequest(r)
	past := q.Unread().Get("at") != ""
	at := q.Position("at")
	c := q.Consistency()
	if err := q.Done(); err != nil {
		return nil, err
	}
	size, err := s.Reader.AwaitConsistency(ctx, c)
	if err = cmp.Or(err, s.Reader.MayReadPolicy(ctx)); err != nil {
		return nil, err
	}
	if past {
		if at >= size {
			return nil, query.Beyond("at", at, size)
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
	var since string
	if began, err := s.Reader.PolicyTime(ctx, p); err == nil {
		since = entryjson.Time(began)
	} else if api.ReasonOf(err) != api.EntryLost {
		return nil, err
	}
	builtIn, err := gates.BuiltIn(policy.Environment)
	if err != nil {
		return nil, err
	}
	now := s.Reader.View().Gates()
	state := gates.Sketch(policy, now.Catalog(), explain.Placeholder())
	if s.Reader.Visibility(ctx).Governs() && !s.Reader.Limited(ctx) { // other callers may not list who has a role
		state = now.Supposing(state)
	}
	gaps := operations.Gaps(policy)
	if p.Hash == now.PolicyHash() {
		gaps = operations.GapsInForce(now)
	}
	time := s.Reader.Now().UnixNano()
	return PolicyJSON{
		Revision: p.Revision, Sequence: p.Sequence, Time: since, Hash: p.Hash, Document: string(document), Policy: p.Document, BuiltIn: builtIn.Encode(),
		Gates: explain.Gates(state, api.DefaultWorkspace, time), Periods: periodsInWords(policy),
		Operations: explain.Operations(state, time), Gaps: gaps,
	}, nil
}

// VerdictJSON is the response of GET /v1/entries/{sequence}/verdict.
type VerdictJSON struct {
	explain.Verdict
	PolicyRevision uint64 `json:"policy_revision"`
	PolicySequence uint64 `json:"policy_sequence"`
}

// ExplainVerdict explains an entry's verdict under the policy that was in force for it.
func (s *Service) ExplainVerdict(r *http.Request) (any, error) {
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
	record, of, err := s.judgedEntry(ctx, folded.Gates(), seq)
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
	if !s.Reader.MayQuotePolicy(ctx, of) {
		x.Rules = nil
		x.Protect = nil
	}
	return VerdictJSON{x, p.Revision, p.Sequence}, nil
}

// judgedEntry returns an entry if the caller may read it. If that is a pending request, its approvers may too, and the
// item names them.
func (s *Service) judgedEntry(ctx context.Context, state gates.State, seq uint64) (chain.Record, visibility.Item, error) {
	request, pending := state.Request(seq)
	if !pending {
		record, err := s.Reader.Record(ctx, seq)
		return record, visibility.Item{}, err
	}
	entry, err := s.Reader.RequestEntry(ctx, &request)
	if err != nil {
		return chain.Record{}, visibility.Item{}, err
	}
	return entry.Record(), visibility.RequestItem(&request), nil
}
