package copies

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/logging"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/cluster/runs"
	"github.com/exonode/exonode/node/datadir"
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

// ReadAccusations returns the accusations of a stored bar. If they are unknown, it returns one that can't be refuted.
func ReadAccusations(stored datadir.Bar) runs.Accusations {
	var all runs.Accusations
	err := json.Unmarshal([]byte(stored.Accusations), &all)
	if err != nil || len(all) == 0 {
		return runs.Accusations{{}}
	}
	return all
}

// loadBar reads the bar of an earlier run, if there is one.
func (d *Detector) loadBar() {
	if stored, barred := d.cfg.Dir.ReadBar(); barred {
		d.bar.first = stored.Peer
		d.bar.accusations = ReadAccusations(stored)
		d.bar.obstacle = "the other voters have not answered yet"
	}
}

// accused implements runs.Config.Bar. The node restarts without telling its peers that it leaves, since another
// process may have its seat.
func (d *Detector) accused(a runs.Accusation) (end func()) {
	state := d.cfg.Board.State()
	if state.Forked != "" {
		return func() {} // it will never vote again anyway
	}
	stored, err := d.storeAccusation(a)
	switch {
	case err != nil:
		return func() { d.cfg.Node.Fatal(errors.Join(stored.Err(), err)) }
	case state.Barred:
		return func() {}
	}
	return func() { d.cfg.Node.Fatal(d.cfg.Node.Restart(stored.Err())) }
}

// storeAccusation adds an accusation to the bar on disk.
func (d *Detector) storeAccusation(a runs.Accusation) (datadir.Bar, error) {
	name := d.cfg.Node.NameOf(fsm.NodeID(string(a.Server)))
	d.bar.mu.Lock()
	defer d.bar.mu.Unlock()
	if len(d.bar.accusations) == 0 {
		d.bar.first = name
	}
	stored := datadir.Bar{Peer: d.bar.first}
	all, changed := d.bar.accusations.With(a)
	if !changed {
		return stored, nil
	}
	d.bar.accusations = all
	text, _ := json.Marshal(all) // strings and numbers always encode
	stored.Accusations = string(text)
	return stored, d.cfg.Dir.WriteBar(stored)
}

// stopAsCopy implements runs.Config.Stop. The node ends without telling its peers that it leaves, since they would
// take that for the word of the other process.
func (d *Detector) stopAsCopy(rival string) (end func()) {
	d.bar.mu.Lock()
	defer d.bar.mu.Unlock()
	err := d.cfg.Dir.MarkCopy(rival)
	return func() { d.cfg.Node.Fatal(err) }
}

func (b *bar) current() runs.Accusations {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.accusations
}

// RunBar runs while the node is barred. It ends the process once the bar can end.
func (d *Detector) RunBar(ctx context.Context) error {
	stored, _ := d.cfg.Dir.ReadBar()
	end := cmp.Or(d.cfg.Raft.LogEnd(), new(api.LogPosition))
	d.cfg.Log.Error("this node is barred, and serves only its status", "error", stored.Err(), "last_term", end.Term, "last_index", end.Index,
		"hint", "run `exonode status`, with a token that is older than this disk; "+
			"if most disks have gone back, run `exonode cluster recover` on the node whose log ends last")
	var obstacles logging.Dedup
	for {
		d.sendCards(ctx) // the meetings tell the members about the bar, and bring further accusations
		err := d.endBar(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			d.cfg.Node.Fatal(err)
			return nil
		}
		why := d.barStatus().Obstacle
		obstacles.Log(d.cfg.Log, why, slog.LevelWarn, "this node can't join again yet", slog.String("reason", why))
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
func (d *Detector) endBar(ctx context.Context) error {
	lifted, err := d.liftIfRefuted(ctx)
	if err != nil {
		return fmt.Errorf("lift the bar: %w", err)
	}
	if lifted {
		return d.cfg.Node.Restart(errBarRefuted)
	}
	request, err := d.cfg.Dir.RejoinRequest()
	if err != nil {
		d.bar.setObstacle(err.Error(), true)
		return nil
	}
	answer, err := d.cfg.Node.AskToRejoin(ctx, request, d.bar.current())
	switch {
	case err != nil:
		d.bar.setObstacle(err.Error(), false)
	case answer.Objection == "":
		// The next start asks again, and may not find these members by itself.
		if err := d.cfg.Dir.SavePeerAddrs(answer.Members); err != nil {
			return fmt.Errorf("save the members' addresses: %w", err)
		}
		return d.cfg.Node.Restart(errMayRejoin)
	case answer.Rival != "" && answer.FromKnown:
		return d.cfg.Dir.MarkCopy(answer.Rival)
	case answer.Rival != "":
		return d.noteRival(answer.Rival)
	case answer.Final:
		d.bar.setObstacle(answer.Advice(d.cfg.Dir.DataDir), true)
	default:
		d.bar.setObstacle(answer.Objection, false)
	}
	return nil
}

// noteRival stores that an unknown host counts another process as this node. That host may belong to a clone, so this
// node keeps running. But it must not take the other's place when that one restarts.
func (d *Detector) noteRival(addr string) error {
	a := d.bar.current()[0]
	a.Rival = addr
	if _, err := d.storeAccusation(a); err != nil {
		return fmt.Errorf("store the rival's address: %w", err)
	}
	return nil
}

func (b *bar) setObstacle(why string, lasting bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.obstacle = why
	b.lasting = lasting
}

// barStatus describes the bar, or returns nil if the node hasn't started with one.
func (d *Detector) barStatus() *api.Bar {
	if !d.cfg.Board.State().Barred {
		return nil
	}
	d.bar.mu.Lock()
	defer d.bar.mu.Unlock()
	s := &api.Bar{Accuser: d.bar.first, Rival: d.bar.accusations.Rival(), Obstacle: d.bar.obstacle, Lasting: d.bar.lasting}
	if d.bar.accusations.Refutable() {
		a := d.bar.accusations[0]
		s.AccuserAddress = a.Run.Addr
		s.AccuserFormerAddress = a.Mark.Addr
	}
	return s
}

// ErrBarred says why a barred node isn't ready.
var ErrBarred = &api.Error{
	Code:    api.NotReady,
	Message: "the node is barred, since its disk seems to have gone back to an earlier state",
	Hint:    "use another node, and run `exonode status`",
}
