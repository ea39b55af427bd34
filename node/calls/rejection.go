package calls

import (
	"context"
	"fmt"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// Rejection is a person's rejection or veto of a call. It also answers equal calls for a while, so that an agent
// can't ask until someone gives in.
type Rejection struct {
	Request uint64
	By      string
	Until   time.Time
	// Retractable is set if By can take it back, and Retracted if they have.
	Retractable, Retracted bool
}

// RejectionOf returns nil unless last, the entry that ended a call's request, is a rejection or a veto. ttl is the
// call's. entryWith is as for Start.
func RejectionOf(ctx context.Context, entryWith func(context.Context, chain.Key) (*chain.Entry, error), last *chain.Entry, ttl time.Duration) (*Rejection, error) {
	h := &last.Header
	vetoed := gates.IsVeto(h.Workspace, h.Kind)
	if h.Kind != catalog.KindGovernanceReject && !vetoed {
		return nil, nil
	}
	r := &Rejection{By: h.Principal, Until: time.Unix(0, h.Time).Add(ttl)}
	if vetoed || last.Envelope == nil {
		return r, nil
	}
	var err error
	if r.Request, err = gates.ActOf(h.Workspace, h.Kind).Target(last.Envelope.Payload); err != nil {
		return nil, err
	}
	retraction, err := entryWith(ctx, RetractKey(r.Request))
	if err != nil {
		return nil, err
	}
	r.Retractable = true
	r.Retracted = retraction != nil && retraction.Header.Kind == catalog.KindGovernanceRetract && retraction.Header.Principal == r.By
	return r, nil
}

// Holds reports whether equal calls are still refused. r may be nil.
func (r *Rejection) Holds(now time.Time) bool {
	return r != nil && !r.Retracted && !now.After(r.Until)
}

// Describe says how long the rejection lasts, and how to end it earlier.
func (r *Rejection) Describe(now time.Time) string {
	until := r.Until.UTC().Format("2006-01-02 15:04:05 UTC")
	switch {
	case r.Retracted:
		return "the rejection was taken back, so the same call can open a new request"
	case !r.Holds(now):
		return "since " + until + ", the same call can open a new request"
	case !r.Retractable:
		return "the same call is refused until " + until
	}
	return fmt.Sprintf("the same call is refused until %s, unless %s takes the rejection back in the console or with `exonode request withdraw %d`", until, r.By, r.Request)
}
