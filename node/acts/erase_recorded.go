package acts

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/node/erasure/resent"
)

// erasePayload is the payload of a chain.erase. The fold and earlier releases ignore the members beside ChainErase.
type erasePayload struct {
	catalog.ChainErase
	Search api.ErasureSearch `json:"search,omitzero"`
	// PrivateReason is the caller's reason, if the redactions must not repeat it.
	PrivateReason string `json:"private_reason,omitempty"`
	// Selector is set if a recovery may have lost matching entries. If it has a Box, Searched is the chain's size at the search.
	Selector *resent.Selector `json:"selector,omitempty"`
	Searched uint64           `json:"searched,omitempty"`
	// SelectorOnly is set if there was nothing to redact. Entries then has only the chain.recover, since it can't be empty.
	SelectorOnly bool `json:"selector_only,omitempty"`
}

// recordedErasure is the payload of a chain.erase, with its request if it had one.
type recordedErasure struct {
	reason        string
	entries, kept seqlist.List
	search        api.ErasureSearch
	selector      *resent.Selector
	key           chain.Key
	request       uint64
	// reasonIsPrivate is set if it may have been about several workspaces, counting the entries that were already erased.
	reasonIsPrivate bool
	// time is that of the entry that was read.
	time time.Time
}

// recordedErasure reads an erasure from its entry, or from its request.
func (a *Acts) recordedErasure(ctx context.Context, seq uint64) (r recordedErasure, _ error) {
	e, err := a.entry(ctx, seq)
	if err != nil {
		return r, err
	}
	event, _ := about.SubmittedIn(&e) // an unknown event is no erasure
	if about.IsDenial(&e.Header) || event.Workspace != catalog.SystemWorkspace || event.Kind != catalog.KindChainErase {
		return r, errorAt(seq, api.NotFound, fmt.Sprintf("entry %d is neither an erasure nor the request for one", seq),
			"`exonode list --kind chain.erase` shows the erasures; for the redaction of one entry, repeat its command to see the result")
	}
	payload := e.Envelope.Payload
	r.key = e.Header.Key()
	r.time = time.Unix(0, e.Header.Time).UTC()
	if about.IsRequest(&e.Header) {
		p, err := fsm.Requested(&e.Record)
		if err != nil {
			return r, errorAt(seq, api.Precondition, fmt.Sprintf("the erasure of request %d can't be read: %v", seq, err), "")
		}
		payload = p.Payload
		r.key = p.Key()
		r.request = seq
	} else if e.Header.Verdict != nil {
		r.request = e.Header.Verdict.Request
	}
	var asked erasePayload
	if err := json.Unmarshal(payload, &asked); err != nil {
		return r, fmt.Errorf("payload of entry %d: %w", seq, err)
	}
	r.reason = cmp.Or(asked.PrivateReason, asked.Reason)
	r.reasonIsPrivate = asked.PrivateReason != ""
	r.search = asked.Search
	r.selector = asked.Selector
	if asked.SelectorOnly {
		asked.Entries = ""
	}
	var entriesErr, keptErr error
	r.entries, entriesErr = seqlist.Parse(asked.Entries, seq)
	r.kept, keptErr = seqlist.Parse(asked.Kept, seq)
	if err := cmp.Or(entriesErr, keptErr); err != nil {
		return r, fmt.Errorf("payload of entry %d: %w", seq, err)
	}
	return r, nil
}
