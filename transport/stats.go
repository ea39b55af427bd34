package transport

import (
	"sync"
	"sync/atomic"
	"time"
)

// Stats is a snapshot of the transport's counters since New.
type Stats struct {
	// Classes holds the counters of each class, in the order raft, call,
	// fetch, join.
	Classes []ClassStats
	// RTT is the smoothed round-trip time of raft's heartbeats, by the peer's node ID.
	RTT map[string]time.Duration
	// Connections is the number of open connections, inbound and outbound.
	Connections int
	// Overload counts connections that were dropped at once, because too many handshakes were in progress.
	Overload uint64
	// Handshakes counts failed TLS handshakes, such as those of strangers.
	Handshakes uint64
}

// ClassStats are the counters of one class.
type ClassStats struct {
	Class             Class
	BytesIn, BytesOut uint64
	// Sent counts the RPCs or calls that this node sent, and Served those that it answered.
	Sent, Served uint64
	// Dialed, DialFailed and Accepted count connections. Refused counts those that were rejected
	// after their peer was identified.
	Dialed, DialFailed, Accepted, Refused uint64
}

type classCounters struct {
	bytesIn, bytesOut, sent, served       atomic.Uint64
	dialed, dialFailed, accepted, refused atomic.Uint64
}

// counters holds the counters that Stats reports.
type counters struct {
	raft, call, fetch, join classCounters
	overload, handshakes    atomic.Uint64
	rtt                     sync.Map // node id -> *atomic.Int64, nanoseconds
}

func (c *counters) class(class Class) *classCounters {
	switch class {
	case ClassRaft:
		return &c.raft
	case ClassCall:
		return &c.call
	case ClassFetch:
		return &c.fetch
	default:
		return &c.join
	}
}

// observeRTT adds a round trip to the peer's moving average, with a weight of 1/8 as in RFC 6298.
func (c *counters) observeRTT(nodeID string, d time.Duration) {
	v, ok := c.rtt.Load(nodeID)
	if !ok {
		v, _ = c.rtt.LoadOrStore(nodeID, new(atomic.Int64))
	}
	avg := v.(*atomic.Int64)
	if old := avg.Load(); old != 0 {
		d = time.Duration(old) + (d-time.Duration(old))/8
	}
	avg.Store(int64(d)) // one heartbeat goroutine per peer; a lost update is harmless
}

// Stats returns the current counters.
func (t *Transport) Stats() Stats {
	s := Stats{
		RTT:        make(map[string]time.Duration),
		Overload:   t.counters.overload.Load(),
		Handshakes: t.counters.handshakes.Load(),
	}
	for _, class := range []Class{ClassRaft, ClassCall, ClassFetch, ClassJoin} {
		c := t.counters.class(class)
		s.Classes = append(s.Classes, ClassStats{
			Class:   class,
			BytesIn: c.bytesIn.Load(), BytesOut: c.bytesOut.Load(),
			Sent: c.sent.Load(), Served: c.served.Load(),
			Dialed: c.dialed.Load(), DialFailed: c.dialFailed.Load(),
			Accepted: c.accepted.Load(), Refused: c.refused.Load(),
		})
	}
	t.counters.rtt.Range(func(k, v any) bool {
		s.RTT[k.(string)] = time.Duration(v.(*atomic.Int64).Load())
		return true
	})
	t.mu.Lock()
	s.Connections = len(t.conns)
	t.mu.Unlock()
	return s
}
