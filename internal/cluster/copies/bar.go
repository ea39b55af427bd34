package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/cluster/runs"
	"github.com/exonode/exonode/internal/helpers/logdedup"
	"github.com/exonode/exonode/internal/helpers/wait"
	"github.com/exonode/exonode/internal/storage/datadir"
)

// A node is barred once a peer that passes has seen more of it than its disk has. It then restarts, and joins again if
// the leader agrees. Otherwise it runs fenced, and this file looks for a way out.

// barEvery is the pause between two attempts to end a bar.
const barEvery = time.Second

// bar has the accusations against this node. The zero value has none, and is safe for concurrent use.
type bar struct {
	mu          sync.Mutex // guards the fields below, and the file
	first       string     // the name of the first accuser
	accusations runs.Accusations
	// obstacle says why the node can't join again. lasting is set if a quorum of the other voters wouldn't help.
	obstacle string
	lasting  bool
}

// readAccusations returns the accusations of a stored bar. If they are unknown, it returns one that can't be refuted.
func readAccusations(stored datadir.Bar) runs.Accusations {
	var all runs.Accusations
	err := json.Unmarshal([]byte(stored.Accusations), &all)
	if err != nil || len(all) == 0 {
		return runs.Accusations{{}}
	}
	return all
}

// loadBar reads the bar of an earlier run, if there is one.
func (n *network) loadBar() {
	if stored, barred := n.store.dir.ReadBar(); barred {
		n.bar.first = stored.Peer
		n.bar.accusations = readAccusations(stored)
		n.bar.obstacle = "the other voters have not answered yet"
	}
}

// accused implements runs.Config.Bar. The node restarts without telling its peers that it leaves, since another
// process may have its seat.
func (n *network) accused(a runs.Accusation) (end func()) {
	state := n.board.State()
	if state.Forked != "" {
		return func() {} // it will never vote again anyway
	}
	stored, err := n.storeAccusation(a)
	switch {
	case err != nil:
		return func() { n.cfg.Fatal(errors.Join(stored.Err(), err)) }
	case state.Barred:
		return func() {}
	}
	return func() { n.cfg.Fatal(n.restartFor(stored.Err())) }
}

// restartFor returns the error that restarts the process. It notes a shutdown in the outbox, so that the restart doesn't
// count as a crash. The note reaches the chain only if the node keeps its ID.
func (n *network) restartFor(reason error) error {
	// The node may join again only if the cluster has all that its ledger has.
	if err := errors.Join(n.host.applyCommitted(), n.store.ledger.Flush()); err != nil {
		n.log.Warn("failed to complete the ledger before the restart", "error", err)
	}
	head := n.store.head()
	note := catalog.BootShutdown{NodeID: n.id, Reason: "stopped", HeadSeq: int64(head.Size) - 1, HeadHash: head.Hash.String()}
	if err := n.journal.record("shutdown", "", note); err != nil {
		n.log.Warn("failed to note the restart", "error", err)
	}
	return datadir.Restart(reason)
}

// storeAccusation adds an accusation to the bar on disk.
func (n *network) storeAccusation(a runs.Accusation) (datadir.Bar, error) {
	name := n.nameOf(fsm.NodeID(string(a.Server)))
	n.bar.mu.Lock()
	defer n.bar.mu.Unlock()
	if len(n.bar.accusations) == 0 {
		n.bar.first = name
	}
	stored := datadir.Bar{Peer: n.bar.first}
	all, changed := n.bar.accusations.With(a)
	if !changed {
		return stored, nil
	}
	n.bar.accusations = all
	if n.store.view().Rules() >= gates.BarRules {
		text, _ := json.Marshal(all) // strings and numbers always encode
		stored.Accusations = string(text)
	}
	return stored, n.store.dir.WriteBar(stored)
}

// stopAsCopy implements runs.Config.Stop. The node ends without telling its peers that it leaves, since they would
// take that for the word of the other process.
func (n *network) stopAsCopy(rival string) (end func()) {
	n.bar.mu.Lock()
	defer n.bar.mu.Unlock()
	err := n.store.dir.MarkCopy(rival)
	return func() { n.cfg.Fatal(err) }
}

