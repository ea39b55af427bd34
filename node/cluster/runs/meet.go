package runs

import (
	"encoding/json"
	"net"
	"net/netip"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/transport"
)

// A meeting has up to three rounds, in each of which both ends send one message:
//
//	card        the sender's run, and its mark of the receiver. If both marks name the right runs, that is all.
//	rival       the address of another process that has just answered for the receiver's node, or ""
//	self-check  what the first two rounds have shown about the sender
//
// A node judges its own disk, after the peer has read its mark. So a slow message can't make it look older.
// A copy sends its self-check after the rival has answered. So both did run at the same time.

// Card is the first message of a meeting. Later, members exchange it to keep their marks up to date.
type Card struct {
	Self Mark `json:"self"`
	Seen Mark `json:"seen"`
	// API is the address at which clients reach the sender.
	API string `json:"api,omitempty"`
}

// Card returns this run's card for a member.
func (b *Book) Card(to raft.ServerID) Card {
	return Card{Self: b.Self(), Seen: b.Mark(to), API: b.cfg.API()}
}

// Report describes a peer's process that this node doesn't count.
type Report struct {
	NodeID string
	// Addr is the address of that process.
	Addr string
	// Seat is the address of another process that answers for the same node, or "".
	Seat string
	// Cloned is set if either end has a rival. Otherwise, the process only lacks what its peers have seen of it.
	Cloned bool
	// Stops is set if the process has accepted that it is a copy.
	Stops bool
}

// meetingState is what a node has gathered in one meeting.
type meetingState struct {
	meeting
	with transport.Peer
	// mark is this node's mark of the peer before the meeting, and run is the peer's process.
	mark, run Mark
	// card is the peer's card.
	card Card
	// ownRival is the address that the peer has named, or "".
	ownRival string
	// peerRival is the process that has answered this node's challenge. Its addr is "" if there is none.
	peerRival rival
	// sentSelfCheck is set if the meeting has had its last round.
	sentSelfCheck bool
}

// Meet implements transport.Runs.
func (b *Book) Meet(peer transport.Peer, dialed bool, swap func([]byte) ([]byte, error)) (string, error) {
	if err := b.Begin(); err != nil {
		return "", err
	}
	m, err := b.gather(peer, swap) // even a meeting that breaks off can bar this node
	v := decide(m.meeting)
	switch v {
	case accept:
		return m.run.ID, b.accept(m, dialed)
	case bar, stop:
		end := b.giveWay(m.accusation(), v == stop)
		if !dialed && err == nil && m.sentSelfCheck {
			_, _ = swap(nil) // returns once the peer has read the self-check, and closed the connection
		}
		end()
	case dismissBoth:
		// The copy's mark makes its rival older. If count fails, the peers that counted the copy still know.
		_ = b.count(peer.ServerID, b.Mark(peer.ServerID), m.run)
		// The copy stops now, and can't renew a mark that a crash loses. If this fails, Keep tries again.
		err = b.save(true)
		b.cfg.Report(m.report(true))
	case dismiss, refuse:
		b.cfg.Report(m.report(v == dismiss))
	}
	if err != nil {
		return "", err
	}
	return "", transport.ErrOtherProcess
}

// gather exchanges a meeting's messages. After an error, the state has what was known by then.
func (b *Book) gather(peer transport.Peer, swap func([]byte) ([]byte, error)) (*meetingState, error) {
	own := b.Card(peer.ServerID)
	m := &meetingState{with: peer, mark: own.Seen}
	card, err := exchange(swap, own)
	if err != nil {
		return m, err
	}
	m.card = card
	m.run = card.Self
	m.isOlder = !b.Covers(card.Seen)
	m.barred = b.barred.Load()
	if m.run.ID == m.mark.ID {
		m.peerOrigin = counted
	}
	if decide(m.meeting) == bar {
		b.stopVoting() // the next round may take as long as a challenge
	}
	if m.peerOrigin == counted && card.Seen.ID == b.id {
		m.peer = passed
		return m, nil
	}

	if m.peerOrigin != counted {
		m.peerRival, m.peerOrigin = b.challengeOnce(peer.NodeID, m.mark, m.run.ID)
		m.peerAhead = m.run.Index > m.peerRival.Has
	}
	m.ownRival, err = exchange(swap, m.peerRival.addr)
	if err != nil {
		return m, err
	}
	m.hasRival = m.ownRival != ""
	m.barred = b.barred.Load()

	theirs, err := exchange(swap, m.selfCheck())
	if err != nil {
		return m, err
	}
	m.peer = theirs
	m.sentSelfCheck = true
	m.hasLeader = b.cfg.HasLeader()
	return m, nil
}

