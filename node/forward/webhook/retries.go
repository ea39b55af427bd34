package webhook

import (
	"maps"
	"math/rand/v2"
	"time"

	"github.com/exonode/exonode/internal/timing/backoff"
)

// topic identifies a message. A request has one when it opens, and one when it ends.
type topic struct {
	request uint64
	ended   bool
}

// retries has the next attempt of each message that failed. A new leader starts without any.
type retries map[topic]*retry

type retry struct {
	at     time.Time
	delays *backoff.Delays
}

func newDelays() *backoff.Delays {
	return &backoff.Delays{First: firstRetry, Max: lastRetry, Rand: rand.Float64}
}

// postpone schedules the next attempt after a failure.
func (rs retries) postpone(t topic) {
	if rs[t] == nil {
		rs[t] = &retry{delays: newDelays()}
	}
	rs[t].at = time.Now().Add(rs[t].delays.Next())
}

// first returns the earliest retry, or nil if there is none.
func (rs retries) first() (t topic, first *retry) {
	for other, r := range rs {
		if first == nil || r.at.Before(first.at) {
			t = other
			first = r
		}
	}
	return t, first
}

// retain drops the retries of all other messages.
func (rs retries) retain(topics []topic) {
	keep := make(map[topic]bool, len(topics))
	for _, t := range topics {
		keep[t] = true
	}
	maps.DeleteFunc(rs, func(t topic, _ *retry) bool { return !keep[t] })
}
