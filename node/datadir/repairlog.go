package datadir

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/checkpoints/signing"
)

// repairState is the content of repairsFile, as JSON. It lasts across restarts, and across a change of the node's ID.
type repairState struct {
	// Starts has the times of recent starts that had damage to repair.
	Starts []time.Time `json:"starts,omitempty"`
	// Found is the damage for which the previous run has restarted.
	Found *catalog.ClusterRepair `json:"found,omitempty"`
	// Aside has the cluster's tree at each time that the node set its state aside. That state is deleted only
	// once the node's chain contains these trees.
	Aside []signing.Head `json:"aside,omitempty"`
	// Unrecorded has the repairs that aren't in the outbox yet. Each is stored before its repair begins.
	Unrecorded []repairRecord `json:"unrecorded,omitempty"`
}

// repairRecord is a future cluster.repair entry. Its ID makes a repeated delivery harmless.
type repairRecord struct {
	ID string `json:"id"`
	catalog.ClusterRepair
}

// maxUnrecorded limits the repairs that wait, as they do without a leader or before gates.RepairRules.
const maxUnrecorded = 1000

// repairLog owns repairsFile, and turns repairs into entries. It is safe for concurrent use.
type repairLog struct {
	dir *Dir
	// added signals that Unrecorded has grown.
	added chan struct{}

	mu    sync.Mutex // guards state, and the file
	state repairState
}

// readRepairLog reads the file. If it is damaged, the log is empty; the checksum list reports that.
func readRepairLog(dir *Dir) (*repairLog, error) {
	l := &repairLog{dir: dir, added: make(chan struct{}, 1)}
	b, err := dir.IntactFiles().ReadFile(dir.Path(repairsFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, AccessError(dir.Path(repairsFile), err)
	case json.Unmarshal(b, &l.state) != nil:
		l.state = repairState{}
	}
	return l, nil
}

func (l *repairLog) get() repairState {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state
}

// update changes the state, and returns once it is durable. If that fails, the change still counts for this run.
func (l *repairLog) update(change func(*repairState)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state.Unrecorded = slices.Clone(l.state.Unrecorded) // get has shared the slice
	change(&l.state)
	wait.Wake(l.added, struct{}{})
	b, err := json.Marshal(l.state)
	if err != nil {
		return err
	}
	return l.dir.Replace(repairsFile, b)
}

// add appends a repair, unless the same one already waits: a crash has interrupted it.
func (s *repairState) add(r catalog.ClusterRepair) {
	same := func(o repairRecord) bool { return o.ClusterRepair == r }
	if len(s.Unrecorded) < maxUnrecorded && !slices.ContainsFunc(s.Unrecorded, same) {
		s.Unrecorded = append(s.Unrecorded, repairRecord{fmt.Sprintf("repair/%016x", rand.Uint64()), r})
	}
}

// maxFound limits the description of damage in an entry, in characters.
const maxFound = 1000

// describe returns the payload for the repair of some damage, without the node's ID.
func (d *Dir) describe(found *damage.Error) catalog.ClusterRepair {
	return catalog.ClusterRepair{File: d.name(found.Path), Found: fmt.Sprintf("%.*s", maxFound, found.Err.Error()), Remedy: string(found.Remedy)}
}

// Repaired implements ledger.Healer.Repaired. It records that a running node has fetched the entries [from, to).
func (d *Dir) Repaired(found *damage.Error, from, to uint64) {
	r := d.describe(found)
	r.FromSeq = int64(from)
	r.ToSeq = int64(to - 1)
	d.Log.Warn("repaired damage; check the disk", "file", r.File, "found", r.Found, "remedy", r.Remedy)
	d.post(r)
	if err := d.repairs.update(func(state *repairState) { state.add(r) }); err != nil {
		d.Log.Error("failed to store the record of a repair", "error", err)
	}
}

// post shows a repair in the node's status.
func (d *Dir) post(r catalog.ClusterRepair) {
	d.Board.Update(func(b *damage.State) {
		b.Repairs++
		b.LastRepair = fmt.Sprintf("%s: %s (%s)", r.File, r.Found, r.Remedy)
		b.LastRepairAt = d.Now()
	})
}

// RecordRepairs passes repairs to put, once the rules version permits their entries. put must store them durably.
func (d *Dir) RecordRepairs(ctx context.Context, put func(id string, r catalog.ClusterRepair) error) error {
	for view := d.FSM.View(); view.Rules() < gates.RepairRules; view = d.FSM.View() {
		if len(d.repairs.get().Unrecorded) == 0 && !wait.On(ctx, d.repairs.added) || !wait.For(ctx, time.Second) {
			return nil
		}
	}
	for {
		waiting := d.repairs.get().Unrecorded
		if len(waiting) == 0 {
			if !wait.On(ctx, d.repairs.added) {
				return nil
			}
			continue
		}
		for _, r := range waiting {
			r.NodeID = d.Identity.NodeID()
			if err := put(r.ID, r.ClusterRepair); err != nil {
				return err
			}
		}
		if err := d.repairs.update(func(state *repairState) { state.Unrecorded = state.Unrecorded[len(waiting):] }); err != nil {
			return err
		}
	}
}
