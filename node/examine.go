package node

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/damage"
	"github.com/exonode/exonode/internal/durable"
	"github.com/exonode/exonode/internal/sums"
	"github.com/exonode/exonode/ledger"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/node/signing"
	"github.com/exonode/exonode/outbox"
	"github.com/exonode/exonode/transport"
)

// examination is what a start learns about the data directory before it changes anything.
type examination struct {
	// found has the damage, with that which needs a rejoin first.
	found []*damage.Error
	// The other fields describe the node as far as intact files do. See rejoinRequest.
	nodeID, incarnation string
	joining             bool
	trees               []signing.Head
	peers               lastPeers
}

// note adds damage, unless its file is already known to need that remedy. It returns any other error.
func (e *examination) note(err error) error {
	d, ok := errors.AsType[*damage.Error](err)
	switch {
	case !ok:
		return err
	case slices.ContainsFunc(e.found, func(o *damage.Error) bool { return o.Path == d.Path && o.Remedy == d.Remedy }):
	case d.Remedy == damage.Rejoin && !e.needs(damage.Rejoin):
		e.found = slices.Insert(e.found, 0, d)
	default:
		e.found = append(e.found, d)
	}
	return nil
}

func (e *examination) add(found ...*damage.Error) {
	for _, d := range found {
		_ = e.note(d) // it is damage
	}
}

func (e *examination) needs(remedy damage.Remedy) bool {
	return slices.ContainsFunc(e.found, func(d *damage.Error) bool { return d.Remedy == remedy })
}

func (e *examination) has(path string) bool {
	return slices.ContainsFunc(e.found, func(d *damage.Error) bool { return d.Path == path })
}

// examine checks every file that a start relies on, and that the files agree. It changes nothing. known is
// damage that was found in another way. Errors are about anything but damage.
func (s *storage) examine(known []*damage.Error) (_ *examination, err error) {
	e := new(examination)
	e.add(known...)
	if !s.cfg.Platform.replacesFiles() {
		if err := e.note(s.dir.loadSums()); err != nil {
			return nil, accessError(s.dir.path, err)
		}
	}
	if err := s.examineSmallFiles(e); err != nil {
		return nil, err
	}
	if s.repairs, err = readRepairLog(s.dir); err != nil {
		return nil, err
	}
	e.peers = s.dir.readPeers()
	e.nodeID, e.trees = e.peers.NodeID, checkpoints.SignedTrees(s.dir.sub("signed"), s.signingFiles())
	// A start reads only the ends of the ledger, so it relies on what the previous run found there.
	if r := s.repairs.get().Found; r != nil && strings.HasPrefix(r.File, "ledger") {
		if d := s.dir.foundBefore(r); d.Remedy == damage.Rebuild || d.Remedy == damage.Rejoin && !e.peers.alone() {
			e.add(d)
		}
	}
	stores, err := raftstore.Inspect(s.storesConfig())
	if errors.Is(err, raftstore.ErrBackend) && e.has(s.dir.sub("raft/backend")) {
		err = nil
	}
	if err := e.note(err); err != nil {
		return nil, err
	}
	if err := s.examineIdentity(e, stores == nil || stores.State.Exists()); err != nil {
		return nil, err
	}
	return e, s.examineLedger(e, stores)
}

// foundBefore returns the damage that a previous run has described.
func (d *dataDir) foundBefore(r *catalog.ClusterRepair) *damage.Error {
	return &damage.Error{Path: d.sub(r.File), Remedy: damage.Remedy(r.Remedy), Err: errors.New(r.Found)}
}

// examineSmallFiles checks the files in the inventory, and the outbox. It may run while the node does.
func (s *storage) examineSmallFiles(e *examination) error {
	found, err := s.dir.files.Check()
	if err != nil {
		return accessError(s.dir.path, err)
	}
	e.add(found...)
	return e.note(s.checkOutbox())
}

// checkOutbox returns a *damage.Error if the outbox is damaged. A node creates its outbox before its
// inventory, so the inventory shows that one must exist.
func (s *storage) checkOutbox() error {
	dir := s.dir.sub("outbox")
	err := outbox.Check(dir, s.cfg.Platform.outboxOptions())
	corrupt, isCorrupt := errors.AsType[*outbox.CorruptError](err)
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case isCorrupt:
		return &damage.Error{Path: filepath.Join(dir, corrupt.File), Remedy: damage.Reset, Err: errors.New(corrupt.What)}
	case missing && s.dir.files.InForce():
		return &damage.Error{Path: dir, Remedy: damage.Reset, Err: errors.New("its segments are missing")}
	case missing || err == nil:
		return nil
	}
	return accessError(dir, err)
}