func (b *bar) current() runs.Accusations {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.accusations
}

// runBar runs while the node is barred. It ends the process once the bar can end.
func (n *network) runBar(ctx context.Context) error {
	stored, _ := n.store.dir.ReadBar()
	end := cmp.Or(n.host.logEnd(), new(api.LogPosition))
	n.log.Error("this node is barred, and serves only its status", "error", stored.Err(), "last_term", end.Term, "last_index", end.Index,
		"hint", "run `exonode status`, with a token that is older than this disk; "+
			"if most disks have gone back, run `exonode cluster recover` on the node whose log ends last")
	var obstacles logdedup.Filter
	for {
		n.sendCards(ctx) // the meetings tell the members about the bar, and bring further accusations
		err := n.endBar(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			n.cfg.Fatal(err)
			return nil
		}
		why := n.barStatus().Obstacle
		obstacles.Log(n.log, why, slog.LevelWarn, "this node can't join again yet", slog.String("reason", why))
		if !wait.For(ctx, barEvery) {
			return nil
		}
	}
}

// errBarRefuted and errMayRejoin are the reasons for which a barred node restarts.
var (
	errBarRefuted = errors.New("the process that barred this node was a copy, so the node votes again")
	errMayRejoin  = errors.New("the cluster lets this node join again under a new ID")
)

// endBar tries each way out once. It returns the error that must end the process, or nil if the node stays barred.
func (n *network) endBar(ctx context.Context) error {
	lifted, err := n.liftIfRefuted(ctx)
	if err != nil {
		return err
	}
	if lifted {
		return n.restartFor(errBarRefuted)
	}
	request, err := n.store.dir.RejoinRequest()
	if err != nil {
		n.bar.setObstacle(err.Error(), true)
		return nil
	}
	answer, err := n.store.askRound(ctx, request, n.candidates(), n.bar.current())
	switch {
	case err != nil:
		n.bar.setObstacle(err.Error(), false)
	case answer.Objection == "":
		// The next start asks again, and may not find these members by itself.
		if err := n.store.dir.SavePeerAddrs(answer.Members); err != nil {
			return err
		}
		return n.restartFor(errMayRejoin)
	case answer.Rival != "" && answer.fromKnown:
		return n.store.dir.MarkCopy(answer.Rival)
	case answer.Rival != "":
		return n.noteRival(answer.Rival)
	case answer.Final:
		n.bar.setObstacle(answer.advice(n.cfg.DataDir), true)
	default:
		n.bar.setObstacle(answer.Objection, false)
	}
	return nil
}

// noteRival stores that an unknown host counts another process as this node. That host may belong to a clone, so this
// node keeps running. But it must not take the other's place when that one restarts.
func (n *network) noteRival(addr string) error {
	a := n.bar.current()[0]
	a.Rival = addr
	_, err := n.storeAccusation(a)
	return err
}

func (b *bar) setObstacle(why string, lasting bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.obstacle = why
	b.lasting = lasting
}

// barStatus describes the bar, or returns nil if the node hasn't started with one.
func (n *network) barStatus() *api.Bar {
	if !n.board.State().Barred {
		return nil
	}
	n.bar.mu.Lock()
	defer n.bar.mu.Unlock()
	s := &api.Bar{Accuser: n.bar.first, Rival: n.bar.accusations.Rival(), Obstacle: n.bar.obstacle, Lasting: n.bar.lasting}
	if n.bar.accusations.Refutable() {
		a := n.bar.accusations[0]
		s.AccuserAddress = a.Run.Addr
		s.AccuserFormerAddress = a.Mark.Addr
	}
	return s
}

// errBarred says why a barred node isn't ready.
var errBarred = &api.Error{
	Code:    api.NotReady,
	Message: "the node is barred, since its disk is older than its peers know it to be",
	Hint:    "use another node, and run `exonode status`",
}
