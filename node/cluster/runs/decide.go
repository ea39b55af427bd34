package runs

// This file has the rule of a meeting. meet.go gathers its input, and acts on its verdict.

// selfCheck is what one end of a meeting has found out about itself. It is the meeting's last message.
type selfCheck string

const (
	// unknown means that the peer hasn't sent its self-check.
	unknown selfCheck = ""
	// passed means that the sender's disk has all that the receiver saw of it, and that the receiver knows no rival.
	passed selfCheck = "seated"
	// older means that the sender's disk lacks what the receiver saw of it, or that the sender is barred.
	older selfCheck = "older"
	// copied means that the receiver has named a rival: another process that answers for the sender's node.
	copied selfCheck = "copy"
	// olderCopy means both.
	olderCopy selfCheck = "older copy"
)

func (f selfCheck) isCopy() bool { return f == copied || f == olderCopy }

// origin says why a node takes a peer's process for the member that it knows.
type origin int

const (
	// moved means only that no other process answered for the member. A clone looks the same while its original is down.
	moved origin = iota
	// sameAddress means that the process answered at the address in the node's mark.
	sameAddress
	// counted means that the process is the run in the node's mark.
	counted
)

// meeting is what one end knows about both ends.
type meeting struct {
	// barred is set if this node was barred before the meeting.
	barred bool
	// isOlder is set if this node's disk lacks what the peer has seen of it.
	isOlder bool
	// hasRival is set if the peer has named another process that answers for this node.
	hasRival bool
	// hasLeader is set if this node works with a quorum.
	hasLeader bool

	peer       selfCheck
	peerOrigin origin
	// peerAhead is set if the peer has committed entries that its rival lacks.
	peerAhead bool
}

// verdict is what one end does after a meeting.
type verdict int

const (
	// hangUp closes the connection. The next meeting may show more.
	hangUp verdict = iota
	// accept counts the peer's run, and uses the connection.
	accept
	// refuse closes the connection, and reports the peer, which keeps running.
	refuse
	// dismiss closes the connection, and reports a copy that stops.
	dismiss
	// dismissBoth also keeps the copy's rival from voting, since the rival lacks committed entries.
	dismissBoth
	// bar keeps this node from voting.
	bar
	// stop ends this node as a copy.
	stop
)

// decide is the rule of a meeting: a node judges its peer first, and then believes only a peer that passes.
func decide(m meeting) verdict {
	accused := m.isOlder || m.hasRival
	switch {
	case accused && m.peerPasses():
		return m.believe()
	case m.peer == unknown:
		return hangUp
	case m.peer == passed && m.barred:
		return hangUp
	case m.peer == passed:
		return accept
	case accused || m.barred || !m.peer.isCopy():
		// A copy doesn't stop on the word of a node that doesn't pass. Two clones of a whole cluster end here.
		return refuse
	case m.peerAhead && m.peer != olderCopy && !m.hasLeader:
		// The copy has gone on behind a partition, and the original hasn't. This node and the original must not elect a
		// leader without those entries.
		return dismissBoth
	}
	return dismiss
}

// peerPasses reports whether the peer's word about this node counts.
func (m meeting) peerPasses() bool { return m.peerOrigin == counted || m.peer == passed }

// believe returns the verdict of a node whose accuser passes.
func (m meeting) believe() verdict {
	switch {
	case !m.hasRival:
		return bar // even against a quorum, which may know less
	case m.peerOrigin != moved:
		return stop
	case m.hasLeader:
		// A second process of this node works with a second process of the peer. That is a cloned cluster, which has
		// started while the peer's original is down.
		return refuse
	}
	return bar // unlike a copy, a barred node can return if the peer turns out to be the copy
}
