package ingest

import (
	"context"

	"github.com/exonode/exonode/api/intake"
)

// mapsIDs reports whether a mapping replaces the IDs of a sender's messages.
func mapsIDs(from *intake.Source) bool {
	return from.Mapping != nil && from.Mapping.File().IDFrom != ""
}

// warnOfMapping warns if the mapping that a request names derives IDs from content.
func (s *Recorder) warnOfMapping(ctx context.Context, from *intake.Source) {
	if mapsIDs(from) && from.Mapping.HashesIDs() {
		s.warnOfHashedIDs(ctx, "name a hook in "+mappingHeader+", and "+intake.HashedIDsRemedy)
	}
}

// warnOfHashedIDs logs one warning per remedy and process, if the policy has erasable names.
func (s *Recorder) warnOfHashedIDs(ctx context.Context, remedy string) {
	if policy := s.Node.View().Gates().Policy(); policy == nil || !policy.ErasableNames {
		return
	}
	if _, warned := s.hashedIDs.LoadOrStore(remedy, true); !warned {
		s.Log.Warn(intake.HashedIDs, "principal", s.Callers.Caller(ctx).Principal, "remedy", remedy)
	}
}
