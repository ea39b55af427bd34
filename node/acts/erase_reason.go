package acts

import (
	"context"
	"fmt"
	"maps"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/node/nodeapi"
)

// Each redaction repeats its erasure's reason, and the readers of the redacted event see it. So a reason that was written
// for several workspaces would tell each customer about the others. Such a reason stays in the chain.erase alone.
//
// That evades no policy. The gate reads no field of an erasure, and policyCheck tests each redaction with the caller's reason.

// sharedReason is what the redactions say in place of a private reason.
const sharedReason = "an erasure; the operator has its reason"

// workspaces is the set of workspaces whose events an erasure is about. An unknown one counts as a workspace of its own.
type workspaces map[string]bool

func (w workspaces) add(t *target) {
	if name := submitted(t.entry).Operation().Workspace; name != catalog.SystemWorkspace {
		w[name] = true
	}
}

func (w workspaces) several() bool { return len(w) > 1 }

// isReasonPrivate reports whether an erasure's reason may be about other workspaces than a redaction's own. matched has those
// of the targets. Unless the caller chose the workspace or each entry, it wrote the reason for all workspaces of the ledger.
func (a *Acts) isReasonPrivate(ctx context.Context, of nodeapi.Targets, matched workspaces) (bool, error) {
	if of.Named || of.InOneWorkspace {
		return matched.several(), nil
	}
	names, err := a.chain.WorkspaceNames(ctx, "")
	if err != nil {
		return false, err
	}
	all := maps.Clone(matched) // a workspace that has only requests isn't in the index
	for _, name := range names {
		if name != catalog.SystemWorkspace && name != operations.Workspace {
			all[name] = true
		}
	}
	return all.several(), nil
}

// newErasePayload returns the payload of an erasure, without its lists.
func newErasePayload(reason string, private bool) erasePayload {
	var p erasePayload
	p.Reason = reason
	if private {
		p.Reason = sharedReason
		p.PrivateReason = reason
	}
	return p
}

// checkReason returns an error if a reason is too long for an erasure.
func checkReason(reason string) error {
	if len(reason) <= gates.MaxErasureReason {
		return nil
	}
	return &api.Error{
		Code: api.BadField, Field: "reason", Message: fmt.Sprintf("the reason has %d bytes, at most %d", len(reason), gates.MaxErasureReason),
		Hint: "each redaction repeats it: name a ticket instead",
	}
}

// reasonWouldSpread returns the error for redactions in several workspaces that can't be one erasure.
func reasonWouldSpread() error {
	return &api.Error{
		Code: api.BadField, Field: "sequences",
		Message: "nothing was redacted: the policy decides about each of these entries separately, so the readers of several workspaces would see your reason",
		Hint:    "redact the entries of one workspace at a time",
	}
}
