package faults

import (
	"math/rand/v2"
	"time"
)

// direction is one direction of the link to a peer. The peer "" has no faults.
type direction struct {
	peer    string
	inbound bool
}

// faultsOf returns the faults that this node applies to a direction. Other nodes apply those of what
// they send, but can't keep their kernel from closing a connection. The application applies none.
func (p *Plan) faultsOf(d direction) Link {
	l := p.Links[d.peer]
	switch {
	case !d.inbound:
		return l
	case d.peer == App:
		l.Cut = l.Deaf
		return l
	}
	return Link{Cut: l.Deaf}
}

// lane is a direction with a limited rate. A new rate is a new lane, so it inherits no backlog.
type lane struct {
	direction
	rate int64
}

// reserve books a lane for some bytes, and returns when they will have crossed it. It books nothing
// and returns false if the lane is busy for longer than patience, unless that is 0.
func (s *Set) reserve(l lane, size int, patience time.Duration) (crossed time.Time, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	start := s.busyUntil[l]
	if earliest := now.Add(-Burst); start.Before(earliest) {
		start = earliest
	}
	if patience > 0 && start.Sub(now) > patience {
		return crossed, false
	}
	crossed = start.Add(time.Duration(int64(size) * int64(time.Second) / l.rate))
	s.busyUntil[l] = crossed
	return crossed, true
}

// path makes packets wait as a direction's faults demand. Its methods return false if done is closed first.
type path struct {
	set *Set
	// direction may change once the other end is known.
	direction func() direction
	done      <-chan struct{}
	// onHit is called when a fault holds something up. It may be nil.
	onHit func(Hit)
}

func (p *path) hit(h Hit) {
	if p.onHit != nil {
		p.onHit(h)
	}
}

func (p *path) faults() (Link, <-chan struct{}) {
	plan, changed := p.set.now()
	return plan.faultsOf(p.direction()), changed
}

// wait waits until the time that due returns for the current faults. It asks again after each new plan.
func (p *path) wait(due func(Link) time.Time) bool {
	for {
		l, changed := p.faults()
		left := time.Until(due(l))
		if left <= 0 {
			return true
		}
		timer := time.NewTimer(left)
		select {
		case <-timer.C:
		case <-changed:
		case <-p.done:
			timer.Stop()
			return false
		}
		timer.Stop()
	}
}

// restored waits until the direction isn't cut, and reports whether it had to.
func (p *path) restored() (waited, ok bool) {
	for {
		l, changed := p.faults()
		if !l.Cut {
			return waited, true
		}
		p.hit(HitCut)
		waited = true
		select {
		case <-changed:
		case <-p.done:
			return waited, false
		}
	}
}

// travel waits until a packet has had its delay. A packet that meets a cut starts again once the link
// is restored; travel returns when it last started.
func (p *path) travel(sent time.Time, luck float64) (started time.Time, ok bool) {
	for {
		arrives := func(l Link) time.Time {
			if l.Cut {
				return sent
			}
			if l.latency(luck) > 0 {
				p.hit(HitDelay)
			}
			return sent.Add(l.latency(luck))
		}
		if !p.wait(arrives) {
			return sent, false
		}
		if waited, ok := p.restored(); !waited || !ok {
			return sent, ok
		}
		sent = time.Now()
	}
}

// transmit waits until a packet of a connection has had its share of the rate, and has survived the losses.
// followed reports that more data waits behind it.
func (p *path) transmit(size int, followed bool) bool {
	var booked lane
	var crossed time.Time
	throttled := func(l Link) time.Time {
		if l.Rate == 0 || size == 0 {
			return time.Time{}
		}
		if now := (lane{p.direction(), l.Rate}); now != booked {
			p.hit(HitRate)
			booked = now
			crossed, _ = p.set.reserve(booked, size, 0)
		}
		return crossed
	}
	lost := func(l Link) time.Duration { return l.retransmission(followed) }
	if !p.wait(throttled) || !p.suffer(lost) {
		return false
	}
	_, ok := p.restored()
	return ok
}

// connect waits for the round trip that opens a connection.
func (p *path) connect() bool {
	for {
		l, changed := p.faults()
		if !l.Cut && !l.Deaf {
			break
		}
		select {
		case <-changed:
		case <-p.done:
			return false
		}
	}
	began := time.Now()
	luck := rand.Float64()
	return p.wait(func(l Link) time.Time { return began.Add(2 * l.latency(luck)) }) && p.handshake()
}

// handshake waits for as long as losses would keep a connection from opening.
func (p *path) handshake() bool {
	return p.suffer(func(l Link) time.Duration { return l.timeouts(reconnectAfter) })
}

// suffer waits for the time that random losses cost. It draws that time anew if the share of losses changes.
func (p *path) suffer(cost func(Link) time.Duration) bool {
	var share float64
	var over time.Time
	return p.wait(func(l Link) time.Time {
		if l.Drop != share {
			share = l.Drop
			late := cost(l)
			over = time.Now().Add(late)
			if late > 0 {
				p.hit(HitLoss)
			}
		}
		return over
	})
}

// gossipQueue is how long a gossip packet may wait for a throttled link. A router drops it if its queue is longer.
const gossipQueue = time.Second

// Packet calls send once a gossip packet for an address has crossed its link, unless it is lost. It doesn't block.
func (s *Set) Packet(addr string, size int, send func()) {
	out := direction{peer: s.locate(addr)}
	plan, _ := s.now()
	l := plan.faultsOf(out)
	if l.Cut || plan.check(out.peer) != nil || rand.Float64() < l.Drop {
		return
	}
	if l == (Link{}) {
		send()
		return
	}
	sent := time.Now()
	crossed := sent
	if l.Rate > 0 {
		var ok bool
		if crossed, ok = s.reserve(lane{out, l.Rate}, size, gossipQueue); !ok {
			return
		}
	}
	luck := rand.Float64()
	overtaken := rand.Float64() < l.Reorder
	arrives := func(l Link) time.Time {
		due := sent
		if l.Rate > 0 && crossed.After(sent) {
			due = crossed
		}
		if overtaken && l.Reorder > 0 {
			due = due.Add(ReorderDelay)
		}
		return due.Add(l.latency(luck))
	}
	p := path{set: s, direction: func() direction { return out }}
	go func() { // ends after the link's delay
		p.wait(arrives)
		if l, _ := p.faults(); !l.Cut {
			send()
		}
	}()
}
