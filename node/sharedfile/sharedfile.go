// Package sharedfile keeps a small value that all members should know, but that doesn't belong in the
// chain. Each node stores its copy in a file, and merges it with those of its peers. There is no
// consensus: a crash can lose the changes since the last Agree. Packages tokenuse, webhook and forward use it.
package sharedfile

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/timing/wait"
)

const (
	// pause is the minimum time between two writes of the file.
	pause = time.Second
	// syncEvery is the interval at which peers that missed a change catch up.
	syncEvery = time.Minute
	// syncFor limits how long Sync waits for a peer.
	syncFor = time.Second / 2
)

// Config connects a Value with its node. Its functions must be safe for concurrent use.
type Config[T any] struct {
	// Path is the file, which holds the value as JSON.
	Path string
	// FS accesses the file. nil means the operating system's.
	FS atomicfile.FS
	// Peers returns the node IDs of the other members.
	Peers func() []string
	// Voters returns the node IDs of the other voters, and whether this node is one. Only Agree needs it.
	Voters func() (others []string, self bool)
	// Exchange calls Add or Keep on a peer, and returns the result.
	Exchange func(ctx context.Context, nodeID string, mine T) (T, error)
	Log      *slog.Logger
	// Pause, if not nil, can lengthen the time between two of Run's exchanges. It suits a large value that Agree passes on anyway.
	Pause func() time.Duration
}

// Value is this node's copy of a shared value. It is safe for concurrent use.
type Value[T any] struct {
	cfg     Config[T]
	merge   func(a, b T) T
	changed chan struct{}
	mu      sync.Mutex // serialises Add
	current atomic.Pointer[T]
	writing sync.Mutex // guards saved and the file
	saved   *T
	// calls has a channel per peer, which is full while Agree calls that peer.
	calls sync.Map
}

// Open reads a value from its file. If that fails, it starts from zero, and peers supply the rest.
// merge must be commutative, associative and idempotent, and must not change its arguments.
func Open[T any](cfg Config[T], merge func(a, b T) T) *Value[T] {
	v := &Value[T]{cfg: cfg, merge: merge, changed: make(chan struct{}, 1), saved: new(T)}
	b, err := atomicfile.OrOS(cfg.FS).ReadFile(cfg.Path)
	if err == nil {
		err = json.Unmarshal(b, v.saved)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		cfg.Log.Warn("failed to read a file; using the copies of other nodes", "file", cfg.Path, "error", err)
		v.saved = new(T)
	}
	v.current.Store(v.saved)
	return v
}

// Get returns the value without waiting. The caller must not change it.
func (v *Value[T]) Get() T { return *v.current.Load() }

// Add merges news into the value, and returns the result. It waits for neither disk nor network.
func (v *Value[T]) Add(news T) T {
	v.mu.Lock()
	defer v.mu.Unlock()
	merged := v.merge(v.Get(), news)
	if !reflect.DeepEqual(merged, v.Get()) {
		v.current.Store(&merged)
		wait.Wake(v.changed, struct{}{})
	}
	return merged
}

// Sync exchanges the value with all peers that respond quickly.
func (v *Value[T]) Sync(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, syncFor)
	defer cancel()
	var wg sync.WaitGroup
	for _, peer := range v.cfg.Peers() {
		wg.Go(func() {
			if theirs, err := v.cfg.Exchange(ctx, peer, v.Get()); err == nil {
				v.Add(theirs)
			}
		})
	}
	wg.Wait()
}

// Run saves changes and passes them on, until ctx ends.
func (v *Value[T]) Run(ctx context.Context) error {
	defer v.save()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-v.changed:
		case <-time.After(syncEvery):
		}
		v.save()
		v.Sync(ctx)
		rest := pause
		if v.cfg.Pause != nil {
			rest = max(rest, v.cfg.Pause())
		}
		wait.For(ctx, rest)
	}
}

func (v *Value[T]) save() {
	if err := v.write(); err != nil {
		v.cfg.Log.Warn("failed to write a file; will retry", "file", v.cfg.Path, "error", err)
	}
}

// write brings the file up to date.
func (v *Value[T]) write() error {
	v.writing.Lock()
	defer v.writing.Unlock()
	current := v.current.Load()
	if current == v.saved {
		return nil
	}
	b, err := json.Marshal(current)
	if err == nil {
		err = atomicfile.Replace(atomicfile.OrOS(v.cfg.FS), v.cfg.Path, b)
	}
	if err == nil {
		v.saved = current
	}
	return err
}
