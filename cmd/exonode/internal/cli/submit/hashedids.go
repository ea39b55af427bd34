package submit

import (
	"context"

	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// hashedIDRemedy returns the remedy for a record whose ID can confirm a guess of its content, or else "". Without --run,
// an ID that derives from the run can't, since the run's name is random and isn't in the chain.
func (r *linesRun) hashedIDRemedy(h *inputRecord) string {
	switch {
	case h.Err != nil || h.exported != nil:
		return ""
	case h.Identity.ByContent:
		return "set --id-from to a unique field without personal data"
	case r.f.run != "" && h.hasIDFromRun():
		return "give each record an ID without personal data, or keep the name of --run random and private"
	}
	return ""
}

// warnOfHashedID warns of the run's first such record, if the policy has erasable names.
func (r *linesRun) warnOfHashedID(ctx context.Context, h *inputRecord) {
	if r.sawHashedID {
		return
	}
	remedy := r.hashedIDRemedy(h)
	if remedy == "" {
		return
	}
	r.sawHashedID = true
	if r.erasesNames(ctx) {
		r.bar.Aside(func() { r.a.Note("warning: %s: %s", intake.HashedIDs, remedy) })
	}
}

// erasesNames is like the function, but uses the run's connection if there is one.
func (r *linesRun) erasesNames(ctx context.Context) bool {
	if r.c == nil {
		return erasesNames(ctx, r.a)
	}
	ctx, cancel := context.WithTimeout(ctx, askPolicyFor)
	defer cancel()
	return cli.ErasesNames(ctx, r.c.At(client.Stale))
}
