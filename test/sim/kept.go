package sim

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/files/diskqueue"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/raftstore"
)

// Some forks are excused, but no loss is. This file checks that after a fork, each disk still has every entry that its
// node has cosigned. A reverted disk is an earlier one, so it answers for what its node had cosigned by then.

// cosigned returns the last tree of each epoch that a disk's node has cosigned.
func (d *disk) cosigned() []signing.Head {
	memory, err := signing.OpenMemory("cosign.json", flat{d.files, signingDir})
	if err != nil {
		return nil // it was damaged
	}
	return memory.Heads()
}

// lossesAfterFork stops all nodes for good, and checks their disks if the chain has forked.
func (c *cluster) lossesAfterFork() []string {
	c.stopAll()
	if !c.cfg.mayFork || !c.seen.forked.Load() {
		return nil
	}
	return c.checkKept()
}

// checkKept returns the losses on all disks. All nodes must be down.
func (c *cluster) checkKept() (losses []string) {
	for _, m := range c.all() {
		if err := m.checkKept(); err != nil {
			losses = append(losses, fmt.Sprintf("%s %v", m.name, err))
		}
	}
	return losses
}

// checkKept reads a machine's chain as docs/repair/recover.md says, and compares it with what the node has cosigned.
func (m *machine) checkKept() error {
	cfg, d := m.offline(nil)
	trees := d.cosigned()
	if _, err := os.Stat(filepath.Join(cfg.DataDir, "damaged")); err != nil { // or else a real node still has its former state
		trees = append(trees, d.formerlyCosigned...)
	}
	if len(trees) == 0 {
		return nil
	}
	_, err := datadir.PlanRecovery(cfg, datadir.Recovery{})
	if err != nil && !errors.Is(err, fsm.ErrNotRecoverable) { // a removed node can't be recovered, but its chain can be saved
		return fmt.Errorf("is refused by a recovery: %w", err)
	}
	roots, err := readRoots(cfg)
	if err != nil {
		return fmt.Errorf("has an unreadable chain: %w", err)
	}
	for _, tree := range trees {
		if roots[tree.Size] != tree.Root {
			return fmt.Errorf("has lost entries that it had cosigned: its %d entries don't begin with those %d", len(roots), tree.Size)
		}
	}
	return nil
}

// readRoots checks each entry of a stopped node against its header, and returns the root at each size.
func readRoots(cfg datadir.Config) (map[uint64]chain.Hash, error) {
	store, err := ledger.OpenReadOnly(cfg.DataDir+"/ledger", cfg.LedgerOptions())
	if err != nil {
		return nil, err
	}
	defer store.Close()
	roots := make(map[uint64]chain.Hash)
	tree := new(chain.Tree)
	for rec, err := range store.Scan(chain.Filter{}, 0, store.Meta().Head.Size, false) {
		if err != nil {
			return nil, err
		}
		if _, err := rec.Check(); err != nil {
			return nil, err
		}
		tree.Append(rec.Header, nil)
		roots[tree.Size()] = tree.Root()
	}
	return roots, nil
}

// offline prepares a machine that is down for a command that opens its data directory. That command is a life of its
// own, since it needs the real files and the ledger in one directory.
func (m *machine) offline(archive bucket.Bucket) (datadir.Config, *disk) {
	m.mu.Lock()
	d := m.disk
	before := m.dirOf(m.lives)
	ready := m.ready || m.lives == 0
	m.lives++
	dir := m.dirOf(m.lives)
	m.ready = false
	m.mu.Unlock()
	if !ready {
		must(copyDir(before, dir))
	}
	d.moveLedger(before, dir)
	return datadir.Config{
		DataDir: dir, Signing: flat{d.files, signingDir}, NoChecksums: true,
		Raft: raftstore.Config{Model: &raftstore.Model{Log: d.log, Stable: d.vote, Files: flat{d.files, manifestDir}}},
		LedgerOptions: func() ledger.Options {
			open := func(string) (bucket.Bucket, error) { return archive, nil }
			return ledger.Options{FS: d.files, CacheBytes: 1 << 20, MemTableBytes: 256 << 10, OpenBucket: open}
		},
		OutboxOptions: diskqueue.Options{Wrap: func(diskqueue.FS) diskqueue.FS { return queueFiles{d.files} }},
		Board:         damage.NewBoard(), Now: time.Now, Log: slog.New(slog.DiscardHandler),
	}, d
}
