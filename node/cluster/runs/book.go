package runs

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/transport"
)

// Mark describes a run. Nodes store it, and send it to each other, as JSON.
type Mark struct {
	// Number rises with each run on one disk. ID is random, so runs on two copies differ even if their numbers don't.
	Number uint64 `json:"number"`
	ID     string `json:"id"`
	// Index is a committed index of Raft's log that the run has synced. No crash or later leader removes that entry.
	// In the list of a node's own runs, Index is where the log ended when the run began.
	Index uint64 `json:"index"`
	// Addr is the run's peer address.
	Addr string `json:"address,omitempty"`
}

// Config connects a Book with its node. Its functions must be safe for concurrent use.
type Config struct {
	FS   atomicfile.FS
	Path string
	// LogEnd is the last index of Raft's log, before Raft starts.
	LogEnd uint64
	// Rules returns the rules version in force. Self returns this run's Mark.Index and Mark.Addr.
	Rules func() uint64
	Self  func() (index uint64, addr string)
	// API returns this run's Card.API.
	API func() string
	// Counted is called with each card of a run that this node counts.
	Counted func(transport.Peer, Card)
	// Member reports whether a server belongs to the cluster.
	Member func(raft.ServerID) bool
	// Ask calls Answer at an address. It fails if the process there isn't that node.
	Ask func(ctx context.Context, nodeID, addr string, seen Mark) (Answer, error)
	// Recheck closes the connections that Check refuses.
	Recheck func()
	// HasLeader reports whether this node leads, or has just heard from its leader.
	HasLeader func() bool

	// Barred is set if an earlier run was barred. This run then leaves the file as it is, and counts no peer.
	Barred bool
	// Bar stores an accusation, and Stop stores that the process at an address has this node's seat. Each returns a
	// function that ends the run, if it must end. They may be called more than once.
	Bar  func(Accusation) (end func())
	Stop func(rival string) (end func())
	// Report is called for each meeting with a process that this node doesn't count.
	Report func(Report)
}

const (
	// keptRuns limits the list of a node's own runs. The mark of an earlier run is compared only by its index.
	keptRuns = 64
	// saveEvery is the shortest time between two writes of the peers' marks.
	saveEvery = 2 * time.Second
)

// file is what a Book stores.
type file struct {
	Own  []Mark                 `json:"own"` // oldest first
	Seen map[raft.ServerID]Mark `json:"seen"`
}

// Book keeps a node's own runs, and its marks of the other members. It implements transport.Runs.
type Book struct {
	cfg     Config
	id      string        // of this run
	changed chan struct{} // tells Keep that a mark has changed
	writing chan struct{} // full while the file is written
	// begun is set once this run is on disk, as the last of Own. barred is set once it has lost its seat.
	begun, barred atomic.Bool

	mu sync.RWMutex // guards the fields below
	file
	announced uint64 // the highest index that this run has announced
	// challenges has the recent challenges.
	challenges map[challengeKey]*challenge
}

// Open reads the file, if there is one.
func Open(cfg Config) (*Book, error) {
	b := &Book{
		cfg:        cfg,
		id:         rand.Text(),
		changed:    make(chan struct{}, 1),
		writing:    make(chan struct{}, 1),
		file:       file{Seen: make(map[raft.ServerID]Mark)},
		challenges: make(map[challengeKey]*challenge),
	}
	b.barred.Store(cfg.Barred)
	data, err := cfg.FS.ReadFile(cfg.Path)
	if err == nil {
		err = json.Unmarshal(data, &b.file)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read %s: %w", cfg.Path, err)
	}
	// The first number comes from the clock. So if the file is lost, the peers' marks count as those of earlier runs.
	number := uint64(max(time.Now().UnixMilli(), 1))
	if n := len(b.Own); n > 0 {
		number = b.Own[n-1].Number + 1
	}
	b.Own = b.Own[max(len(b.Own)-keptRuns, 0):]
	b.Own = append(b.Own, Mark{Number: number, ID: b.id, Index: cfg.LogEnd})
	return b, nil
}

// Begin puts this run on disk, unless it is there. No peer counts a run before that.
func (b *Book) Begin() error {
	if b.begun.Load() || b.cfg.Barred {
		return nil
	}
	return b.save(false)
}

