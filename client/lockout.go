package client

import (
	"context"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// LockOut is the state of a principal's lock-out.
type LockOut struct {
	// LockedOut reports that all items have ended.
	LockedOut bool `json:"locked_out"`
	// Summary says in one line whether the principal can still act.
	Summary string        `json:"summary"`
	Items   []LockOutItem `json:"items"`
	// Notes are about what the cluster can't end, such as copies of the tokens that the principal has issued.
	Notes []string `json:"notes,omitempty"`
}

// LockOutItem is one part of a principal's access, such as a token, a role or a pending request.
type LockOutItem struct {
	What string `json:"what"`
	// State is "ended", "waiting" (for the approval of Request) or "open". Why explains an open item.
	State string `json:"state"`
	// Sequence is the entry that ended the item, if the call has made one.
	Sequence uint64 `json:"sequence,omitempty"`
	Request  uint64 `json:"request,omitempty"`
	Why      string `json:"why,omitempty"`
	// Rejectable is set if the item is a request that the caller can end at once, with [Client.Decide].
	Rejectable uint64 `json:"rejectable,omitempty"`
}

// LockOut ends all of a principal's access, as far as the caller may. A part that is refused or needs approval is no
// error: the result reports it. The call is safe to repeat. The chain records the reason.
func (c *Client) LockOut(ctx context.Context, principal, reason string) (LockOut, error) {
	res, err := invoke(ctx, c.Reader, once, (*services).LockOut, &exonodev1.LockOutRequest{Principal: principal, Reason: reason})
	return lockOutFrom(res), err
}

// PreviewLockOut returns the access that [Client.LockOut] would try to end. It changes nothing.
func (r Reader) PreviewLockOut(ctx context.Context, principal string) (LockOut, error) {
	res, err := invoke(ctx, r, repeatable, (*services).LockOut, &exonodev1.LockOutRequest{Principal: principal, DryRun: true})
	return lockOutFrom(res), err
}

func lockOutFrom(res *exonodev1.LockOutResponse) LockOut {
	out := LockOut{LockedOut: res.GetLockedOut(), Summary: res.GetSummary(), Items: []LockOutItem{}, Notes: res.GetNotes()}
	for _, x := range res.GetItems() {
		out.Items = append(out.Items, LockOutItem{
			What: x.GetWhat(), State: x.GetState(), Sequence: x.GetSequence(), Request: x.GetRequest(), Why: x.GetWhy(), Rejectable: x.GetRejectable(),
		})
	}
	return out
}
