package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/logging"
	"github.com/exonode/exonode/internal/timing/backoff"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/cluster/handover"
	"github.com/exonode/exonode/node/cluster/rafthost"
	"github.com/exonode/exonode/node/journal"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/transport"
)

// methodSyncs is the call by which a leader asks how long a voter's syncs take.
const methodSyncs = "syncs"

// methodSuccession is the call by which a slow leader tells a voter that it is about to take over.
const methodSuccession = "succession"

const (
	// checkDiskEvery is the interval at which a leader looks at its syncs.
	checkDiskEvery = time.Second
	// probeEvery is the interval at which a busy leader times a sync of its ledger. Commits rarely
	// wait for the ledger's disk, so they say little about it. probeFor limits the wait for that sync.
	probeEvery = 1500 * time.Millisecond
	probeFor   = time.Second
	// askSyncsFor limits the wait for peers. A peer that needs longer is not much faster.
	askSyncsFor = 500 * time.Millisecond
	// maxHandoverPause limits the pause after failed handovers.
	maxHandoverPause = time.Minute
)

// slowDisk hands leadership over if this node's disk is much slower than a quorum's. Every commit waits
// for the leader's disk (docs/decisions/0015-overlap.md).
type slowDisk struct {
	*planner
	ask      memberCall[syncsRequest, syncsAnswer]
	probes   singleflight.Group
	announce memberCall[succession, struct{}]
	// announced is the last handover to this node that a leader has announced, or nil.
	announced atomic.Pointer[succession]
	// trial belongs to the last handover to this node, or is nil. Only watch writes it.
	trial atomic.Pointer[timedTrial]
}

type timedTrial struct {
	handover.Trial
	ends time.Time
}

// runningTrial returns the trial unless it has ended, or else the zero value.
func (d *slowDisk) runningTrial() timedTrial {
	if t := d.trial.Load(); t != nil && time.Now().Before(t.ends) {
		return *t
	}
	return timedTrial{}
}

// succession names a leader that hands over, and its term.
type succession struct {
	From  string         `json:"from"`
	Term  uint64         `json:"term"`
	Trial handover.Trial `json:"trial,omitzero"`
}

type syncsRequest struct {
	// Within selects the syncs of raft's log by their age.
	Within time.Duration `json:"within"`
	// Ledger asks the peer to time a sync of its ledger.
	Ledger bool `json:"ledger,omitempty"`
}

type syncsAnswer struct {
	Syncs   handover.Syncs `json:"syncs"`
	Applied uint64         `json:"applied"`
	Ready   bool           `json:"ready"`
	// Clock is the time on the node's clock, in Unix nanoseconds.
	Clock int64          `json:"clock"`
	Trial handover.Trial `json:"trial,omitzero"`
}

func newSlowDisk(p *planner, t *transport.Transport) *slowDisk {
	d := &slowDisk{planner: p}
	d.ask = serve(t, p.id, methodSyncs, d.answer)
	d.announce = serve(t, p.id, methodSuccession, func(_ context.Context, s succession) (struct{}, error) {
		d.announced.Store(&s)
		return struct{}{}, nil
	})
	return d
}

func (d *slowDisk) answer(ctx context.Context, q syncsRequest) (a syncsAnswer, err error) {
	a.Syncs.Log = d.host.Syncs.Median(time.Now().Add(-q.Within))
	if q.Ledger {
		a.Syncs.Ledger, err = d.probe(ctx)
	}
	a.Applied = d.store.view().Meta().Applied
	a.Ready = d.phase.Load() == Ready
	a.Clock = d.faults.Now().UnixNano()
	a.Trial = d.runningTrial().Trial
	return a, errors.Join(err, d.store.ledger.Err())
}