// examineIdentity reads the node's key and incarnation. If raft has state, both must exist.
func (s *storage) examineIdentity(e *examination, required bool) error {
	check := func(name string, load func(dir string) error) error {
		path := s.dir.sub(name)
		info, err := os.Stat(path)
		switch {
		case e.has(path), errors.Is(err, fs.ErrNotExist) && !required:
			return nil
		case errors.Is(err, fs.ErrNotExist):
			err = sums.ErrMissing
		case err != nil:
			return accessError(path, err)
		default:
			if err = load(filepath.Dir(path)); err == nil || errors.Is(err, fs.ErrPermission) || info.Mode().Perm()&0o077 != 0 {
				return err
			}
		}
		return e.note(&damage.Error{Path: path, Remedy: damage.Rejoin, Err: err})
	}
	return errors.Join(
		check("identity/"+transport.KeyFile, func(dir string) error {
			id, err := transport.LoadIdentity(dir)
			if err == nil {
				e.nodeID = id.NodeID()
			}
			return err
		}),
		check("raft/"+transport.IncarnationFile, func(dir string) (err error) {
			e.incarnation, err = transport.LoadIncarnation(dir)
			return err
		}))
}

// examineLedger checks the ledger, by itself and against raft's stores. stores is nil if these are damaged.
func (s *storage) examineLedger(e *examination, stores *raftstore.Inspection) error {
	var manifest []byte
	var snapshot fsm.Manifest
	if stores != nil && stores.Manifest != nil {
		manifest = stores.Manifest.Data
		m, err := fsm.DecodeManifest(manifest)
		if err != nil {
			return err
		}
		snapshot, e.trees = *m, append(e.trees, signing.Head{Size: m.Head.Size, Root: m.Root})
	}
	in, err := s.inspectLedger(manifest)
	if in != nil && in.Meta.Head.Size > 0 {
		e.trees = append(e.trees, signing.Head{Size: in.Meta.Head.Size, Root: in.Meta.Root})
	}
	if stores == nil {
		_ = e.note(err) // the node rejoins anyway
		return nil
	}
	e.add(stores.Droppable...)
	state := stores.State
	if !stores.Summed && state.Exists() && s.dir.files.InForce() {
		e.add(&damage.Error{Path: s.dir.sub("raft/applied"), Remedy: damage.Reset, Err: errors.New("it is missing, or has lost its checksum")})
	}
	e.joining = !state.Exists() && len(e.trees) == 0
	switch {
	case errors.Is(err, ledger.ErrNotExist) && state.Exists():
		err = &damage.Error{Path: s.dir.sub("ledger"), Remedy: damage.Rebuild, Err: ErrDataMissing}
	case errors.Is(err, ledger.ErrNotExist):
		return nil
	case err == nil && !installed(in.Meta, stores.Pending):
		err = in.CheckRaft(state.LastLog, state.SnapshotIndex, snapshot.Applied, state.Exists())
		if err != nil && !errors.As(err, new(*damage.Error)) {
			err = &damage.Error{Path: s.dir.sub("raft"), Remedy: damage.Rejoin, Err: err}
		}
	}
	if err := e.note(err); err != nil {
		return err
	}
	rebuilds := slices.IndexFunc(e.found, func(d *damage.Error) bool { return d.Remedy == damage.Rebuild && d.Path != s.dir.sub(formatFile) })
	if rebuilds < 0 || e.needs(damage.Rejoin) {
		return nil
	}
	err = s.canRebuild(manifest, state)
	if d, ok := errors.AsType[*damage.Error](err); ok && d.Path == e.found[rebuilds].Path {
		e.found = slices.Delete(e.found, rebuilds, rebuilds+1)
	}
	return e.note(err)
}

// installed reports whether a ledger has the state of a pending manifest, which confirmPending then confirms.
func installed(meta fsm.Meta, pending []raftstore.Manifest) bool {
	return slices.ContainsFunc(pending, func(p raftstore.Manifest) bool {
		m, err := fsm.DecodeManifest(p.Data)
		return err == nil && describes(m, meta)
	})
}

// describes reports whether a manifest is that of a ledger's position.
func describes(m *fsm.Manifest, meta fsm.Meta) bool {
	return m.Applied == meta.Applied && m.RaftEpoch == meta.RaftEpoch && m.Head == meta.Head
}

// checkOwnID returns a *damage.Error if the chain knows this node's incarnation under another ID. Before the
// inventory is in force, nothing else notices a changed bit in the key.
func (s *storage) checkOwnID() error {
	for _, server := range s.view().Configuration().Servers {
		if id, incarnation, _ := strings.Cut(server.ID, "."); incarnation == s.incarn && id != s.id {
			return &damage.Error{Path: s.dir.sub("identity/" + transport.KeyFile), Remedy: damage.Rejoin, Err: errors.New("it is not the key of node " + id)}
		}
	}
	return nil
}

// signingFiles returns the file system for the keys that sign checkpoints, and for what they have signed.
func (s *storage) signingFiles() durable.FS {
	if s.cfg.Platform.Signing != nil {
		return s.cfg.Platform.Signing
	}
	return s.dir.files
}
