package membership

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/atomicfile"
)

// promiseFile is the name of the store's file. A new version is written beside it first.
const promiseFile = "promise.json"

// Promises stores at most one promised proposal. Its answers are durable: a promise that was given
// survives any crash, and one that was released stays released. It is safe for concurrent use.
type Promises struct {
	dir string
	fs  atomicfile.FS

	// mu guards the fields below and the file.
	mu   sync.Mutex
	held *Proposal
	// closed is set if the node joins a cluster. It gives no new promises then.
	closed bool
	// broken is the first error of a write. The content of the disk is unknown then, so
	// promises can't be given or released until the store is opened again.
	broken error
}

// promiseRecord is the content of the file. Digest shows whether the file was changed
// after it was written.
type promiseRecord struct {
	Version  int        `json:"version"`
	Proposal Proposal   `json:"proposal"`
	Digest   chain.Hash `json:"digest"`
}

func (r promiseRecord) validate() error {
	if r.Version != 1 {
		return fmt.Errorf("version %d, want 1", r.Version)
	}
	if err := r.Proposal.validate(); err != nil {
		return err
	}
	if d := r.Proposal.Digest(); d != r.Digest {
		return fmt.Errorf("digest %s does not match the proposal", r.Digest)
	}
	return nil
}

// OpenPromises reads the promise in dir, which must exist. If fsys is nil, it uses the
// operating system's file system.
func OpenPromises(dir string, fsys atomicfile.FS) (*Promises, error) {
	fsys = atomicfile.OrOS(fsys)
	p := &Promises{dir: dir, fs: fsys}
	data, err := fsys.ReadFile(p.path())
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, fmt.Errorf("membership: read promise: %w", err)
	default:
		r, err := decode[promiseRecord](data)
		if err != nil {
			return nil, fmt.Errorf("membership: %s is damaged; if the cluster never formed, run `exonode reset` to remove it: %w", p.path(), err)
		}
		p.held = &r.Proposal
	}
	// A crash may have interrupted a rename or removal before the directory was synced. Sync it
	// now, before anything relies on what was read.
	if err := fsys.SyncDir(dir); err != nil {
		return nil, fmt.Errorf("membership: sync %s: %w", dir, err)
	}
	return p, nil
}

func (p *Promises) path() string { return filepath.Join(p.dir, promiseFile) }

// Held returns the promised proposal, or nil if there is none.
func (p *Promises) Held() *Proposal {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.held
}

// Promise gives a promise for a proposal if none is held. It returns the proposal that is held
// afterwards. If that is an earlier one, the error is ErrPromised. After Close, it is ErrRefused.
func (p *Promises) Promise(next Proposal) (Proposal, error) {
	if err := next.validate(); err != nil {
		return Proposal{}, fmt.Errorf("%w: proposal: %w", ErrMalformed, err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.broken != nil:
		return Proposal{}, p.broken
	case p.held != nil && p.held.Digest() == next.Digest():
		return *p.held, nil
	case p.held != nil:
		return *p.held, fmt.Errorf("%w, by %s", ErrPromised, p.held.Proposer().NodeID)
	case p.closed:
		return Proposal{}, fmt.Errorf("%w: this node is joining a cluster", ErrRefused)
	}
	data, err := json.Marshal(promiseRecord{Version: 1, Proposal: next, Digest: next.Digest()})
	if err != nil {
		return Proposal{}, fmt.Errorf("membership: encode promise: %w", err)
	}
	// After a crash in Replace, the promise may or may not be on disk, but no peer has learned of it.
	if err := atomicfile.Replace(p.fs, p.path(), data); err != nil {
		p.broken = fmt.Errorf("membership: write promise: %w", err)
		return Proposal{}, p.broken
	}
	p.held = &next
	return next, nil
}

// Release gives up the promise with this digest. It does nothing if another promise
// or none is held.
func (p *Promises) Release(digest chain.Hash) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.broken != nil {
		return p.broken
	}
	if p.held == nil || p.held.Digest() != digest {
		return nil
	}
	if _, err := atomicfile.Remove(p.fs, p.path()); err != nil {
		p.broken = fmt.Errorf("membership: clear promise: %w", err)
		return p.broken
	}
	p.held = nil
	return nil
}

// Close rejects new promises until the store is opened again. It returns ErrPromised if a
// promise is held, and fails if one may be on disk. A node calls it before it joins a cluster, so
// that it can't belong to two.
func (p *Promises) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.broken != nil {
		return p.broken
	}
	if p.held != nil {
		return fmt.Errorf("%w, by %s", ErrPromised, p.held.Proposer().NodeID)
	}
	p.closed = true
	return nil
}

// ResetPromise removes the promise in dir, even a damaged one, and reports whether there was one.
// It is for operators who know that the proposer is lost for good. The node must not be running.
// Once raft state exists, it returns ErrHasState, since the promise may have been fulfilled.
func ResetPromise(dir string, fsys atomicfile.FS, hasState bool) (bool, error) {
	if hasState {
		return false, fmt.Errorf("%w: its promise can no longer be reset", ErrHasState)
	}
	existed, err := atomicfile.Remove(atomicfile.OrOS(fsys), filepath.Join(dir, promiseFile))
	if err != nil {
		return false, fmt.Errorf("membership: reset promise: %w", err)
	}
	return existed, nil
}