// probe returns how long a sync of the ledger takes, or probeFor if it takes longer.
func (d *slowDisk) probe(ctx context.Context) (time.Duration, error) {
	done := d.probes.DoChan("", func() (any, error) {
		began := time.Now()
		err := d.store.ledger.Flush()
		return time.Since(began), err
	})
	select {
	case r := <-done:
		return min(max(r.Val.(time.Duration), 1), probeFor), r.Err
	case <-time.After(probeFor):
		return probeFor, nil
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// watch checks the disk during one term as the leader. It ends with ctx.
func (d *slowDisk) watch(ctx context.Context, r *rafthost.Instance) {
	if s := d.announced.Swap(nil); s != nil && s.Term+1 == r.CurrentTerm() {
		d.trial.Store(&timedTrial{s.Trial, time.Now().Add(handover.TrialFor)})
		defer wait.Spawn(ctx, func(ctx context.Context) { d.recordSuccession(ctx, s) })()
	}
	var log logging.Dedup
	var wholeTerm handover.Trial // counts this term's longest run of fast checks
	tick := time.NewTicker(checkDiskEvery)
	defer tick.Stop()
	var suspicion handover.Suspicion
	var own handover.Syncs
	checked := time.Now()
	probed := time.Now()
	applied := uint64(0)
	pauses := backoff.Delays{First: checkDiskEvery, Max: maxHandoverPause}
	for wait.On(ctx, tick.C) {
		c := handover.Check{Now: time.Now(), Applied: applied, Voters: d.members.Voters()}
		if c.Voters < 3 { // the others can't form a quorum
			continue
		}
		applied = d.store.view().Meta().Applied
		c.Own.Log = d.host.Syncs.Median(checked)
		probeDue := c.Own.Log > 0 && c.Now.Sub(probed) >= probeEvery
		ledgerSuspected := suspicion.Checks > 0 && own.Slow().Ledger > 0
		if probeDue || ledgerSuspected {
			c.Own.Ledger, _ = d.probe(ctx) // a failed ledger ends the node
			probed = c.Now
		}
		if slow := c.Own.Slow(); slow != (handover.Syncs{}) {
			// The peers have synced the same entries, but may have finished before this node began.
			c.Peers = d.askPeers(ctx, syncsRequest{Within: time.Since(checked) + 2*c.Own.Log + askSyncsFor, Ledger: slow.Ledger > 0})
		}
		if t := d.runningTrial(); t.Count > 0 {
			c.Trial = t.Observe(c.Own)
			d.trial.Store(&timedTrial{c.Trial, t.ends})
		}
		wholeTerm = wholeTerm.Observe(c.Own)
		c.Best = wholeTerm.Best
		checked = c.Now
		own = c.Own
		var to *handover.Peer
		suspicion, to = handover.Decide(suspicion, c)
		if to == nil {
			if suspicion.Checks > 0 && c.Futile() {
				log.Log(d.log, "", slog.LevelWarn, "this node's disk is much slower than a quorum's, but the last handover didn't help",
					slog.String("hint", "reduce the load, or give each node a disk of its own"))
			}
			continue
		}
		if !d.permitted(to.ID) {
			d.log.Warn("this node's disk is much slower than a quorum's, but the policy prevents a handover", "hint", "run `exonode cluster transfer`")
			return
		}
		err := d.handOver(ctx, r, c, to)
		if err == nil || ctx.Err() != nil || !r.Leads() {
			return
		}
		// Each attempt interrupts commits.
		d.log.Warn("failed to transfer leadership; will retry", "error", err)
		wait.For(ctx, pauses.Next())
	}
}

// askPeers returns the other voters that answer in time.
func (d *slowDisk) askPeers(ctx context.Context, q syncsRequest) []handover.Peer {
	ctx, cancel := context.WithTimeout(ctx, askSyncsFor)
	defer cancel()
	voters, _ := d.members.OtherVoters()
	peers := make([]handover.Peer, len(voters))
	var wg sync.WaitGroup
	for i, id := range voters {
		wg.Go(func() {
			asked := time.Now()
			if a, err := d.ask(ctx, id, q); err == nil {
				d.clocks.Heard(id, time.Unix(0, a.Clock), asked)
				peers[i] = handover.Peer{ID: id, Syncs: a.Syncs, Applied: a.Applied, Fit: a.Ready && !d.members.RemovalRecorded(id), Trial: a.Trial}
			}
		})
	}
	wg.Wait()
	punctual := d.clocks.Better() // a successor with a wrong clock would hand over again
	for i := range peers {
		peers[i].Fit = peers[i].Fit && slices.Contains(punctual, peers[i].ID)
	}
	return slices.DeleteFunc(peers, func(p handover.Peer) bool { return p.ID == "" })
}

// permitted reports whether the policy permits a transfer of leadership without approval.
func (d *slowDisk) permitted(to string) bool {
	payload, _ := json.Marshal(catalog.ClusterTransfer{FromNode: d.id, ToNode: to}) // strings always encode
	p := (&journal.Note{Kind: catalog.KindClusterTransfer, Payload: payload}).Proposal(d.id)
	v := d.store.view().Evaluate(&p, d.clocks.Time().UnixNano())
	return v == nil || v.Decision != chain.Deny && v.Decision != chain.Escalate
}

// handOver transfers leadership. The successor records that: a commit on this node may take many seconds.
func (d *slowDisk) handOver(ctx context.Context, r *rafthost.Instance, c handover.Check, to *handover.Peer) error {
	successor, member := d.members.Server(to.ID)
	if !member {
		return errors.New("the successor has left the cluster")
	}
	d.log.Warn("this node's disk is much slower than a quorum's; transferring leadership", "member", d.net.nameOf(to.ID),
		"log_sync", c.Own.Log, "ledger_sync", c.Own.Ledger, "their_log_sync", to.Syncs.Log, "their_ledger_sync", to.Syncs.Ledger)
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	trial := handover.Trial{From: d.id, Before: c.Own, Count: c.LatestTrial().Count + 1}
	s := succession{From: d.id, Term: r.CurrentTerm(), Trial: trial}
	if _, err := d.announce(ctx, to.ID, s); err != nil {
		return err
	}
	return r.Transfer(successor)
}

// recordSuccession records the handover by which this node leads.
func (d *slowDisk) recordSuccession(ctx context.Context, s *succession) {
	act := nodeapi.Act{ID: d.journal.ID(fmt.Sprintf("transfer/%d", s.Term+1)), Payload: catalog.ClusterTransfer{FromNode: s.From, ToNode: d.id}}
	if err := d.journal.Commit(ctx, d.pipeline, d.store.view().Gates(), act); err != nil && ctx.Err() == nil {
		d.log.Warn("failed to record a transfer of leadership", "error", err)
	}
}
