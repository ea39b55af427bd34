package node

import (
	"cmp"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/raftstore"
)

// This file connects fault injection to the node. Unless the node was started for chaos tests,
// process.faults is nil and nothing here has any effect.

// Faults returns the faults that are injected into this node, or nil if it wasn't started for
// chaos tests.
func (p *process) Faults() *faults.Set { return p.faults }

// faultyGossip adds the faults of links, and their measurement, to gossip's configuration.
func (p *process) faultyGossip(c *membership.GossipConfig) {
	if p.cfg.Faults != nil {
		c.Links = p.cfg.Faults
	}
	if p.cfg.Meter != nil {
		c.OnMessage = p.cfg.Meter.Hear
	}
}

// ledgerWrite returns the function to call before each write of the ledger, or nil.
func (p *process) ledgerWrite() func() error {
	if p.faults == nil {
		return nil
	}
	return func() error { return p.faults.Write(faults.Ledger) }
}

// faultyStores adds disk faults to the configuration of raft's stores, beneath any existing
// wrapper.
func (p *process) faultyStores(c *raftstore.Config) {
	if p.faults == nil {
		return
	}
	c.Files = tornFiles{raftstore.SegmentFiles(), p.faults}
	outer := c.Wrap
	c.Wrap = func(log raft.LogStore, stable raft.StableStore) (raft.LogStore, raft.StableStore) {
		log = &faultyLog{log, p.faults}
		stable = &faultyStable{stable, p.faults}
		if outer != nil {
			return outer(log, stable)
		}
		return log, stable
	}
}

// faultyLog is a raft.LogStore over a disk that may fail.
type faultyLog struct {
	raft.LogStore
	faults *faults.Set
}

func (l *faultyLog) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

func (l *faultyLog) StoreLogs(logs []*raft.Log) error {
	l.faults.Reach(faults.BeforeAppend)
	if err := l.faults.Write(faults.RaftLog); err != nil {
		return err
	}
	if err := l.LogStore.StoreLogs(logs); err != nil {
		return err
	}
	l.faults.Reach(faults.AfterAppend)
	return nil
}

func (l *faultyLog) DeleteRange(lo, hi uint64) error {
	if err := l.faults.Write(faults.RaftLog); err != nil {
		return err
	}
	return l.LogStore.DeleteRange(lo, hi)
}

// IsMonotonic implements raft.MonotonicLogStore.
func (l *faultyLog) IsMonotonic() bool {
	m, ok := l.LogStore.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

// faultyStable is a raft.StableStore over a disk that may fail.
type faultyStable struct {
	raft.StableStore
	faults *faults.Set
}

func (s *faultyStable) Set(key, val []byte) error {
	return s.write(func() error { return s.StableStore.Set(key, val) })
}

func (s *faultyStable) SetUint64(key []byte, val uint64) error {
	return s.write(func() error { return s.StableStore.SetUint64(key, val) })
}

func (s *faultyStable) write(write func() error) error {
	s.faults.Reach(faults.BeforeVote)
	if err := s.faults.Write(faults.RaftVote); err != nil {
		return err
	}
	if err := write(); err != nil {
		return err
	}
	s.faults.Reach(faults.AfterVote)
	return nil
}

// tornFiles wraps raft-wal's files so that a crash can tear the last write.
type tornFiles struct {
	types.VFS
	faults *faults.Set
}

func (t tornFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := t.VFS.Create(dir, name, size)
	return tornFile{f, t.faults}, err
}

func (t tornFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := t.VFS.OpenWriter(dir, name)
	return tornFile{f, t.faults}, err
}

type tornFile struct {
	types.WritableFile
	faults *faults.Set
}

func (f tornFile) WriteAt(p []byte, off int64) (int, error) {
	f.faults.Tear(faults.MidAppend, func() error {
		_, err := f.WritableFile.WriteAt(p[:len(p)/2], off)
		if err != nil {
			return err
		}
		return f.Sync()
	})
	return f.WritableFile.WriteAt(p, off)
}

// openFaults enables fault injection if the node was started for chaos tests.
func (n *Node) openFaults() {
	if !n.cfg.Chaos {
		return
	}
	n.log.Warn("fault injection is enabled on this node")
	n.faults = cmp.Or(n.cfg.Faults, faults.New(faults.Config{Die: n.cfg.Platform.Die}))
}
