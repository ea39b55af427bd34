package server

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// A poll ends after pollTime, or once it has sent pollBytes.
const (
	pollTime  = time.Second
	pollBytes = 4 << 20
)

// errPollOver ends the delivery of a poll's entries. It isn't a failure.
var errPollOver = errors.New("the poll is over")

// pollKey is the context key that marks a request for a poll.
type pollKey struct{}

// poll limits a watch, so that it passes a proxy that holds whole responses. A nil poll never ends.
type poll struct {
	from  uint64 // the watch's first sequence
	until time.Time
	bytes int
}

// newPoll returns nil unless the caller has asked for a poll.
func newPoll(ctx context.Context, from uint64) *poll {
	if ctx.Value(pollKey{}) == nil {
		return nil
	}
	return &poll{from: from, until: time.Now().Add(pollTime)}
}

// count notes that a message was sent.
func (p *poll) count(m *exonodev1.WatchResponse) {
	if p != nil {
		p.bytes += proto.Size(m)
	}
}

// over reports whether the entries from next on must wait for another poll. Each poll makes progress, however slow
// the reads are.
func (p *poll) over(next uint64) bool {
	if p == nil || next == p.from {
		return false
	}
	return p.bytes >= pollBytes || !time.Now().Before(p.until)
}

// timeout returns a channel that fires when the poll's time is over.
func (p *poll) timeout() <-chan time.Time {
	if p == nil {
		return nil
	}
	return time.After(time.Until(p.until))
}
