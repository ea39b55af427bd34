package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain/checkpoint"
)

// TrustSteps is the result of [Reader.FollowTrust].
type TrustSteps struct {
	// Policy has the keys that Steps lead to.
	Policy *checkpoint.Policy
	Steps  []*checkpoint.Step
	// Claimed has the cluster's current keys, on the word of the node that answered.
	Claimed *checkpoint.Policy
}

// ErrNoSteps means that no steps lead to the cluster's keys. That is so after a restore or a recovery, and after a change that
// release 0.4.0 or an earlier one has made.
var ErrNoSteps = errors.New("no steps lead from the trust file to the cluster's keys")

// FollowTrust takes the steps that the cluster has recorded since a policy. Any role may call it. It verifies each step, so the
// node that answers can only withhold the newest ones.
//
// The error wraps checkpoint.ErrStep if a step isn't proven. It wraps ErrNoSteps if the node claims other keys than the
// steps lead to, and the result is then set too.
func (r Reader) FollowTrust(ctx context.Context, trust *checkpoint.Policy) (*TrustSteps, error) {
	if !trust.FollowsSteps() {
		return nil, fmt.Errorf("%w: the trust file has no size or no group %q", checkpoint.ErrStep, checkpoint.VotersGroup)
	}
	out := &TrustSteps{Policy: trust}
	for {
		page, err := r.trustPage(ctx, out.Policy.Size)
		if err != nil {
			return nil, err
		}
		out.Claimed = page.Claimed
		taken := len(out.Steps)
		for _, step := range page.Steps {
			next, err := out.Policy.Follow(step)
			if err != nil {
				return nil, err
			}
			if next != out.Policy {
				out.Steps = append(out.Steps, step)
			}
			out.Policy = next
		}
		if len(out.Steps) == taken {
			break
		}
	}
	if !hasKeys(out.Policy, out.Claimed) {
		return out, ErrNoSteps
	}
	return out, nil
}

// trustPage returns the cluster's policy, and the next steps after a size. It returns no steps if the size is 0.
func (r Reader) trustPage(ctx context.Context, after uint64) (*TrustSteps, error) {
	req := &exonodev1.GetTrustPolicyRequest{StepsAfter: after}
	return fetch(ctx, r, preferCurrent(r, (*services).GetTrustPolicy), req, func(res *exonodev1.GetTrustPolicyResponse, address string) (*TrustSteps, error) {
		claimed, err := checkpoint.ParsePolicy([]byte(res.GetPolicy()))
		if err != nil {
			return nil, &VerifyError{address, 0, err.Error()}
		}
		page := &TrustSteps{Claimed: claimed}
		for _, text := range res.GetSteps() {
			step, err := checkpoint.ParseStep([]byte(text))
			if err != nil {
				return nil, &VerifyError{address, 0, err.Error()}
			}
			page.Steps = append(page.Steps, step)
		}
		return page, nil
	})
}

// hasKeys reports whether a policy has the log's key of another, and the same voters. It may lack their ML-DSA keys.
func hasKeys(p, other *checkpoint.Policy) bool {
	for _, want := range other.Logs {
		if !slices.ContainsFunc(p.Logs, func(l checkpoint.PolicyLog) bool { return l.Key.Equal(&want.Key) }) {
			return false
		}
	}
	return slices.Equal(ed25519Voters(p), ed25519Voters(other))
}

func ed25519Voters(p *checkpoint.Policy) (vkeys []string) {
	for _, k := range p.VoterKeys() {
		if k.Type == checkpoint.Cosigner {
			vkeys = append(vkeys, k.String())
		}
	}
	slices.Sort(vkeys)
	return vkeys
}
