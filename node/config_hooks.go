package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/internal/timing/wait"
)

// warnOfHashedIDs warns once of each hook whose IDs show a hash of their record, if the policy has erasable names. Both the hooks
// and the policy can change at any time.
func (s *storage) warnOfHashedIDs(ctx context.Context) error {
	hooks := s.cfg.API.Hooks
	file := s.cfg.API.HookFile
	if file == nil && len(hooks) == 0 {
		return nil
	}
	warned := make(map[string]bool)
	for wait.For(ctx, time.Second) {
		if policy := s.view().Gates().Policy(); policy == nil || !policy.ErasableNames {
			continue
		}
		if file != nil {
			hooks = file.Hooks()
		}
		for _, name := range slices.Sorted(maps.Keys(hooks)) {
			hashes := hooks[name].Mapping.ShowsDigests()
			if hashes && !warned[name] {
				s.log.Warn(intake.HashedIDs, "hook", name, "remedy", intake.HashedIDsRemedy)
			}
			warned[name] = hashes
		}
	}
	return nil
}
