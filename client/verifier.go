package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/follow"
	"github.com/exonode/exonode/internal/text/textfile"
)

// Verifier remembers the largest head that it has checked, and verifies that every later head extends it. It
// detects a chain that was rewritten, truncated or forked, whichever node answers. It is safe for concurrent use.
//
// A Verifier trusts the first head unless the caller pins one. It checks only that the chain grows. To check the
// chain itself, run `exonode verify`, which reads every entry.
type Verifier struct {
	c    *Client
	path string // "" keeps the head in memory only

	mu      sync.Mutex // guards trusted; held while a head is checked
	trusted Head
}

// trustFile is the stored form of a head.
type trustFile struct {
	Format int        `json:"format"`
	Chain  chain.ID   `json:"chain"`
	Epoch  uint64     `json:"epoch"`
	Size   uint64     `json:"size"`
	Hash   chain.Hash `json:"hash"`
	Time   int64      `json:"time"`
	Root   chain.Hash `json:"root"`
}

const trustFormat = 1

// Verifier returns a verifier that starts from trusted. If that is the zero Head, it starts from the first head that
// a node returns.
func (c *Client) Verifier(trusted Head) *Verifier {
	return &Verifier{c: c, trusted: trusted}
}

// VerifierFile returns a verifier that keeps its head in a file, so that it survives restarts. It writes each new
// head before it returns it. If the file doesn't exist, the first head creates it.
func (c *Client) VerifierFile(path string) (*Verifier, error) {
	v := &Verifier{c: c, path: path}
	b, err := readTrustFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return v, nil
	}
	if err != nil {
		return nil, fmt.Errorf("client: read the trusted head: %w", err)
	}
	var t trustFile
	if err := json.Unmarshal(b, &t); err != nil {
		return nil, fmt.Errorf("client: %s has no trusted head: %w; remove the file to trust the next head", path, err)
	}
	if t.Format != trustFormat {
		return nil, fmt.Errorf("client: %s has format %d, want %d: it was written by another version", path, t.Format, trustFormat)
	}
	v.trusted = Head{Chain: t.Chain, Epoch: t.Epoch, Size: t.Size, Hash: t.Hash, Time: t.Time, Root: t.Root}
	return v, nil
}

// Trusted returns the largest head that was checked, or the zero Head before the first check.
func (v *Verifier) Trusted() Head {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.trusted
}

// VerifyHead fetches the head, and checks that its tree extends the trusted one and that its hash is the newest
// entry's. It returns the head and trusts it from then on. If the error is an *InconsistentError, the trusted head
// stays the same.
//
// VerifyHead always reads linearizably, whatever Config.Consistency says. Otherwise, a node that lags could look
// like a truncated chain.
func (v *Verifier) VerifyHead(ctx context.Context) (Head, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	told, ep, err := v.c.At(Linearizable).headFrom(ctx)
	if err != nil {
		return Head{}, err
	}
	if err := v.check(ctx, told, ep); err != nil {
		return Head{}, err
	}
	if told == v.trusted {
		return told, nil
	}
	if v.path != "" {
		if err := storeTrust(v.path, told); err != nil {
			return Head{}, fmt.Errorf("client: store the trusted head: %w", err)
		}
	}
	v.trusted = told
	return told, nil
}

func (h Head) position() follow.Position {
	return follow.Position{Chain: h.Chain, Epoch: h.Epoch, Size: h.Size}
}

