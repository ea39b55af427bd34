package raftstore

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/files/damage"
)

// Inspection describes the stores of a stopped node.
type Inspection struct {
	// State is the state after the files in Droppable are removed, and after Open and Mend.
	State State
	// Manifest is the newest listed manifest, or nil. Pending has the unconfirmed ones, newest first.
	Manifest *Manifest
	Pending  []Manifest
	// Applied is the index that the node applied last. After a power failure, it may be lower.
	Applied uint64
	// Summed is set if the mark exists, and has the form that EnableChecksums gives it.
	Summed bool
	// Droppable has the damaged files that the stores don't need. The caller must remove them
	// before Open. Their remedy is damage.Reset.
	Droppable []*damage.Error
}

// Manifest is the content of a manifest's file.
type Manifest struct {
	Index, Term uint64
	Data        []byte
}

// Inspect reads and checks all files of the stores, and changes nothing. The directory may be
// missing or unused. Damage is a *damage.Error that wraps ErrDamaged. Nothing that a crash or a
// power failure leaves behind is damage.
func Inspect(cfg Config) (*Inspection, error) {
	if cfg.Model != nil {
		return inspectModel(cfg)
	}
	unlock, err := lockShared(cfg.Dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	log := &logSummary{path: filepath.Join(cfg.Dir, boltFile)}
	l, err := readLayout(cfg, log.addBolt)
	if err != nil {
		return nil, err
	}
	if err := l.scanSegments(log); err != nil {
		return nil, err
	}
	in, err := l.crossCheck(log, osFiles{})
	if err != nil {
		return nil, err
	}
	if l.used && log.last == 0 && !l.exists(manifestsDir) {
		return nil, damaged(l.path(manifestsDir), "it is missing")
	}
	mark, err := readMark(cfg.Dir)
	if err := in.addDroppable(err); err != nil {
		return nil, err
	}
	in.Applied = mark.applied
	in.Summed = mark.summed
	if log.last == 0 && in.State.SnapshotIndex > 0 {
		log.path = cfg.Dir // a manifest may be missing instead
	}
	if end := max(in.State.LastLog, in.State.SnapshotIndex); end < mark.applied && !in.installing() {
		return nil, damaged(log.path, "raft's log ends at index %d, but %s says that index %d was applied", end, markFile, mark.applied)
	}
	if end := max(log.last, in.State.SnapshotIndex); end < mark.synced {
		return nil, damaged(log.path, "raft's log ends at index %d, but index %d was synced", end, mark.synced)
	}
	return in, nil
}

// installing reports whether the node applied a pending manifest last. A crash then came before
// the confirmation.
func (in *Inspection) installing() bool {
	return slices.ContainsFunc(in.Pending, func(p Manifest) bool {
		m, err := fsm.DecodeManifest(p.Data)
		return err == nil && m.Applied == in.Applied
	})
}

// addDroppable adds damage to Droppable. It returns any other error.
func (in *Inspection) addDroppable(err error) error {
	var d *damage.Error
	if !errors.As(err, &d) {
		return err
	}
	in.Droppable = append(in.Droppable, &damage.Error{Path: d.Path, Remedy: damage.Reset, Err: d.Err})
	return nil
}

// crossCheck reads the manifests, and checks that they agree with the log and the vote.
func (l *layout) crossCheck(log *logSummary, files Files) (*Inspection, error) {
	in := &Inspection{State: State{FirstLog: log.first, LastLog: log.last, Term: l.vote.term}}
	if err := in.readManifests(&Manifests{dir: l.path(manifestsDir), files: files}, log); err != nil {
		return nil, err
	}
	st := &in.State
	term := max(log.maxTerm, st.SnapshotTerm)
	switch {
	case l.lostVote:
		st.Term = term
	case !l.hasVote && term <= 1 && log.last <= 1: // Bootstrap and a restore write no term first
	case st.Term < term:
		return nil, damaged(l.path(boltFile), "it has term %d, but raft's log has term %d", st.Term, term)
	}
	if !log.fits(st.SnapshotIndex, st.SnapshotTerm) {
		st.FirstLog = 0
		st.LastLog = 0
	} else if log.contiguousFrom > st.SnapshotIndex+1 {
		return nil, damaged(l.dir, "entries %d to %d are neither in raft's log nor in a manifest", st.SnapshotIndex+1, log.contiguousFrom-1)
	}
	return in, nil
}

// readManifests finds the newest manifest. A damaged one is droppable if it is pending or older,
// or if the log leads from an intact one up to it.
func (in *Inspection) readManifests(m *Manifests, log *logSummary) error {
	names, err := m.files.ReadDir(m.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return asDamage(m.dir, err)
	}
	var newest error // the damage of a manifest that is newer than in.Manifest
	for _, name := range slices.Backward(names) {
		suffix := filepath.Ext(name)
		if suffix != listedSuffix && suffix != pendingSuffix {
			continue
		}
		meta, data, err := m.read(name)
		err = asDamage(filepath.Join(m.dir, name), err)
		switch {
		case err != nil:
			if suffix == listedSuffix && in.Manifest == nil {
				var index, term uint64
				if _, bad := fmt.Sscanf(name, "%020d-%020d", &index, &term); bad != nil || log.term(index) != term {
					return err
				}
				newest = cmp.Or(newest, err)
			}
			if err := in.addDroppable(err); err != nil {
				return err
			}
		case suffix == pendingSuffix:
			in.Pending = append(in.Pending, Manifest{meta.Index, meta.Term, data})
		case in.Manifest == nil:
			in.Manifest = &Manifest{meta.Index, meta.Term, data}
			in.State.SnapshotIndex = meta.Index
			in.State.SnapshotTerm = meta.Term
		}
	}
	if st := in.State; log.contiguousFrom > st.SnapshotIndex+1 || !log.fits(st.SnapshotIndex, st.SnapshotTerm) {
		return newest
	}
	return nil
}

// logSummary describes the entries of a log.
type logSummary struct {
	// path is the file that contains the log's end.
	path                 string
	first, last, maxTerm uint64
	// contiguousFrom is the index from which no entry is missing. In boltdb, an earlier version left
	// a gap after an install.
	contiguousFrom uint64
	runs           []termRun
}

// termRun is a range of entries with the same term.
type termRun struct{ first, last, term uint64 }

// add adds an entry after the previous ones.
func (s *logSummary) add(index, term uint64) {
	if s.first == 0 || index != s.last+1 {
		s.first = cmp.Or(s.first, index)
		s.contiguousFrom = index
	}
	if s.contiguousFrom == index || s.runs[len(s.runs)-1].term != term {
		s.runs = append(s.runs, termRun{first: index, term: term})
	}
	s.last = index
	s.runs[len(s.runs)-1].last = index
	s.maxTerm = max(s.maxTerm, term)
}

// msgpack is shared, since a new handle takes longer than decoding an entry.
var msgpack codec.MsgpackHandle

// addBolt checks and adds an entry as raft-boltdb stores it.
func (s *logSummary) addBolt(l *layout, key, value []byte) error {
	var entry raft.Log
	if len(key) != 8 || codec.NewDecoderBytes(value, &msgpack).Decode(&entry) != nil {
		return damaged(s.path, "the entry after %d is unreadable", s.last)
	}
	index := binary.BigEndian.Uint64(key)
	if _, err := verifyAndStrip(l.key, index, &entry); err != nil && s.first == 0 {
		return damaged(l.dir, "the first entry in %s fails its checksum, or %s is wrong", boltFile, keyFile)
	} else if err != nil {
		return damaged(s.path, "entry %d fails its checksum", index)
	}
	s.add(index, entry.Term)
	return nil
}

// term returns an entry's term, or 0 if the entry isn't in the log.
func (s *logSummary) term(index uint64) uint64 {
	for _, r := range s.runs {
		if r.first <= index && index <= r.last {
			return r.term
		}
	}
	return 0
}

// fits reports whether Mend keeps the log, given the newest manifest.
func (s *logSummary) fits(index, term uint64) bool {
	return s.last >= index && cmp.Or(s.term(index), term) == term
}

// inspectModel is Inspect for a model. The mark isn't part of the model, so it proves nothing.
func inspectModel(cfg Config) (*Inspection, error) {
	l := &layout{dir: cfg.Dir}
	log := new(logSummary)
	vote, err := OpenVote(cfg.Model.Stable)
	if err != nil {
		return nil, asDamage(l.path(boltFile), err)
	}
	l.vote = vote.rec
	l.hasVote = vote.found
	first, err := cfg.Model.Log.FirstIndex()
	last, lastErr := cfg.Model.Log.LastIndex()
	if err := errors.Join(err, lastErr); err != nil {
		return nil, asDamage(cfg.Dir, err)
	}
	for i := max(first, 1); i <= last; i++ {
		var entry raft.Log
		if err := ReadLog(cfg.Model.Log, Key{}, i, &entry); err == nil {
			log.add(i, entry.Term)
		} else if !errors.Is(err, raft.ErrLogNotFound) {
			return nil, asDamage(cfg.Dir, err)
		}
	}
	in, err := l.crossCheck(log, cfg.Model.Files)
	if err != nil {
		return nil, err
	}
	mark, err := readMark(cfg.Dir)
	in.Applied = mark.applied
	return in, in.addDroppable(err)
}
