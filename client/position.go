package client

import (
	"context"
	"fmt"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

// Position is a place in the chain, together with the history that led there. A restore or recovery can give a
// sequence to another entry, so store a Position instead of a bare sequence. It can be encoded as JSON.
type Position struct {
	// Chain is zero until a node has answered.
	Chain chain.ID `json:"chain"`
	Epoch uint64   `json:"epoch"`
	// Next is the first entry that lies ahead.
	Next uint64 `json:"next"`
	// Delivered is the sequence after the last entry that a watch yielded, or the one at which it started.
	Delivered uint64 `json:"delivered,omitempty"`
	// Rights says which entries the caller of a watch could read.
	Rights []string `json:"rights,omitempty"`
}

// Continues returns the head if the chain still has the entries before a position. If it doesn't, the error
// is an [*api.Error] with the code api.Precondition. It needs no right to read entries.
func (r Reader) Continues(ctx context.Context, p Position) (Head, error) {
	req := &exonodev1.HeadRequest{Consistency: r.consistency(), Epoch: &p.Epoch, Size: p.Next}
	return fetchAs(ctx, r, brief, (*services).Head, req, func(res *exonodev1.HeadResponse, address string) (Head, error) {
		h, err := fromHead(res.GetHead())
		if err != nil {
			return h, &VerifyError{address, h.Size, err.Error()}
		}
		return h, p.checkChain(h, address)
	})
}

// checkChain returns an error if a head belongs to another chain than the position.
func (p *Position) checkChain(h Head, address string) error {
	if p.Chain == (chain.ID{}) || p.Chain == h.Chain || h.Size == 0 {
		return nil
	}
	return &api.Error{
		Code: api.Precondition, Message: fmt.Sprintf("the position belongs to chain %v, but %s has chain %v", p.Chain, address, h.Chain),
		Hint: "check the address, or start again without the position",
	}
}

// rewind moves a watch's position back to where a changed history begins, if err names that place and the
// watch has yielded nothing from there on.
func (p *Position) rewind(err error) bool {
	e := api.AsError(err)
	if e.Code != api.Precondition || !e.HasSequence || e.Sequence < p.Delivered || e.Sequence >= p.Next {
		return false
	}
	p.Next = e.Sequence
	return true
}

// OnPartial returns a reader that calls f whenever a node says that the caller's rights may have narrowed an
// answer: a page of a listing, a watch, or a list of requests, permits, reviews or holds. An empty answer then
// doesn't mean that there are none.
func (r Reader) OnPartial(f func()) Reader {
	r.partial = &f
	return r
}

// OnNotice returns a reader that calls f for each page of a listing that has a notice. A node adds one if the rest of a
// search in payloads will take long. The text is for people: it says about how long, and what to do instead.
func (r Reader) OnNotice(f func(text string)) Reader {
	r.notice = &f
	return r
}

// note calls the functions of OnPartial and OnNotice, if a response concerns them.
func (r Reader) note(response any) {
	if m, ok := response.(interface{ GetPartial() bool }); ok && m.GetPartial() && r.partial != nil {
		(*r.partial)()
	}
	if m, ok := response.(*exonodev1.ListResponse); ok && m.GetNotice() != "" && r.notice != nil {
		(*r.notice)(m.GetNotice())
	}
}
