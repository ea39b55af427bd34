package server

import (
	"context"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// maxStepBytes ends a page of steps.
const maxStepBytes = 1 << 20

// GetTrustPolicy implements exonodev1connect.LedgerServiceHandler.
func (s *service) GetTrustPolicy(ctx context.Context, req *exonodev1.GetTrustPolicyRequest) (*exonodev1.GetTrustPolicyResponse, error) {
	// The policy comes first, so that the steps lead at least to its keys.
	policy, err := s.node.TrustPolicy(ctx)
	res := &exonodev1.GetTrustPolicyResponse{Policy: policy}
	if err != nil || req.GetStepsAfter() == 0 {
		return res, err
	}
	steps, err := s.node.KeySteps(ctx)
	bytes := 0
	for _, step := range steps {
		if step.Size > req.GetStepsAfter() && bytes < maxStepBytes {
			text := string(step.Bytes())
			res.Steps = append(res.Steps, text)
			bytes += len(text)
		}
	}
	return res, err
}
