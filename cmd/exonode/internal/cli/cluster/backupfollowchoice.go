package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/fsm"
)

// This file chooses the node from which a following backup reads. Its addresses may reach more than one cluster.

const (
	// epochPatience is how long a backup waits for the other nodes, once a usable one of the expected epoch has answered.
	epochPatience = 500 * time.Millisecond
	// electionPatience is how long it stays with a cluster that has no leader, although a restored copy has one.
	electionPatience = time.Minute
	// outagePatience is how long it waits for its cluster, if the only other one is known to be a copy, or an old site.
	outagePatience = time.Hour
)

// candidate is a node's answer.
type candidate struct {
	client.Status
	// url is its address as --addr has it, with any scheme.
	url      string
	received time.Time
}

// clock returns the time by a quorum of the node's cluster. The oldest releases show none, so own stands in.
func (c candidate) clock(own func() time.Time) func() time.Time {
	shown := c.Time
	if shown.IsZero() && c.Storage != nil {
		shown = c.Storage.At
	}
	if shown.IsZero() {
		return own
	}
	if c.ClockAhead != nil {
		shown = shown.Add(-*c.ClockAhead)
	}
	return func() time.Time { return shown.Add(time.Since(c.received)) }
}

// works reports whether the node's cluster takes events.
func (c candidate) works() bool { return c.Leader != "" && !c.Rehearsal && c.Head.Size > 0 }

// origin returns a number that a recovery keeps. A restore changes it, and so does a start with empty disks.
func origin(epoch uint64) uint64 { return epoch / fsm.EpochsPerLedger }

// usableSource reports whether a node is ready, knows a leader, and isn't the one to avoid.
func usableSource(s client.Status, avoid string) bool {
	return s.Ready && s.Leader != "" && !s.Rehearsal && s.Address != avoid
}

// betterSource reports whether a backup should prefer a node to the best one so far.
func betterSource(s, best client.Status, avoid string) bool {
	switch {
	case best.Address == "":
		return true
	case s.Rehearsal != best.Rehearsal:
		return best.Rehearsal
	case s.Head.Epoch != best.Head.Epoch:
		return s.Head.Epoch > best.Head.Epoch
	case usableSource(best, avoid):
		return false
	}
	return usableSource(s, avoid) || s.Head.Size >= best.Head.Size
}

// preference is what a backup knows before it asks the nodes.
type preference struct {
	// held has the epochs of the location's series, oldest first. last is the epoch that the backup has followed, or nil.
	held []uint64
	last *uint64
	// patient is set while that cluster may just be holding an election.
	patient bool
	// avoid is the address of a node that may have caused a failure.
	avoid string
}

// chooseOrigin returns the origin to follow, or false if any will do.
func (p preference) chooseOrigin(nodes []candidate) (uint64, bool) {
	waits := p.last != nil && (p.patient || !slices.ContainsFunc(nodes, candidate.works))
	for _, epoch := range p.held {
		awaited := waits && origin(epoch) == origin(*p.last)
		for _, c := range nodes {
			answers := origin(c.Head.Epoch) == origin(epoch) && c.Head.Size > 0 && !c.Rehearsal
			if answers && (c.works() || awaited) {
				return origin(epoch), true
			}
		}
	}
	var working []uint64
	for _, c := range nodes {
		if c.works() {
			working = append(working, origin(c.Head.Epoch))
		}
	}
	if len(working) == 0 {
		return 0, false
	}
	return slices.Min(working), true // a copy is younger than its original
}

// chooseNode takes the nodes of one origin, and of its highest epoch that has a series and still works. Of those with the highest
// epoch, it returns the first usable one, or else the one with the most entries. rivals has the nodes of other clusters that work too.
func (p preference) chooseNode(nodes []candidate) (best candidate, rivals []candidate) {
	nodes = withoutJoiners(nodes)
	eligible := slices.Clone(nodes)
	if chosen, restricted := p.chooseOrigin(nodes); restricted {
		eligible = slices.DeleteFunc(eligible, func(c candidate) bool { return origin(c.Head.Epoch) != chosen })
	}
	var followed []uint64
	for _, c := range eligible {
		if c.works() && slices.Contains(p.held, c.Head.Epoch) {
			followed = append(followed, c.Head.Epoch)
		}
	}
	for _, c := range eligible {
		stays := len(followed) == 0 || c.Head.Epoch == slices.Max(followed)
		if stays && betterSource(c.Status, best.Status, p.avoid) {
			best = c
		}
	}
	for _, c := range nodes {
		if c.works() && c.Head.Epoch != best.Head.Epoch {
			rivals = append(rivals, c)
		}
	}
	slices.SortFunc(rivals, func(a, b candidate) int { return cmp.Compare(a.url, b.url) }) // the same report in each round
	return best, rivals
}

