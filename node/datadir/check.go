package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/files/diskqueue"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/transport"
)

// Rejoin describes a damaged node that asks to give up its state, as far as its intact files do.
type Rejoin struct {
	Damage *damage.Error
	// NodeID and Incarnation are "" if their files are damaged.
	NodeID, Incarnation string
	// Joining is set if the node has no raft state.
	Joining bool
	// Trees are the trees that the node still knows its chain to contain.
	Trees []signing.Head
	// Addrs are the last known addresses of the other members.
	Addrs []string
}

// findings are what a start learns about the data directory before it changes anything.
type findings struct {
	Rejoin
	// found has the damage, with that which needs a rejoin first.
	found []*damage.Error
	peers lastPeers
	// stores describes raft's stores. It is nil if they are damaged.
	stores *raftstore.Inspection
}

// request describes the node for the leader, which decides whether it may join again.
func (e *findings) request() Rejoin {
	r := e.Rejoin
	r.Damage = e.found[0]
	r.Addrs = e.peers.Addrs
	return r
}

// note adds damage, unless its file is already known to need that remedy. It returns any other error.
func (e *findings) note(err error) error {
	d, ok := errors.AsType[*damage.Error](err)
	if !ok {
		return err
	}
	same := func(other *damage.Error) bool {
		return other.Path == d.Path && other.Remedy == d.Remedy && other.Intact == d.Intact
	}
	if slices.ContainsFunc(e.found, same) {
		return nil
	}
	if d.Remedy == damage.Rejoin && !e.withoutBar().needs(damage.Rejoin) {
		e.found = slices.Insert(e.found, 0, d)
	} else {
		e.found = append(e.found, d)
	}
	return nil
}

func (e *findings) add(found ...*damage.Error) {
	for _, d := range found {
		_ = e.note(d) // it is damage
	}
}

func (e *findings) needs(remedy damage.Remedy) bool {
	return slices.ContainsFunc(e.found, func(d *damage.Error) bool { return d.Remedy == remedy })
}

func (e *findings) has(path string) bool {
	return slices.ContainsFunc(e.found, func(d *damage.Error) bool { return d.Path == path })
}

// check checks every file that a start relies on, and that the files agree. It changes nothing. known is
// damage that was found in another way. Errors are about anything but damage.
func (d *Dir) check(known []*damage.Error) (*findings, error) {
	e := new(findings)
	e.add(known...)
	for _, r := range layout {
		if r.check == nil {
			continue
		}
		if err := r.check(d, e); err != nil {
			return nil, err
		}
	}
	return e, nil
}

// checkSums loads the checksum list, and checks the small files.
func (d *Dir) checkSums(e *findings) error {
	if !d.NoChecksums {
		err := d.loadSums()
		if err := e.note(err); err != nil {
			return AccessError(d.DataDir, err)
		}
	}
	return d.checkSmallFiles(e)
}

// checkHistory reads what earlier runs have left: their repairs, their peers, and the trees that they signed.
func (d *Dir) checkHistory(e *findings) (err error) {
	if d.repairs, err = readRepairLog(d); err != nil {
		return err
	}
	e.peers = d.readPeers()
	e.NodeID = e.peers.NodeID
	e.Trees = checkpoints.SignedTrees(d.Path(SignedDir), d.SigningFiles())
	// A start reads only the ends of the ledger, so it relies on what the previous run found there.
	if r := d.repairs.get().Found; r != nil && strings.HasPrefix(r.File, ledgerDir) {
		bad := d.foundBefore(r)
		canRejoin := bad.Remedy == damage.Rejoin && !e.peers.alone()
		if bad.Remedy == damage.Rebuild || canRejoin {
			e.add(bad)
		}
	}
	return nil
}

// checkRaft checks raft's stores.
func (d *Dir) checkRaft(e *findings) (err error) {
	e.stores, err = raftstore.Inspect(d.raftConfig())
	if errors.Is(err, raftstore.ErrBackend) && e.has(d.Path(backendFile)) {
		err = nil
	}
	return e.note(err)
}

// foundBefore returns the damage that a previous run has described.
func (d *Dir) foundBefore(r *catalog.ClusterRepair) *damage.Error {
	return &damage.Error{Path: d.Path(r.File), Remedy: damage.Remedy(r.Remedy), Err: errors.New(r.Found)}
}

// checkSmallFiles checks the files in the checksum list. It may run while the node does.
func (d *Dir) checkSmallFiles(e *findings) error {
	found, err := d.files.Check()
	if err != nil {
		return AccessError(d.DataDir, err)
	}
	e.add(found...)
	return nil
}

// checkOutbox may run while the node does. A node creates its outbox before its
// checksum list, so the list shows that one must exist.
func (d *Dir) checkOutbox(e *findings) error {
	dir := d.Path(OutboxDir)
	err := diskqueue.Check(dir, d.OutboxOptions)
	corrupt, isCorrupt := errors.AsType[*diskqueue.CorruptError](err)
	missing := errors.Is(err, fs.ErrNotExist)
	switch {
	case isCorrupt:
		return e.note(&damage.Error{Path: filepath.Join(dir, corrupt.File), Remedy: damage.Reset, Err: errors.New(corrupt.What)})
	case missing && d.files.InForce():
		return e.note(&damage.Error{Path: dir, Remedy: damage.Reset, Err: errors.New("its segments are missing")})
	case missing || err == nil:
		return nil
	}
	return AccessError(dir, err)
}

