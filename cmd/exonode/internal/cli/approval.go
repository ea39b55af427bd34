package cli

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/wording"
)

// ErrWaiting ends a command that has printed its result, but whose change waits for approval. The exit status is then
// ExitWaiting. A command that has nothing else to print returns the cluster's error api.Escalated, with the same effect.
var ErrWaiting = fmt.Errorf("waits for approval: %w", ErrSilent)

// waits reports whether an error says that a change waits for approval, and that nothing has failed.
func waits(err error) bool {
	return errors.Is(err, ErrWaiting) || CodeOf(err) == string(api.Escalated)
}

// WaitingIf returns the error of a command that has tried to print its result: err if there is one, and otherwise
// ErrWaiting if the change waits for approval.
func WaitingIf(waiting bool, err error) error {
	if err == nil && waiting {
		return ErrWaiting
	}
	return err
}

// RequestState describes the state of a request.
func RequestState(r *client.Request) string {
	switch r.State {
	case "waiting":
		return "is approved, and commits after " + r.Commits.Format(time.RFC3339)
	case "stayed":
		return "is blocked by another request, which would veto it or delete its event: decide that one first"
	case "ready":
		return "is approved, and commits now"
	case "over":
		return "can no longer take effect: it expired, or circumstances changed"
	}
	needs := wording.Needs{Missing: r.Missing, Roles: r.Roles, Branches: r.MissingBranches, Stuck: r.Stuck}
	for _, t := range r.Teams {
		needs.Teams = append(needs.Teams, wording.Team(t))
	}
	return "lacks " + needs.String()
}

// WarnOfOutages returns a reader for a command that waits. It says when no node can tell what happens, and when one
// can again.
func (pr *Printer) WarnOfOutages(r client.Reader) client.Reader {
	return r.OnOutage(func(err error) {
		if err != nil {
			pr.warnOfOutage(err)
		} else {
			pr.Note(connectedAgain)
		}
	})
}

const connectedAgain = "connected again"

func (pr *Printer) warnOfOutage(err error) {
	pr.Note("warning: no up-to-date node answers; will retry: %s", WhyNoAnswer(err))
}

// TellWaiting prints the request that a command waits for, and who can approve it.
func (pr *Printer) TellWaiting(r client.Request) {
	pr.Note("request %d waits until %s: it %s", r.Sequence, r.Expires.Format(time.RFC3339), RequestState(&r))
	if r.State == "open" && !r.Stuck {
		pr.Note("  %s", ApproveCommandLine(&r))
	}
}

// ApproveCommandLine returns the command that approves a request. It names the files of a team's member, or those
// that `exonode init` gives to the principal for a role.
func ApproveCommandLine(r *client.Request) string {
	for _, t := range r.Teams {
		switch {
		case t.SignsIn && len(t.Who) == 0:
			return wording.ApproveSignedIn(r.Sequence, "")
		case t.SignsIn:
			return wording.ApproveSignedIn(r.Sequence, t.Who[0])
		case len(t.Who) > 0 && r.Actor != "local":
			return wording.Approve(r.Sequence, t.Who[0])
		}
	}
	if r.Actor == "local" || len(r.Roles) == 0 { // an open cluster has no tokens and keys
		return wording.Approve(r.Sequence, "")
	}
	missing := slices.IndexFunc(r.Roles, func(role string) bool {
		return slices.Contains(r.MissingBranches, string(gates.Role(role).Branch()))
	})
	return wording.Approve(r.Sequence, r.Roles[max(missing, 0)])
}

// PrintApproval prints one approval of a request.
func PrintApproval(p *Page, given client.Approval) {
	by := given.Principal
	if given.Branch != "" {
		by += ", " + given.Branch
	}
	if given.Self {
		by += ", the requester"
	}
	if given.Void {
		by += ", which no longer counts"
	}
	p.Field("approved", fmt.Sprintf("by %s: entry %d", by, given.Sequence))
	p.Field("  reason", given.Reason)
}