// isDetour reports whether an epoch is an old site's, or that of a cluster that has worked beside the followed one, and has no series.
func isDetour(epoch, followed uint64, held, rivals []uint64) bool {
	oldSite := origin(epoch) == origin(followed) && epoch < followed
	return oldSite || slices.Contains(rivals, epoch) && !slices.Contains(held, epoch) && epoch != followed
}

// withoutJoiners leaves out the nodes that have yet to fetch their own cluster's epoch.
func withoutJoiners(nodes []candidate) []candidate {
	return slices.DeleteFunc(slices.Clone(nodes), func(c candidate) bool {
		ahead := func(peer candidate) bool {
			return peer.Leader == c.Leader && peer.Head.Epoch > c.Head.Epoch && !peer.Rehearsal
		}
		return c.Leader != "" && !c.Ready && slices.ContainsFunc(nodes, ahead)
	})
}

// bestNode asks all of a client's nodes, and chooses one.
func (n *followedNodes) bestNode(ctx context.Context, c *client.Client, held []uint64) (best candidate, rival string, _ error) {
	p := n.preference(held)
	nodes, err := askCandidates(ctx, c, n.app.Addrs, func(s client.Status) bool {
		return usableSource(s, p.avoid) && (p.last == nil || s.Head.Epoch == *p.last)
	})
	if len(nodes) == 0 {
		return best, "", err
	}
	best, rivals := p.chooseNode(nodes)
	n.mu.Lock()
	defer n.mu.Unlock()
	waits := n.chosen != nil && time.Since(n.led) < n.every+outagePatience
	if waits && isDetour(best.Head.Epoch, *n.chosen, held, n.rivals) {
		return best, "", &api.Error{
			Code: api.NotReady, Message: fmt.Sprintf("the cluster in epoch %d has no leader that answers, and %s reaches another one", *n.chosen, best.url),
			Hint: "start the first; if the other has replaced it, restart this command",
		}
	}
	n.chosen = &best.Head.Epoch
	if best.works() {
		n.led = time.Now()
	}
	for _, r := range rivals {
		if !slices.Contains(n.rivals, r.Head.Epoch) {
			n.rivals = append(n.rivals, r.Head.Epoch)
		}
	}
	if len(rivals) == 0 {
		return best, "", nil
	}
	const text = "the writer backs up epoch %d, but its address %s reaches a cluster in epoch %d"
	return best, fmt.Sprintf(text, best.Head.Epoch, rivals[0].url, rivals[0].Head.Epoch), nil
}

func (n *followedNodes) preference(held []uint64) preference {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.led = cmp.Or(n.led, time.Now())
	p := preference{held: held, last: n.chosen, avoid: n.failed, patient: time.Since(n.led) < n.every+electionPatience}
	n.failed = ""
	if p.last == nil && len(held) > 0 {
		p.last = &held[len(held)-1]
	}
	return p
}

// askCandidates returns the answers in their order, and one of the failures. Once an answer suffices, it waits only briefly.
func askCandidates(ctx context.Context, c *client.Client, addresses []string, suffices func(client.Status) bool) (nodes []candidate, failure error) {
	ctx, cancel := context.WithTimeout(ctx, followPatience)
	defer cancel()
	answers := make(chan answer, len(addresses))
	for _, address := range addresses {
		go func() {
			r, err := c.On(address)
			if err != nil {
				answers <- answer{err: err}
				return
			}
			s, err := r.Status(ctx)
			answers <- answer{Status: s, url: address, err: err}
		}()
	}
	var deadline *time.Timer
	for range addresses {
		a := <-answers
		if a.err != nil {
			failure = a.err
			continue
		}
		nodes = append(nodes, candidate{a.Status, a.url, time.Now()})
		if deadline == nil && suffices(a.Status) {
			deadline = time.AfterFunc(epochPatience, cancel)
		}
	}
	return nodes, failure
}