// exchange holds one round of a meeting: it sends this end's message as JSON, and returns the other end's.
func exchange[T any](swap func([]byte) ([]byte, error), mine T) (theirs T, err error) {
	data, err := json.Marshal(mine)
	if err != nil {
		return theirs, err
	}
	data, err = swap(data)
	if err != nil {
		return theirs, err
	}
	err = json.Unmarshal(data, &theirs)
	return theirs, err
}

// selfCheck returns this node's own self-check.
func (m *meetingState) selfCheck() selfCheck {
	switch {
	case m.hasRival && m.isOlder:
		return olderCopy
	case m.hasRival:
		return copied
	case m.isOlder || m.barred:
		return older
	}
	return passed
}

// accept counts the peer's run.
func (b *Book) accept(m *meetingState, dialed bool) error {
	run := m.run
	if dialed {
		run.Addr = m.with.Addr
	} else if m.peerOrigin == counted {
		run.Addr = b.Mark(m.with.ServerID).Addr // this node may have dialled it there
	}
	if err := b.count(m.with.ServerID, m.mark, run); err != nil {
		return err
	}
	b.cfg.Counted(m.with, m.card)
	return nil
}

func (m *meetingState) accusation() Accusation {
	return Accusation{
		Server: m.with.ServerID,
		Run:    m.run,
		Mark:   m.mark,
		Moved:  m.peerOrigin == moved,
		Rival:  m.ownRival,
	}
}

func (m *meetingState) report(stops bool) Report {
	seat := m.peerRival.addr
	return Report{
		NodeID: m.with.NodeID,
		Addr:   m.peerAddr(),
		Seat:   seat,
		Cloned: seat != "" || m.hasRival,
		Stops:  stops,
	}
}

// peerAddr returns the address by which an operator can find the peer. The announced address may be wrong: a copy
// behind NAT announces an inner address, and a copy's --advertise may name its original.
func (m *meetingState) peerAddr() string {
	announced, announcedErr := netip.ParseAddrPort(m.run.Addr)
	source, sourceErr := netip.ParseAddrPort(m.with.Addr)
	bothAreIPs := announcedErr == nil && sourceErr == nil
	if bothAreIPs && !source.Addr().IsLoopback() {
		return netip.AddrPortFrom(source.Addr(), announced.Port()).String()
	}
	if m.run.Addr == m.peerRival.Self.Addr {
		host, _, _ := net.SplitHostPort(m.with.Addr)
		return host
	}
	return m.run.Addr
}

// Hear takes a card that a member has sent over an open connection.
func (b *Book) Hear(peer transport.Peer, theirs Card) {
	mark := b.Mark(peer.ServerID)
	if mark.ID != theirs.Self.ID {
		return // another run has just got the seat
	}
	b.cfg.Counted(peer, theirs)
	run := theirs.Self
	run.Addr = mark.Addr
	_ = b.count(peer.ServerID, Mark{}, run) // it fails only if another run has just got the seat
	if theirs.Seen.ID == b.id && !b.Covers(theirs.Seen) {
		end := b.giveWay(Accusation{Server: peer.ServerID, Run: run, Mark: mark}, false)
		end()
	}
}

// stopVoting closes all connections to members, and refuses new ones.
func (b *Book) stopVoting() {
	b.barred.Store(true)
	b.cfg.Recheck()
}

// giveWay keeps this run from voting, and stores why. The returned function ends the run, if it must end.
func (b *Book) giveWay(a Accusation, isCopy bool) (end func()) {
	b.stopVoting()
	if isCopy {
		return b.cfg.Stop(a.Rival)
	}
	return b.cfg.Bar(a)
}
