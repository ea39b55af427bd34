package runs

import (
	"context"
	"encoding/json"
	"maps"
	"net"
	"net/netip"
	"time"

	"github.com/exonode/exonode/internal/wait"
	"github.com/exonode/exonode/transport"
)

// A meeting has up to three rounds, in each of which both ends send one message:
//
//	card     the sender's run, and its mark of the receiver. If both marks name the right runs, that is all.
//	rival    the address of another process that has just answered for the receiver's node, or ""
//	outcome  whether the sender may keep its seat
//
// A node judges its own disk, after the peer has read its mark. So a slow message can't make it look older.
// A copy sends its outcome after the rival has answered. So both did run at the same time.

// Card is the first message of a meeting. Later, members exchange it to keep their marks up to date.
type Card struct {
	Self Mark `json:"self"`
	Seen Mark `json:"seen"`
}

type outcome string

const (
	seated outcome = "seated"
	older  outcome = "older"
	copied outcome = "copy"
)

// Answer is a process's answer to a challenge.
type Answer struct {
	Self Mark `json:"self"`
	// Covers is set if its disk has what the challenger has seen of its node. Has is an index up to which it has Raft's log.
	Covers bool   `json:"covers"`
	Has    uint64 `json:"has"`
}

// challenge has its result once done is closed.
type challenge struct {
	began time.Time
	done  chan struct{}
	rival Answer
	addr  string
}

// Copy is a process that has stopped, because its node's seat was taken.
type Copy struct {
	NodeID string
	// Seat is the address of the process that has the seat, and Addr that of the copy.
	Seat, Addr string
}

const (
	// challengeFor is how long a new run waits if nothing answers at its node's previous address. If a machine and its
	// clone start at the same time, the one at the known address thus gets the seat.
	challengeFor   = 1500 * time.Millisecond
	challengeEvery = 100 * time.Millisecond
)

// Meet implements transport.Runs.
func (b *Book) Meet(peer transport.Peer, dialed bool, swap func([]byte) ([]byte, error)) (string, error) {
	if err := b.Begin(); err != nil {
		return "", err
	}
	seen := b.Mark(peer.ServerID)
	theirs, err := exchange(swap, Card{b.Self(), seen})
	if err != nil {
		return "", err
	}
	run, known := theirs.Self, theirs.Self.ID == seen.ID
	mine, end := seated, func() {}
	defer func() { end() }()
	if !b.Covers(theirs.Seen) {
		b.bar()
		mine, end = older, func() { b.unseat(peer.NodeID, "")() }
	}
	if !known || theirs.Seen.ID != b.id {
		var rival Answer
		rivalAddr := ""
		if !known {
			rival, rivalAddr = b.challengeOnce(peer.NodeID, seen, run.ID)
		}
		if told, err := exchange(swap, rivalAddr); err != nil {
			return "", err
		} else if told != "" {
			mine, end = copied, b.unseat(peer.NodeID, told)
		} else if b.barred.Load() {
			mine = older
		}
		result, err := exchange(swap, mine)
		if err != nil {
			return "", err
		}
		if mine == copied && !dialed {
			_, _ = swap(nil) // returns once the peer has read the outcome, and closed the connection
		}
		if result == copied {
			b.noteCopy(peer, seen, run, rival)
		}
		if result != seated {
			return "", errNoSeat
		}
	}
	if b.barred.Load() {
		return "", errNoSeat
	}
	if dialed {
		run.Addr = peer.Addr
	} else if known {
		run.Addr = b.Mark(peer.ServerID).Addr // this node may have dialled it there
	}
	return run.ID, b.count(peer.ServerID, seen, run)
}

func exchange[T any](swap func([]byte) ([]byte, error), mine T) (theirs T, err error) {
	data, err := json.Marshal(mine)
	if err == nil {
		data, err = swap(data)
	}
	if err == nil {
		err = json.Unmarshal(data, &theirs)
	}
	return theirs, err
}

// challengeOnce lets all meetings with a new run share one challenge. Otherwise, one might count the run while
// another tells it to stop, and neither process would keep the seat.
func (b *Book) challengeOnce(nodeID string, seen Mark, run string) (rival Answer, addr string) {
	key := [2]string{seen.ID, run}
	b.mu.Lock()
	maps.DeleteFunc(b.challenges, func(_ [2]string, c *challenge) bool { return time.Since(c.began) > 2*challengeFor })
	c, begun := b.challenges[key]
	if !begun {
		c = &challenge{began: time.Now(), done: make(chan struct{})}
		b.challenges[key] = c
	}
	b.mu.Unlock()
	if !begun {
		c.rival, c.addr = b.challenge(nodeID, seen, run)
		close(c.done)
	}
	<-c.done
	return c.rival, c.addr
}

// challenge looks for another process than the new run at a mark's address. addr is "" if there is none.
func (b *Book) challenge(nodeID string, seen Mark, run string) (rival Answer, addr string) {
	ctx, cancel := context.WithTimeout(context.Background(), challengeFor)
	defer cancel()
	for seen.Addr != "" {
		rival, err := b.cfg.Ask(ctx, nodeID, seen.Addr, seen)
		if err == nil && rival.Covers && rival.Self.ID != run {
			return rival, seen.Addr
		}
		if err == nil || !wait.For(ctx, challengeEvery) {
			break
		}
	}
	return Answer{}, ""
}

// Answer answers a challenge.
func (b *Book) Answer(seen Mark) Answer {
	self := b.Self()
	return Answer{Self: self, Covers: b.Covers(seen) && !b.barred.Load(), Has: max(self.Index, b.cfg.LogEnd)}
}

// noteCopy reports a peer that has accepted that it is a copy.
func (b *Book) noteCopy(peer transport.Peer, seen, run Mark, rival Answer) {
	// Behind a partition, the copy may have acknowledged entries that its rival lacks. Then neither may vote.
	if run.Index > rival.Has {
		_ = b.count(peer.ServerID, b.Mark(peer.ServerID), run) // if it fails, the peers that counted the copy still know
	}
	// A copy behind NAT announces an inner address. Or its --advertise was copied too.
	announced, notIP := netip.ParseAddrPort(run.Addr)
	if source, err := netip.ParseAddrPort(peer.Addr); err == nil && notIP == nil && !source.Addr().IsLoopback() {
		run.Addr = netip.AddrPortFrom(source.Addr(), announced.Port()).String()
	} else if run.Addr == rival.Self.Addr {
		run.Addr, _, _ = net.SplitHostPort(peer.Addr)
	}
	b.cfg.Found(Copy{NodeID: peer.NodeID, Seat: seen.Addr, Addr: run.Addr})
}

// Hear takes a card that a member has sent over an open connection.
func (b *Book) Hear(peer transport.Peer, theirs Card) {
	if seen := b.Mark(peer.ServerID); seen.ID == theirs.Self.ID {
		theirs.Self.Addr = seen.Addr
		_ = b.count(peer.ServerID, Mark{}, theirs.Self) // it fails if another run has just got the seat
	}
	if theirs.Seen.ID == b.id && !b.Covers(theirs.Seen) {
		b.unseat(peer.NodeID, "")()
	}
}

// bar keeps this run from voting.
func (b *Book) bar() {
	b.barred.Store(true)
	b.cfg.Recheck()
}

// unseat bars this run for good. The returned function ends it, unless another call's function does.
func (b *Book) unseat(peerID, rival string) (end func()) {
	b.bar()
	once, end := &b.endsOlder, func() {}
	if rival != "" {
		once = &b.endsCopied
	}
	once.Do(func() { end = b.cfg.Unseat(peerID, rival) })
	return end
}
