package signing

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/tlogwitness"
)

// Errors of Witness.Add, in addition to ErrNotTheLog and Memory's.
var (
	// ErrUnknownLog: the witness is not configured for the checkpoint's origin.
	ErrUnknownLog = errors.New("this witness does not know the log")
	// ErrRequest: the request is invalid for every log.
	ErrRequest = errors.New("invalid request")
)

// SizeError reports that the request doesn't start from the last cosigned tree.
type SizeError struct {
	// Size is the size of that tree, or 0 if there is none.
	Size uint64
}

// Error implements error.
func (e *SizeError) Error() string { return fmt.Sprintf("the witness has size %d", e.Size) }

// Witness cosigns checkpoints of logs that it has no copy of, based on consistency proofs
// (c2sp.org/tlog-witness). It has separate keys, since its signature only says that it has seen a
// single history of the log, not that it knows the entries. Safe for concurrent use.
type Witness struct {
	cosigningKeys
	mu     sync.Mutex // makes the size check and the update of memory one step
	memory *Memory
	logs   atomic.Pointer[[]checkpoint.Key]
}

// NewWitness returns a witness for the logs with the given keys. A log may have several keys. The
// memory must not be shared with other signers.
func NewWitness(m *Memory, logs []checkpoint.Key, now func() time.Time, signers ...*checkpoint.Signer) (*Witness, error) {
	keys, err := newCosigningKeys(signers, now)
	if err != nil {
		return nil, err
	}
	w := &Witness{cosigningKeys: keys, memory: m}
	w.SetLogs(logs)
	return w, nil
}

// SetLogs replaces the keys of the logs. What the witness has cosigned still binds it.
func (w *Witness) SetLogs(logs []checkpoint.Key) { w.logs.Store(new(slices.Clone(logs))) }

// Add cosigns a checkpoint. One of the log's keys must have signed the checkpoint, and its tree
// must extend the last cosigned one. Add records the tree on disk before it signs. The error
// wraps ErrUnknownLog, ErrNotTheLog, ErrRequest, chain.ErrProof, ErrContradicts, durable.ErrUnwritten or
// ErrBroken, or is a *SizeError.
func (w *Witness) Add(r *tlogwitness.Request) ([]checkpoint.Signature, error) {
	p := &r.Note.Checkpoint
	keys := slices.DeleteFunc(slices.Clone(*w.logs.Load()), func(k checkpoint.Key) bool { return k.Name != p.Origin })
	if len(keys) == 0 {
		return nil, fmt.Errorf("signing: %w: %q", ErrUnknownLog, p.Origin)
	}
	signed, err := r.Note.Verify(keys...)
	if err != nil || len(signed) == 0 {
		return nil, errors.Join(fmt.Errorf("signing: %w: %s", ErrNotTheLog, p.Origin), err)
	}
	if r.Old > p.Size {
		return nil, fmt.Errorf("signing: %w: the old size %d is greater than the checkpoint's size %d", ErrRequest, r.Old, p.Size)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	last, _ := w.memory.Last(p.Origin)
	if last.Size != r.Old {
		return nil, &SizeError{last.Size}
	}
	if (r.Old == 0 || r.Old == p.Size) && len(r.Proof) > 0 {
		return nil, fmt.Errorf("signing: %w: a proof from size %d to %d must have no hashes", chain.ErrProof, r.Old, p.Size)
	}
	err = w.memory.Advance(p.Origin, Head{Size: p.Size, Root: p.Root}, func(last Head) error {
		return chain.VerifyConsistency(last.Size, p.Size, last.Root, p.Root, r.Proof)
	})
	if err != nil {
		return nil, err
	}
	return w.sign(p)
}