// save writes the file. Unless again is set, it does so only once.
func (b *Book) save(again bool) error {
	b.writing <- struct{}{}
	defer func() { <-b.writing }()
	if b.begun.Load() && !again {
		return nil
	}
	b.mu.RLock()
	data, err := json.Marshal(b.file)
	b.mu.RUnlock()
	if err == nil {
		err = atomicfile.Replace(b.cfg.FS, b.cfg.Path, data)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", b.cfg.Path, err)
	}
	b.begun.Store(true)
	return nil
}

// Keep saves the peers' marks until ctx ends, and then once more. A mark that a crash loses can't cause an alarm.
func (b *Book) Keep(ctx context.Context, failed func(error)) {
	for wait.On(ctx, b.changed) || len(b.changed) > 0 {
		ended := ctx.Err() != nil
		if err := b.save(true); err != nil {
			failed(err)
		}
		if ended {
			return
		}
		wait.For(ctx, saveEvery)
	}
}

// Self returns this run's mark, which the caller may announce.
func (b *Book) Self() Mark {
	index, addr := b.cfg.Self()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.announced = max(b.announced, index)
	return Mark{Number: b.Own[len(b.Own)-1].Number, ID: b.id, Index: b.announced, Addr: addr}
}

// Mark returns this node's mark of a member, or the zero value.
func (b *Book) Mark(server raft.ServerID) Mark {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.Seen[server]
}

// Covers reports whether this node's disk has everything that a mark has seen of it.
func (b *Book) Covers(m Mark) bool {
	b.mu.RLock()
	defer b.mu.RUnlock()
	// The log's end during the mark's run is known from the start of the next run. Without a next run, the mark is of
	// this run. Even that can go back, if a virtual machine's memory is reverted too.
	next := len(b.Own)
	logEnd := max(b.announced, b.cfg.LogEnd)
	if i := slices.IndexFunc(b.Own, func(own Mark) bool { return own.Number > m.Number }); i >= 0 {
		next = i
		logEnd = b.Own[i].Index
	}
	predatesList := next == 0
	hasRun := predatesList || b.Own[next-1].ID == m.ID
	return hasRun && m.Index <= logEnd
}

// Follows reports whether this node's disk lists a run before this one. If that run still answers, this one is a copy.
func (b *Book) Follows(m Mark) bool {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return m.ID != b.id && slices.ContainsFunc(b.Own, func(own Mark) bool { return own.ID == m.ID })
}

// Previous returns a mark of this node's disk as the previous run left it.
func (b *Book) Previous() (m Mark) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if n := len(b.Own); n > 1 {
		m = b.Own[n-2]
	}
	m.Index = b.cfg.LogEnd
	return m
}

// errChanged ends a meeting whose outcome is out of date. The next connection has a new one.
var errChanged = errors.New("another process of that node was heard meanwhile")

// count makes a run the one that this node counts for a server. before is the mark on which the caller has based its
// decision. count refuses a new run if the mark has changed since.
func (b *Book) count(server raft.ServerID, before, run Mark) error {
	b.mu.Lock()
	current := b.Seen[server]
	isNewRun := run.ID != current.ID
	markChanged := current.ID != before.ID || current.Index != before.Index
	if isNewRun && markChanged {
		b.mu.Unlock()
		return errChanged
	}
	run.Index = max(run.Index, current.Index)
	b.Seen[server] = run
	servers := slices.Collect(maps.Keys(b.Seen))
	b.mu.Unlock()

	if isNewRun {
		b.cfg.Recheck()
		b.forgetNonMembers(servers)
	}
	if run != current {
		wait.Wake(b.changed, struct{}{})
	}
	return nil
}

// forgetNonMembers deletes the marks of those servers that have left the cluster. The caller must not hold b.mu.
func (b *Book) forgetNonMembers(servers []raft.ServerID) {
	for _, s := range slices.DeleteFunc(servers, b.cfg.Member) {
		b.mu.Lock()
		delete(b.Seen, s)
		b.mu.Unlock()
	}
}

// From implements transport.Runs.
func (*Book) From() uint64 { return gates.RunRules }

// Check implements transport.Runs.
func (b *Book) Check(peer transport.Peer, run string) error {
	predatesMeetings := run == "" && b.cfg.Rules() < gates.RunRules
	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.barred.Load() {
		return transport.ErrOtherProcess
	}
	isCounted := run != "" && b.Seen[peer.ServerID].ID == run
	if isCounted || predatesMeetings {
		return nil
	}
	return transport.ErrOtherProcess
}
