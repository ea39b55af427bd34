package checkpoints

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/nodeapi"
)

// trouble remembers why this node makes or signs no checkpoint, and logs changes.
type trouble struct {
	log *slog.Logger

	mu sync.Mutex // guards the fields below
	// problem is why this node, as leader, could not make a checkpoint. refusals are the voters' reasons for not
	// signing the newest one, by node ID.
	problem  string
	refusals map[string]string
	// since is when the problem began. warned reports whether it was logged.
	since  time.Time
	warned bool
	// refused is the logged reason why this node refuses to sign. Cosigning resets it to "".
	refused string
}

func (t *trouble) status() Status {
	t.mu.Lock()
	defer t.mu.Unlock()
	return Status{nodeapi.CheckpointStatus{Problem: t.problem, Refusals: maps.Clone(t.refusals), Witnesses: make(map[string]string)}, t.since}
}

// cosigned ends a refusal.
func (t *trouble) cosigned() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.refused = ""
}

// worth is how long checkpoints may stall before the node logs a warning. A new cluster first
// waits for its voters to publish their keys.
const worth = 5 * time.Second

// note records the result of a round, and logs changes.
func (t *trouble) note(problem string, refusals map[string]string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case problem == "":
		if t.warned {
			t.log.Info("checkpoints resumed")
		}
		t.since = time.Time{}
		t.warned = false
	case t.since.IsZero():
		t.since = time.Now()
	case !t.warned && time.Since(t.since) >= worth:
		t.warned = true
		t.log.Warn("checkpoints stalled", "reason", problem)
	}
	t.problem = problem
	t.refusals = refusals
}

// alarm logs why this node refuses to sign, if another node or the disk is at fault. It logs
// each reason once until the node signs again, since the leader asks every second.
func (t *trouble) alarm(size uint64, err error) {
	alarming := []error{signing.ErrContradicts, ErrVerdict, signing.ErrBroken, atomicfile.ErrUnwritten, ErrNamed}
	i := slices.IndexFunc(alarming, func(k error) bool { return errors.Is(err, k) })
	if i < 0 {
		return
	}
	kind := alarming[i]
	t.mu.Lock()
	known := t.refused == kind.Error()
	t.refused = kind.Error()
	t.mu.Unlock()
	if !known {
		t.log.Error("refused to sign a checkpoint", "size", size, "error", err)
	}
}
