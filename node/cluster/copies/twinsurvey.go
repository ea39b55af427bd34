package copies

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/cluster/runs"
	"github.com/exonode/exonode/transport"
)

// This file gathers what a sole voter needs for the rule runs.Twins.GivesWay, and acts on it. twins.go says when.

// hostSurvey is one round of challenges.
type hostSurvey struct {
	*Detector
	// trans has a temporary key, since a transport refuses a peer with its own.
	trans    *transport.Transport
	patience time.Duration
	// woken is set if the process has been paused. shown is the mark of this node that the hosts get.
	woken bool
	shown runs.Mark
}

// askHosts challenges all known addresses. It returns false if this node has lost its seat.
func (d *Detector) askHosts(ctx context.Context, patience time.Duration, woken bool) (seated bool) {
	addrs := d.hostsToAsk(ctx, patience, woken)
	if len(addrs) == 0 || d.cfg.WithoutTwins {
		return true
	}
	trans, err := d.cfg.Node.StrangerTransport()
	if err != nil {
		d.cfg.Log.Warn("failed to look for copies of this node", "error", err)
		return true
	}
	defer trans.Close()
	s := &hostSurvey{Detector: d, trans: trans, patience: patience, woken: woken, shown: d.book.Previous()}
	if woken {
		s.shown = d.book.Self()
		s.shown.Index = d.cfg.Gate.lastPassed()
	}
	answers := s.askAll(ctx, addrs)
	for i, answer := range answers {
		isTwin := answer.Server == d.cfg.Server && answer.Self.ID != d.book.Self().ID
		if !isTwin || d.hasVoters() {
			continue
		}
		if seated := s.meetTwin(ctx, addrs[i], answer); !seated {
			return false
		}
	}
	for i, answer := range answers {
		accuses := d.formed() && !d.book.Covers(answer.Seen)
		if !accuses {
			continue
		}
		if seated := s.hearAccuser(ctx, addrs[i], answer); !seated {
			return false
		}
	}
	return true
}

// hostsToAsk returns the addresses at which a twin or an accuser may be, sorted.
func (d *Detector) hostsToAsk(ctx context.Context, patience time.Duration, woken bool) []string {
	d.twins.mu.Lock()
	addrs := slices.Concat(d.twins.addrs, d.cfg.Node.Candidates())
	d.twins.mu.Unlock()
	if woken { // a name may lead elsewhere by now, and announcements were missed
		lookup, cancel := context.WithTimeout(ctx, patience)
		found := d.cfg.Node.Lookup(lookup)
		cancel()
		addrs = append(addrs, found...)
	}
	slices.Sort(addrs)
	return slices.Compact(addrs)
}

func (d *Detector) formed() bool { return len(d.view().Configuration().Servers) > 0 }

// askAll challenges all addresses at once, and returns the answers in the same order.
func (s *hostSurvey) askAll(ctx context.Context, addrs []string) []challengeAnswer {
	answers := make([]challengeAnswer, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() { answers[i] = s.ask(ctx, addr, challenge{Seen: s.shown}) })
	}
	wg.Wait()
	return answers
}

// ask returns a host's answer, or the zero value.
func (s *hostSurvey) ask(ctx context.Context, addr string, c challenge) challengeAnswer {
	ctx, cancel := context.WithTimeout(ctx, s.patience)
	defer cancel()
	c.Server = s.cfg.Server
	answer, _ := challengeAt(ctx, s.trans, "", addr, c) // the next round asks again
	return answer
}

// meetTwin applies the rule for twins, and tells the twin. It returns false if this node has lost its seat.
func (s *hostSurvey) meetTwin(ctx context.Context, addr string, twin challengeAnswer) (seated bool) {
	facts := runs.Twins{
		Started:        s.cfg.Raft.Started(),
		Woken:          s.woken,
		CopiedFromTwin: s.book.Follows(twin.Self),
		TwinStarted:    twin.Started,
		TwinCovers:     twin.Covers,
		TwinHasVoters:  twin.VotersAt > s.view().Configuration().RaftIndex,
	}
	givesWay := func(tookEvents bool) bool {
		facts.TookEvents = tookEvents
		return facts.GivesWay()
	}
	locked := false
	if s.formed() {
		locked = s.lockGateIf(ctx, givesWay)
	}
	if !locked {
		s.foundTwin(addr, false)
		s.ask(ctx, addr, challenge{Twin: s.book.Self()})
		return true
	}
	end := s.stopAsCopy(addr)
	s.ask(ctx, addr, challenge{Twin: s.book.Self(), Stops: true})
	end()
	return false
}

// hearAccuser judges a host that has seen more of this node than its disk has. It returns false if this node has lost
// its seat. A host that lacks this node's entries has joined a clone.
func (s *hostSurvey) hearAccuser(ctx context.Context, addr string, host challengeAnswer) (seated bool) {
	believed := !s.lacksOurChain(ctx, addr)
	locked := s.lockGateIf(ctx, func(tookEvents bool) bool { return believed && !tookEvents })
	if !locked {
		s.reportRefusal(api.Refusal{NodeID: fsm.NodeID(string(host.Server)), Address: addr, Cloned: true})
		return true
	}
	end := s.accused(runs.Accusation{Server: host.Server})
	end()
	return false
}

// lacksOurChain reports whether a host has shown that it lacks an entry which this node had when the process began.
func (s *hostSurvey) lacksOurChain(ctx context.Context, addr string) bool {
	theirs, err := treeAt(ctx, s.trans, "", addr, s.twins.began.Size)
	return err == nil && theirs != s.twins.began
}

// lockGateIf ends all commits if a rule says so, and reports whether it does. The rule gets whether this process has
// applied a caller's entry. No command runs meanwhile, so the answer still holds afterwards.
func (s *hostSurvey) lockGateIf(ctx context.Context, rule func(tookEvents bool) bool) bool {
	if !rule(s.tookEvents(ctx)) {
		return false
	}
	gate := s.cfg.Gate
	if s.woken { // the gate is closed already
		gate.lock()
		return true
	}
	wasOpen := gate.close()
	if !wasOpen {
		return false // the process has been paused since it asked
	}
	if !s.awaitPassed(ctx) || !rule(s.tookEvents(ctx)) {
		gate.open()
		return false
	}
	gate.lock()
	return true
}

// awaitPassed reports whether the commands that have passed the closed gate are applied in time.
func (s *hostSurvey) awaitPassed(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	for s.view().Meta().Applied < s.cfg.Gate.lastPassed() {
		if !wait.For(ctx, 10*time.Millisecond) {
			return false
		}
	}
	return true
}

// tookEvents reports whether this process has applied an entry that no node wrote for itself. It also reports true
// if it can't read an entry.
func (d *Detector) tookEvents(ctx context.Context) bool {
	for rec, err := range d.read(ctx).Scan(chain.Filter{}, d.twins.began.Size, d.view().Head().Size, true) {
		if err != nil {
			return true
		}
		h, err := chain.DecodeHeader(rec.Header)
		if err != nil {
			return true
		}
		if h.Principal != gates.ClusterPrincipal && !strings.HasPrefix(h.Principal, fsm.NodePrincipal("")) {
			return true
		}
	}
	return false
}
