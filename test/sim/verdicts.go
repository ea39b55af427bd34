package sim

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/check"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/nodeapi"
)

// end waits until all nodes have all committed entries and the watches have delivered them. It then
// stops the nodes and reads their disks.
func (c *cluster) end(load *load) *history.Final {
	size, ok := c.agreed()
	if !ok {
		c.describe()
		return nil
	}
	load.endWatches(size)
	// Nodes may have committed events of their own since, and watches may have delivered them.
	if size, ok = c.agreed(); !ok {
		c.describe()
		return nil
	}
	c.finalise(size)
	c.checkSteps()
	c.checkArchive(size)
	dirs := make(map[*machine]string)
	expired := make(map[*machine]*chain.Expiry)
	for _, m := range c.all() {
		if l := m.running(); l != nil {
			dirs[m] = l.dir
			expired[m] = l.node.View().Expiry()
		}
		m.stop()
	}
	final := &history.Final{Size: size}
	for _, m := range c.all() {
		dir, ran := dirs[m]
		if !ran {
			continue
		}
		replica, entries, roots, err := readReplica(m, dir, size, expired[m])
		if err != nil {
			replica.Problems = append(replica.Problems, err.Error())
		}
		replica.Inspected = true
		replica.Damage = replica.Problems
		final.Replicas = append(final.Replicas, replica)
		if final.Entries == nil && err == nil {
			final.Entries = entries
			final.RootAt = func(n uint64) (chain.Hash, error) { return roots[n], nil }
		}
	}
	return final
}

// limits returns the bounds that progress is checked against. Faults overlap without a pause and
// sometimes hit all nodes, so there may be silence for as long as two of the longest. Once
// everything is healed, there may be silence only for as long as an election takes.
func (c Config) limits() check.Limits {
	sent := float64(c.Clients) / 2 / c.Think.Seconds()
	return check.Limits{
		Replicas: c.Nodes,
		Overall:  check.Bound{Rate: new(sent / 20), Silence: &c.Silence},
		Fault:    check.Bound{Silence: &c.Silence},
		ByKind:   map[string]check.Bound{healed: {Silence: new(30*time.Second + 10*c.Think)}},
	}
}

// rare maps checkers to the operations that they need, as Passed names them.
var rare = map[string]string{check.Approvals: "requests approved", check.Redactions: "events redacted"}

// verdicts runs the lab's checkers. It does so outside the bubble, since Porcupine has a time limit
// in the machine's time.
func (o *Outcome) verdicts(l check.Limits) {
	o.Verdicts, o.Pictures = check.Evaluate(o.History, o.Final, l)
	if o.Final == nil { // the cluster didn't recover, so there is no chain to check
		o.Verdicts = slices.DeleteFunc(o.Verdicts, func(v history.Verdict) bool { return v.Name != check.Progress })
		o.Final = new(history.Final)
	}
	for _, v := range o.Verdicts {
		if what := rare[v.Name]; what != "" && v.Checked == 0 && o.Passed[what] == 0 {
			continue // a run of a few seconds may have none, but many seeds together have some
		}
		for _, e := range v.Evidence {
			o.Problems = append(o.Problems, v.Name+": "+e)
		}
	}
	o.count()
}

// agreed returns the number of committed entries, once every node has them.
func (c *cluster) agreed() (uint64, bool) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	size := uint64(0)
	for pass := range 2 {
		for _, m := range c.all() {
			l := m.running()
			if l == nil {
				continue
			}
			level := nodeapi.Consistency{Level: nodeapi.Linearizable}
			if pass == 1 {
				level = nodeapi.Consistency{Level: nodeapi.Session, Sequence: size - 1}
			}
			have, err := l.node.Await(ctx, level)
			if err != nil {
				c.problem("%s has not come to where all are: %v", m.name, err)
				return 0, false
			}
			if pass == 0 {
				size = max(size, have)
			}
		}
	}
	return size, size > 0
}

// finalise waits until every node has a final checkpoint of all committed entries. Faults that are
// over must not prevent that.
func (c *cluster) finalise(size uint64) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	for _, m := range c.all() {
		if l := m.running(); l != nil {
			if _, err := l.node.FinalCheckpoint(ctx, size, false); err != nil {
				c.problem("%s has no final checkpoint of what is committed: %v", m.name, err)
				return
			}
		}
	}
}

// readReplica reads the first size entries from a stopped node's disk, with the root at each size,
// and verifies the ledger.
func readReplica(m *machine, dir string, size uint64, expired *chain.Expiry) (history.Replica, []history.Entry, []chain.Hash, error) {
	r := history.Replica{Node: m.name}
	store, err := ledger.OpenReadOnly(dir+"/ledger", ledger.Options{FS: m.disk.files, CacheBytes: 1 << 20, MemTableBytes: 256 << 10})
	if err != nil {
		return r, nil, nil, err
	}
	defer store.Close()
	meta := store.Meta()
	r.Size = meta.Head.Size
	digest := sha256.New()
	var entries []history.Entry
	roots := make([]chain.Hash, size+1)
	tree := new(chain.Tree)
	for rec, err := range store.Scan(chain.Filter{}, 0, size, false) {
		if err != nil {
			return r, nil, nil, err
		}
		rec = expired.Hide(rec) // each node erases expired payloads in its own time
		e, err := rec.Decode()
		if err != nil {
			return r, nil, nil, err
		}
		for _, part := range [][]byte{rec.Header, rec.Envelope, rec.Beside} {
			var length [8]byte
			binary.BigEndian.PutUint64(length[:], uint64(len(part)))
			digest.Write(length[:])
			digest.Write(part)
		}
		tree.Append(rec.Header, func(int, uint64, []byte) {})
		roots[tree.Size()] = tree.Root()
		r.Hash = chain.HeaderHash(rec.Header)
		var payload []byte
		if e.Envelope != nil {
			payload = e.Envelope.Payload
		}
		entries = append(entries, history.EntryOf(&rec, &e.Header, r.Hash, payload))
	}
	digest.Sum(r.Digest[:0])
	if r.Root, err = store.RootAt(size); err != nil {
		return r, nil, nil, fmt.Errorf("root at %d: %w", size, err)
	}
	replay := fsm.NewReplay()
	replay.Lookup = store.Find
	if _, err = chain.Verify(context.Background(), store.Source(), chain.VerifyOptions{
		Tiles: store.Source(), Head: &meta.Head, Root: &meta.Root, Workers: 1, Check: replay.Check,
	}); err != nil {
		r.Problems = append(r.Problems, err.Error())
	}
	r.Verdicts = replay.Report().Verdicts
	return r, entries, roots, nil
}

// recordsCopy reports whether the chain says that a node was copied.
func (o *Outcome) recordsCopy() bool {
	return o.Final != nil && slices.ContainsFunc(o.Final.Entries, func(e history.Entry) bool { return e.Kind == catalog.KindClusterCopy })
}

// count sets the outcome's counters.
func (o *Outcome) count() {
	for _, f := range o.History.Faults {
		if f.Kind != healed {
			o.Faults++
		}
	}
	for _, e := range o.Final.Entries {
		if e.Kind == catalog.KindClusterLeader {
			o.Elections++
		}
	}
	o.Events = len(o.Final.Entries)
	o.Operations = len(o.History.Ops)
	for _, op := range o.History.Ops {
		if op.Kind == history.Append && op.Outcome == history.OK {
			o.Acknowledged++
		}
	}
}
