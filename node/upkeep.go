package node

import (
	"context"
	"crypto/x509"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/cluster/members"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/node/reads"
	"github.com/exonode/exonode/node/upkeep/runout"
	"github.com/exonode/exonode/node/upkeep/undelivered"
)

// upkeep gathers what runs out, and counts undelivered events. It implements nodeapi.Upkeeper.
type upkeep struct {
	*process
	store       *storage
	members     *members.Set
	net         *network
	pipeline    *pipeline.Pipeline
	tokens      *tokens
	reader      *reader
	checkpoints *checkpoints.Service

	undelivered *undelivered.Tracker
	metrics     *upkeepMetrics
	askNode     memberCall[struct{}, runout.Node]
	// keeping has the sweeper's problems while this node leads.
	keeping atomic.Pointer[[]nodeapi.KeepingProblem]

	mu sync.Mutex // guards the fields below
	// reported has what the other members have said of themselves, by node ID. They were asked at askedAt.
	reported map[string]runout.Node
	askedAt  time.Time
	// roster is the last result of Roster, since a list of requests needs it for each.
	roster   runout.Roster
	rosterOf rosterKey
}

type rosterKey struct {
	revision uint64
	second   int64
}

// init connects u with its file and the peers.
func (u *upkeep) init() *upkeep {
	counts := sharing(u.net, "undelivered", datadir.UndeliveredFile, func(r undelivered.Record) undelivered.Record { return u.undelivered.Exchange(r) })
	u.undelivered = undelivered.Open(counts, u.id, u.store.clock.Now)
	u.askNode = serve(u.net.trans, u.id, "upkeep", func(context.Context, struct{}) (runout.Node, error) { return u.ownNode(), nil })
	u.metrics = newUpkeepMetrics(u)
	return u
}

// sync fetches what the members that respond quickly know.
func (u *upkeep) sync(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { u.undelivered.Sync(ctx) })
	wg.Go(func() { u.askNodes(ctx, 0) })
	wg.Wait()
}

// lists returns both lists as this node knows them, or nil if it has no chain yet.
func (u *upkeep) lists(ctx context.Context) *nodeapi.Upkeep {
	view := u.store.view()
	if view.Genesis() == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reads.Optional)
	defer cancel()
	in := u.input(ctx, view.Gates())
	in.Nodes = u.nodes()
	return &nodeapi.Upkeep{RunningOut: runout.List(in), Undelivered: u.undelivered.Reports()}
}

// input returns what the node knows of the people of a state. ctx limits the wait for old entries.
func (u *upkeep) input(ctx context.Context, state gates.State) runout.Input {
	return runout.Input{
		State:     state,
		Now:       u.store.clock.Now(),
		Tokens:    u.tokens.expired.With(state.Tokens()),
		Use:       u.tokens.use.Uses(),
		Anonymous: u.cfg.API.Anonymous,
		TimeOf: func(sequence uint64) time.Time {
			at, err := u.tokens.chain.TimeOf(ctx, sequence)
			if err != nil {
				return time.Time{}
			}
			return time.Unix(0, at)
		},
		Superseded: func(p *gates.OpenPermit) bool {
			outcome := chain.Filter{Workspace: p.Workspace, Source: p.Source, Kind: p.Kind, Subject: p.Subject}
			return !u.firstEvent(ctx, outcome, p.Sequence).IsZero()
		},
	}
}

// Consequences implements nodeapi.Upkeeper.
func (u *upkeep) Consequences(ctx context.Context, before, after gates.State) []runout.Item {
	ctx, cancel := context.WithTimeout(ctx, reads.Optional)
	defer cancel()
	return runout.Consequences(u.input(ctx, before), u.input(ctx, after))
}

// Roster implements nodeapi.Upkeeper.
func (u *upkeep) Roster(state gates.State) runout.Roster {
	now := u.store.clock.Now()
	key := rosterKey{state.Revision(), now.Unix()}
	u.mu.Lock()
	defer u.mu.Unlock()
	if key != u.rosterOf {
		u.roster = runout.NewRoster(state, now, u.cfg.API.Anonymous)
		u.rosterOf = key
	}
	return u.roster
}

// NoteUndelivered implements nodeapi.Upkeeper.
func (u *upkeep) NoteUndelivered(r undelivered.Refusal) {
	u.undelivered.Note(r)
	u.metrics.count(r)
}

// NoteCertificate implements nodeapi.Upkeeper.
func (u *upkeep) NoteCertificate(c *x509.Certificate) {
	id, _ := gates.CertificateToken(c.RawSubjectPublicKeyInfo)
	u.tokens.use.NoteCertificate(id, runout.Validity(c), u.store.clock.Now())
}