// check compares a head from a node with the trusted one. Heads aren't signed, so there is no evidence
// for others, and a wrong proof is as bad as a fork. The caller holds v.mu.
func (v *Verifier) check(ctx context.Context, told Head, ep *endpoint) error {
	was := v.trusted
	bad := func(format string, args ...any) error {
		return &InconsistentError{Trusted: was, Told: told, Address: ep.address, Problem: fmt.Sprintf(format, args...)}
	}
	switch step := was.position().To(told.position()); {
	case was == Head{}:
	case step == follow.OtherLog:
		return bad("it is another chain")
	case step == follow.EarlierEpoch:
		return bad("its epoch went back from %d to %d", was.Epoch, told.Epoch)
	case step == follow.Lost:
		return bad("a recovery (epoch %d) lost %d entries", told.Epoch, was.Size-told.Size)
	case step == follow.Shorter:
		return bad("it shrank from %d to %d entries", was.Size, told.Size)
	case told.Size == was.Size && (told.Root != was.Root || told.Hash != was.Hash):
		return bad("it has the same size and another root")
	case told.Size == was.Size:
		return nil
	}
	// Ask the node that returned the head, because it has these entries. If it has restarted since, wait for it.
	r := v.c.At(Session)
	r.only = ep
	if was.Size > 0 {
		p, err := r.ConsistencyProof(ctx, was.Size, told.Size)
		if err != nil {
			return fmt.Errorf("get the proof that %d entries became %d: %w", was.Size, told.Size, err)
		}
		if err := chain.VerifyConsistency(was.Size, told.Size, was.Root, told.Root, p.Hashes); err != nil {
			return bad("its tree of %d entries does not begin with the trusted one of %d: %v", told.Size, was.Size, err)
		}
	}
	if told.Size == 0 {
		if told.Root != chain.EmptyRoot() {
			return bad("it is empty, but its root is not the empty tree's")
		}
		return nil
	}
	// The root doesn't cover the head's hash: check it against the newest entry.
	e, err := r.Get(ctx, told.Size-1)
	if err != nil {
		return fmt.Errorf("get the newest entry: %w", err)
	}
	if e.Hash != told.Hash || e.Header.ChainID != told.Chain {
		return &VerifyError{ep.address, e.Sequence, fmt.Sprintf("the head told is %v", told)}
	}
	return v.included(ctx, r, e, told)
}

// VerifyEntry fetches an entry and verifies that it is in the trusted tree. The entry must be below Trusted().Size;
// VerifyHead raises that.
func (v *Verifier) VerifyEntry(ctx context.Context, sequence uint64) (Entry, error) {
	trusted := v.Trusted()
	if sequence >= trusted.Size {
		return Entry{}, &api.Error{
			Code:    api.NotFound,
			Message: fmt.Sprintf("entry %d is beyond the trusted head of %d entries", sequence, trusted.Size),
			Hint:    "call VerifyHead first",
		}
	}
	r := v.c.At(Session)
	v.c.observe(trusted.Size)
	e, err := r.Get(ctx, sequence)
	if err != nil {
		return Entry{}, err
	}
	return e, v.included(ctx, r, e, trusted)
}

func (v *Verifier) included(ctx context.Context, r Reader, e Entry, h Head) error {
	p, err := r.InclusionProof(ctx, e.Sequence, h.Size)
	if err != nil {
		return fmt.Errorf("get the proof that entry %d is in the tree: %w", e.Sequence, err)
	}
	if err := chain.VerifyInclusion(chain.LeafHash(e.Record.Header), e.Sequence, h.Size, h.Root, p.Hashes); err != nil {
		return &VerifyError{"the cluster", e.Sequence, fmt.Sprintf("it is not in the tree of %d entries with root %v: %v", h.Size, h.Root, err)}
	}
	return nil
}

// storeTrust replaces the file atomically. After a crash, it has the old head or the new one.
func storeTrust(path string, h Head) error {
	b, err := json.MarshalIndent(trustFile{
		Format: trustFormat, Chain: h.Chain, Epoch: h.Epoch, Size: h.Size, Hash: h.Hash, Time: h.Time, Root: h.Root,
	}, "", "  ")
	if err != nil {
		return err
	}
	return replaceFile(path, append(b, '\n'))
}

// readTrustFile returns the text of a verifier's file, however it was saved. It stops after 1 MiB, in case
// the path names a device or another large file.
func readTrustFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(io.LimitReader(textfile.Reader(f), 1<<20))
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	return textfile.Text(b, path)
}
