package bucket

import "time"

const (
	// calmAfter is the time without a refusal after which a store has no limit again.
	calmAfter = 10 * time.Second
	// If a store refuses even one request at a time, requests pause for minPause to maxPause.
	minPause, maxPause = 10 * time.Millisecond, time.Second
	// A store refuses everything if it has done so for refusingFor, and has served no request for unservedFor. Both end
	// before the 30 seconds of a call to a node do, so that the caller learns the reason.
	refusingFor, unservedFor = 5 * time.Second, 20 * time.Second
)

// pace is what a store's answers have shown about the load that it accepts. Each refusal lowers the limit on concurrent
// requests by one, and each full round of served requests raises it by one. The zero value has no limit.
type pace struct {
	limit float64
	// pause is the length of the last pause, and resume its end.
	pause  time.Duration
	resume time.Time

	lastServed, lastRefused time.Time
	// firstRefused is the beginning of the refusals that have followed each other without a calm.
	firstRefused time.Time
}

func (p *pace) calm(now time.Time) bool { return now.Sub(p.lastRefused) >= calmAfter }

// hopeless reports whether the store refuses everything.
func (p *pace) hopeless(now time.Time) bool {
	return !p.calm(now) && now.Sub(p.firstRefused) >= refusingFor && now.Sub(p.lastServed) >= unservedFor
}

// admits reports whether a further request may start. A hopeless store gets them all, so that each fails with its own reason.
func (p *pace) admits(now time.Time, running int) bool {
	if p.calm(now) || p.hopeless(now) {
		return true
	}
	return running < int(p.limit) && !now.Before(p.resume)
}

func (p *pace) served(now time.Time) {
	p.lastServed = now
	if p.calm(now) {
		return
	}
	p.limit += 1 / p.limit
	p.pause /= 2
}

// refused returns the length of the pause that it starts, or 0. running includes the refused request.
func (p *pace) refused(now time.Time, running int) time.Duration {
	if p.calm(now) {
		*p = pace{limit: float64(running), lastServed: p.lastServed, firstRefused: now}
	}
	p.lastRefused = now
	if p.limit >= 2 {
		p.limit--
		return 0
	}
	p.limit = 1
	if now.Before(p.resume) { // the request started before this pause
		return 0
	}
	p.pause = min(max(2*p.pause, minPause), maxPause)
	p.resume = now.Add(p.pause)
	return p.pause
}
