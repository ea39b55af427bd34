package transport_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/internal/timing/stall"
	"github.com/exonode/exonode/transport"
)

// slowRate is in bytes per second. At that rate, slowPayload takes longer than any of the transport's limits.
const (
	slowRate    = 8 << 10
	slowPayload = 300 * slowRate
)

// transfers are the requests that may be large. A node's snapshot is only a manifest.
var transfers = []string{"AppendEntries", "AppendEntriesPipeline", "call", "fetch", "join"}

// slowDown makes the next requests take five minutes in each direction in which they are large.
func (l *link) slowDown(t *testing.T) {
	l.warm(t)
	l.payload = make([]byte, slowPayload)
	l.wall.rate.Store(slowRate)
}

func TestProgressNeverTimesOut(t *testing.T) {
	forEach(t, transfers, func(t *testing.T, l *link, name string) {
		l.slowDown(t)
		made := len(l.wall.made())
		l.must(t, name)
		if now := len(l.wall.made()); now != made {
			t.Errorf("%d new connections", now-made)
		}
	})
}

// Each append waits for those before it, and the last ones for a slot.
func TestSlowPipelineKeepsGoing(t *testing.T) {
	forEach(t, []string{"AppendEntriesPipeline"}, func(t *testing.T, l *link, _ string) {
		const count = 6
		l.warm(t)
		l.work.Store(int64(9 * time.Second))
		l.wall.rate.Store(slowRate)
		var reading sync.WaitGroup
		defer reading.Wait()
		for range count {
			f, err := l.pipe.AppendEntries(appendRequest(l.a, &raft.Log{Data: make([]byte, 25*slowRate)}), new(raft.AppendEntriesResponse))
			if err != nil {
				t.Fatal(err)
			}
			reading.Go(func() {
				if err := f.Error(); err != nil {
					t.Error(err)
				}
				<-l.pipe.Consumer()
			})
		}
	})
}

// stallLimit returns how long a request may make no progress.
func stallLimit(name string) time.Duration {
	if name == "AppendEntries" || name == "AppendEntriesPipeline" {
		return 10 * time.Second
	}
	return 30 * time.Second
}

// The peer sends signs of life and pongs, but its disk hangs.
func TestHangingPeerTimesOut(t *testing.T) {
	forEach(t, transfers, func(t *testing.T, l *link, name string) {
		l.warm(t)
		l.work.Store(int64(time.Hour))
		start := time.Now()
		err := requests[name](l)
		if took := time.Since(start); err == nil || took != stallLimit(name) {
			t.Errorf("%v after %v", err, took)
		}
	})
}

func TestStalledTransferTimesOut(t *testing.T) {
	forEach(t, transfers, func(t *testing.T, l *link, name string) {
		const cutAt = time.Minute
		l.slowDown(t)
		time.AfterFunc(cutAt, func() {
			l.w.net.Isolate("a", "b")
			for _, c := range l.wall.open() {
				c.stall(time.Hour)
			}
		})
		start := time.Now()
		err := requests[name](l)
		if took := time.Since(start); err == nil || took < cutAt || took > cutAt+stallLimit(name) {
			t.Errorf("%v after %v", err, took)
		}
	})
}

func TestLaterCallsAreNoProgress(t *testing.T) {
	forEach(t, []string{"call"}, func(t *testing.T, l *link, name string) {
		const limit = 5 * time.Second
		l.b.Handle(transport.ClassCall, "hang", func(context.Context, transport.Peer, []byte) ([]byte, error) {
			<-t.Context().Done()
			return nil, nil
		})
		l.slowDown(t)
		var later sync.WaitGroup
		defer later.Wait()
		later.Go(func() {
			<-time.After(time.Second)
			l.payload = l.payload[:20*slowRate]
			l.must(t, name)
		})
		ctx, cancel := stall.WithLimit(t.Context(), limit)
		defer cancel()
		start := time.Now()
		_, _, err := l.a.Call(ctx, transport.ClassCall, l.b.ref(), "hang", nil)
		if took := time.Since(start); !errors.Is(err, context.DeadlineExceeded) || took > limit+time.Second {
			t.Errorf("%v after %v", err, took)
		}
	})
}

func TestProgressKeepsACallersDeadline(t *testing.T) {
	forEach(t, []string{"call"}, func(t *testing.T, l *link, _ string) {
		l.slowDown(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start := time.Now()
		_, _, err := l.a.Call(ctx, transport.ClassCall, l.b.ref(), "echo", l.payload)
		if took := time.Since(start); !errors.Is(err, context.DeadlineExceeded) || took != time.Minute {
			t.Errorf("%v after %v", err, took)
		}
	})
}
