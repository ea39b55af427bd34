package faults

import (
	"math/rand/v2"
	"time"
)

// This file has the arithmetic of a link: how faults add up, and how long they hold a packet.

// Link describes the faults of what this node sends to another one. Connections lose and reorder
// nothing, since TCP prevents that: dropped packets arrive late.
type Link struct {
	// Cut holds everything back, and no new connection can be opened. Buffered data arrives once
	// the link is restored.
	Cut bool `json:"cut,omitempty"`
	// Deaf says that the other direction is cut. No new connection can be opened, and the node doesn't
	// notice if the other end closes one or dies.
	Deaf bool `json:"deaf,omitempty"`
	// Delay is the delay of everything that is sent, and Jitter the maximum additional delay.
	Delay  Duration `json:"delay,omitempty"`
	Jitter Duration `json:"jitter,omitempty"`
	// Drop is the share of packets that the network loses, from 0 to 1. Lost gossip packets
	// disappear. Those of a connection arrive after a retransmission.
	Drop float64 `json:"drop,omitempty"`
	// Rate is the bandwidth in bytes per second, which all connections and gossip share. 0 means no limit.
	Rate int64 `json:"rate,omitempty"`
	// Reorder is the share of gossip packets that others overtake, from 0 to 1.
	Reorder float64 `json:"reorder,omitempty"`
	// Reset resets open connections, and new ones at their first request. Only link App supports it.
	Reset bool `json:"reset,omitempty"`
}

// Plus returns the faults of a link that has those of l and of other.
func (l Link) Plus(other Link) Link {
	either := func(a, b float64) float64 { return a + b - a*b }
	l.Cut = l.Cut || other.Cut
	l.Deaf = l.Deaf || other.Deaf
	l.Reset = l.Reset || other.Reset
	l.Delay += other.Delay
	l.Jitter += other.Jitter
	l.Drop = either(l.Drop, other.Drop)
	l.Reorder = either(l.Reorder, other.Reorder)
	if other.Rate > 0 && (l.Rate == 0 || other.Rate < l.Rate) {
		l.Rate = other.Rate
	}
	return l
}

const (
	// ReorderDelay is the additional delay of a packet that others overtake.
	ReorderDelay = 50 * time.Millisecond
	// Segment is the number of a connection's bytes that fit into an Ethernet packet.
	Segment = 1448
	// Burst is the idle time that a throttled link may make up for. Without it, timers that fire late
	// would keep the link below its rate.
	Burst = 10 * time.Millisecond

	// retransmitAfter is Linux's shortest timeout for a segment (TCP_RTO_MIN), and reconnectAfter its
	// first timeout for opening a connection. Both double with each further loss, up to longestTimeout.
	retransmitAfter = 200 * time.Millisecond
	reconnectAfter  = time.Second
	longestTimeout  = time.Minute
)

// holdsData reports whether the link's faults affect a connection's data.
func (l Link) holdsData() bool {
	return l.Cut || l.Delay > 0 || l.Jitter > 0 || l.Drop > 0 || l.Rate > 0
}

// latency returns the delay of a packet. luck is the packet's share of the jitter, from 0 to 1.
func (l Link) latency(luck float64) time.Duration {
	return time.Duration(l.Delay) + time.Duration(luck*float64(l.Jitter))
}

// window returns how many bytes a connection buffers before its writer blocks. TCP keeps more
// in flight on a link that is only long.
func (l Link) window() int {
	if l.Cut || l.Drop > 0 || l.Rate > 0 {
		return 256 << 10
	}
	return 4 << 20
}

// packetSize returns the most bytes that cross the link at once. A throttled link delivers a large
// write bit by bit, as a network does. Otherwise it would be silent for as long as the write takes.
func (l Link) packetSize() int {
	switch {
	case l.Drop > 0:
		return Segment
	case l.Rate > 0:
		return int(min(max(Segment, l.Rate/500), 64<<10))
	}
	return 64 << 10
}

// retransmission returns how long random losses hold up a segment. If more data follows, the
// receiver's acknowledgements reveal the loss within a round trip. Otherwise, or if the second
// attempt fails too, the sender waits for its timeout.
func (l Link) retransmission(followed bool) time.Duration {
	if rand.Float64() >= l.Drop {
		return 0
	}
	roundTrip := 2 * time.Duration(l.Delay)
	if followed && !l.losesExchange() {
		return roundTrip
	}
	timeout := retransmitAfter + roundTrip
	return timeout + l.timeouts(2*timeout)
}

// timeouts returns the time that a sender waits until an exchange succeeds.
func (l Link) timeouts(first time.Duration) (total time.Duration) {
	for timeout := first; timeout < longestTimeout && l.losesExchange(); timeout *= 2 {
		total += timeout
	}
	return total
}

// losesExchange draws whether a packet or its acknowledgement is lost.
func (l Link) losesExchange() bool { return rand.Float64() >= (1-l.Drop)*(1-l.Drop) }
