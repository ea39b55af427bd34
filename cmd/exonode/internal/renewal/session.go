package renewal

import (
	"time"

	"github.com/exonode/exonode/client"
)

// session is a sign-in, and how long it lasts. A nil session has ended.
type session struct {
	client.SignedIn
	length time.Duration
	// began and beganWall are from just before the sign-in, so the session is never older than they suggest.
	began, beganWall time.Time
	// ended is set once the cluster has refused the token.
	ended bool
}

// left returns the time until the session ends, or 0. It believes whichever clock has advanced further: the monotonic
// clock stops while the machine is suspended, and the time of day may be set back.
func (s *session) left(wall time.Time) time.Duration {
	if s == nil || s.ended {
		return 0
	}
	byWall := wall.Round(0).Sub(s.beganWall) // Round drops the monotonic reading
	age := max(time.Since(s.began), byWall)
	return max(s.length-age, 0)
}

// due reports whether the session should be replaced. That leaves a quarter of its length for retries, before the
// status lists its token as running out.
func (s *session) due(wall time.Time) bool {
	return s == nil || s.left(wall) <= s.length/2
}
