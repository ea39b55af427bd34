package backupstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/bucket"
)

// Source is one node's chain, up to a fixed end.
type Source struct {
	// Name identifies the node in errors.
	Name  string
	Chain chain.ID
	Epoch uint64
	End   Point
	// NotFinal is nil if a final checkpoint covers End, and End has every event that was acknowledged before.
	NotFinal error
	// Clock is the node's. It doesn't jump with this host's, and still runs after Close.
	Clock func() time.Time
	// First reads the chain's first entry, which may be in the archive.
	First func() (FirstEntry, error)
	// Rival describes a cluster of another epoch that takes events at the writer's addresses too, or is "".
	Rival string
	// Tiles needn't be trusted.
	Tiles chain.TileReader
	// Write verifies the entries that follow a tree, and writes them as a part of package backup. The part ends at End,
	// or later if a payload is erased meanwhile. The result describes only that part.
	Write func(ctx context.Context, w io.Writer, after *chain.Tree) (Contents, error)
	// Report tells this node the state of the backup.
	Report func(context.Context, api.BackupReport) error
	// Avoid asks for another node next time, since this one may have caused a failure.
	Avoid func()
	Close func()
}

// proves reports whether a later point continues an earlier one.
func (src *Source) proves(earlier, later Point) (bool, error) {
	if earlier.Size >= later.Size {
		return earlier == later, nil
	}
	proof, err := chain.ConsistencyProof(earlier.Size, later.Size, src.Tiles)
	if err != nil {
		return false, fmt.Errorf("read the tree of %s: %w", src.Name, err)
	}
	return chain.VerifyConsistency(earlier.Size, later.Size, earlier.Root, later.Root, proof) == nil, nil
}

// ErrHistory means that a node's chain doesn't continue the backups. Try another node, or write to another location.
var ErrHistory = errors.New("the chain doesn't continue the backup")

// treeAfter returns the tree at the end of a series, if the chain has it.
func (src *Source) treeAfter(s *Series) (*chain.Tree, error) {
	end := s.end()
	if src.End.Size < end.Size {
		return nil, fmt.Errorf("%w: %s has %d entries, but series %s has %d", ErrHistory, src.Name, src.End.Size, s.ID, end.Size)
	}
	tree, err := chain.OpenTree(end.Size, src.Tiles)
	if err != nil {
		return nil, fmt.Errorf("read the tree of %s: %w", src.Name, err)
	}
	if tree.Root() != end.Root {
		return nil, fmt.Errorf("%w: %s has another history than series %s", ErrHistory, src.Name, s.ID)
	}
	return tree, nil
}

func randomName() string { return strings.ToLower(rand.Text()[:8]) }

// begin creates a series without parts, beside the others. damaged has the IDs of those that are known to be damaged.
func begin(ctx context.Context, store bucket.Store, keys Keys, src *Source, others []Series, damaged []string, now time.Time) (Series, error) {
	now = now.UTC()
	first, err := src.First()
	if err != nil {
		return Series{}, err
	}
	s := Series{
		ID:        now.Format(idTime) + "-" + randomName(),
		header:    header{Chain: src.Chain, Epoch: src.Epoch, Began: now, Base: src.End, Keys: keys.fingerprints, First: &first, Damaged: damaged},
		encrypted: len(keys.fingerprints) > 0,
	}
	for _, other := range others {
		if !other.named().Before(s.named()) {
			s.After = append(s.After, other.ID)
		}
		if other.damage != nil {
			continue
		}
		if other.Chain != s.Chain {
			return s, fmt.Errorf("%w: series %s belongs to another cluster than %s", ErrHistory, other.ID, src.Name)
		}
		if other.Epoch == s.Epoch {
			if _, err := src.treeAfter(&other); err != nil {
				return s, err
			}
			continue
		}
		included, err := src.proves(other.end(), src.End)
		if err != nil {
			return s, err
		}
		if included {
			s.Includes = append(s.Includes, other.end())
		}
	}
	return s, createRecord(ctx, store, s.headerName(), s.header)
}

// errReadBack means that a part was uploaded in vain. Don't try again too soon, since the store keeps each attempt.
var errReadBack = errors.New("read the new part back")

// extend adds a part, unless nothing is new. After an error, the store may have the part all the same.
func (s *Series) extend(ctx context.Context, store bucket.Store, keys Keys, src *Source, now func() time.Time) error {
	tree, err := src.treeAfter(s)
	if err != nil {
		return err
	}
	if s.parts == 0 {
		tree = new(chain.Tree)
	}
	becameFinal := src.NotFinal == nil && !s.last.Final
	if tree.Size() == src.End.Size && !becameFinal {
		return nil
	}
	next := index{File: s.name("data", s.parts) + "-" + randomName() + ".zst"}
	next.Since = cmp.Or(s.last.Since, now().UTC())
	if len(s.Keys) > 0 {
		next.File += ".age"
	}
	err = upload(ctx, store, &next, func(ctx context.Context, w io.Writer) error {
		return keys.pack(w, func(w io.Writer) (err error) {
			next.Contents, err = src.Write(ctx, w, tree)
			return err
		})
	})
	if err != nil {
		return err
	}
	if err := next.check(ctx, store); err != nil {
		return fmt.Errorf("%w: %v", errReadBack, err) // the series itself isn't damaged
	}
	next.Total = s.last.Total + next.Bytes
	next.Locked = s.last.Locked
	next.Lost += s.last.Lost
	next.LastLoss = cmp.Or(next.LastLoss, s.last.LastLoss)
	next.Written = now().UTC()
	// This is the commit point. A crash before it leaves a file that readers ignore, and that is deleted with the series.
	if err := createRecord(ctx, store, s.indexName(s.parts), next); err != nil {
		return err
	}
	s.parts++
	s.last = next
	s.unindexed = false
	return nil
}

// pack compresses and encrypts what write writes.
func (k Keys) pack(w io.Writer, write func(io.Writer) error) error {
	if len(k.recipients) == 0 {
		return compress(w, newEncoder, write)
	}
	encrypted, err := age.Encrypt(w, k.recipients...)
	if err != nil {
		return err
	}
	if err := compress(encrypted, newEncoder, write); err != nil {
		return err
	}
	return encrypted.Close()
}

// upload streams a part to the store, and sets its size and digest.
func upload(ctx context.Context, store bucket.Store, part *index, write func(context.Context, io.Writer) error) error {
	writing, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	r, w := io.Pipe()
	sent := &digester{r: r, hash: sha256.New()}
	uploaded := make(chan error, 1)
	go func() {
		err := store.Put(ctx, part.File, sent, -1, time.Time{})
		stop(err)
		r.CloseWithError(err)
		uploaded <- err
	}()
	err := write(writing, w)
	if err != nil {
		stop(err)
	}
	w.CloseWithError(err)
	if failed := <-uploaded; failed != nil || err != nil {
		return context.Cause(writing) // the first failure has caused the other
	}
	part.Bytes = sent.bytes
	part.SHA256 = hex.EncodeToString(sent.hash.Sum(nil))
	return nil
}