// checkIdentity reads the node's key and incarnation. If raft has state, both must exist.
func (d *Dir) checkIdentity(e *findings) error {
	keyErr := d.checkIdentityFile(e, keyFile, func(dir string) error {
		id, err := transport.LoadIdentity(dir)
		if err == nil {
			e.NodeID = id.NodeID()
		}
		return err
	})
	incarnationErr := d.checkIdentityFile(e, incarnationFile, func(dir string) (err error) {
		e.Incarnation, err = transport.LoadIncarnation(dir)
		return err
	})
	return errors.Join(keyErr, incarnationErr)
}

// checkIdentityFile loads the key or the incarnation, unless its file is known to be damaged.
func (d *Dir) checkIdentityFile(e *findings, name string, load func(dir string) error) error {
	required := e.stores == nil || e.stores.State.Exists()
	path := d.Path(name)
	info, err := os.Stat(path)
	missing := errors.Is(err, fs.ErrNotExist)
	switch {
	case e.has(path):
		return nil
	case missing && !required:
		return nil
	case missing:
		return e.note(&damage.Error{Path: path, Remedy: damage.Rejoin, Err: errMissing})
	case err != nil:
		return AccessError(path, err)
	}
	err = load(filepath.Dir(path))
	if err == nil {
		return nil
	}
	openToOthers := info.Mode().Perm()&0o077 != 0
	if errors.Is(err, fs.ErrPermission) || openToOthers { // wrong permissions are no damage
		return err
	}
	return e.note(&damage.Error{Path: path, Remedy: damage.Rejoin, Err: err})
}

// checkLedger checks the ledger, by itself and against raft's stores.
func (d *Dir) checkLedger(e *findings) error {
	stores := e.stores
	var manifest []byte
	var snapshot fsm.Manifest
	if stores != nil && stores.Manifest != nil {
		manifest = stores.Manifest.Data
		m, err := fsm.DecodeManifest(manifest)
		if err != nil {
			return err
		}
		snapshot = *m
		e.Trees = append(e.Trees, signing.Head{Size: m.Head.Size, Root: m.Root})
	}
	in, err := d.inspectLedger(manifest)
	if in != nil && in.Meta.Head.Size > 0 {
		e.Trees = append(e.Trees, signing.Head{Size: in.Meta.Head.Size, Root: in.Meta.Root})
	}
	if stores == nil {
		_ = e.note(err) // the node rejoins anyway
		return nil
	}
	e.add(stores.Droppable...)
	state := stores.State
	if !stores.Summed && state.Exists() && d.files.InForce() {
		e.add(&damage.Error{Path: d.Path(AppliedFile), Remedy: damage.Reset, Err: errors.New("it is missing, or has lost its checksum")})
	}
	e.Joining = !state.Exists() && len(e.Trees) == 0
	switch {
	case errors.Is(err, ledger.ErrNotExist) && state.Exists():
		err = &damage.Error{Path: d.Path(ledgerDir), Remedy: damage.Rebuild, Err: ErrDataMissing}
	case errors.Is(err, ledger.ErrNotExist):
		return nil
	case err == nil && !installed(in.Meta, stores.Pending):
		err = in.CheckRaft(state.LastLog, state.SnapshotIndex, snapshot.Applied, state.Exists())
		if err != nil && !errors.As(err, new(*damage.Error)) {
			err = &damage.Error{Path: d.Path(RaftDir), Remedy: damage.Rejoin, Err: err}
		}
	}
	if err := e.note(err); err != nil {
		return err
	}
	return d.checkRebuild(e, manifest, state)
}

// checkRebuild checks that the ledger can be rebuilt, if the findings call for that. If the obstacle is in the same file,
// it replaces the finding.
func (d *Dir) checkRebuild(e *findings, manifest []byte, state raftstore.State) error {
	i := slices.IndexFunc(e.found, func(bad *damage.Error) bool {
		return bad.Remedy == damage.Rebuild && bad.Path != d.Path(formatFile)
	})
	if i < 0 || e.needs(damage.Rejoin) {
		return nil
	}
	err := d.canRebuild(manifest, state)
	if bad, ok := errors.AsType[*damage.Error](err); ok && bad.Path == e.found[i].Path {
		e.found = slices.Delete(e.found, i, i+1)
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
// checksum list is in force, nothing else notices a changed bit in the key.
func (d *Dir) checkOwnID() error {
	for _, server := range d.FSM.View().Configuration().Servers {
		if id, incarnation, _ := strings.Cut(server.ID, "."); incarnation == d.Incarnation && id != d.Identity.NodeID() {
			return &damage.Error{Path: d.Path(keyFile), Remedy: damage.Rejoin, Err: errors.New("it is not the key of node " + id)}
		}
	}
	return nil
}
