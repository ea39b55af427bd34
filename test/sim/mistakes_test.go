package sim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
)

// situation is something that the seeds of TestMistakes must bring about.
type situation string

// situations lists them all.
var situations []situation

func newSituation(text string) situation {
	situations = append(situations, situation(text))
	return situation(text)
}

var (
	evicted      = newSituation("a node evicted a segment")
	redacted     = newSituation("a payload was redacted")
	expired      = newSituation("a payload expired")
	held         = newSituation("a hold was placed")
	restarted    = newSituation("a node restarted")
	leaderMoved  = newSituation("the leader changed")
	archiveWas   = newSituation("the archive was down")
	healthyAgain = newSituation("a cluster became healthy, and evicted again")

	cloneRedacted   = newSituation("mistake: a clone redacted a wanted payload")
	cloneExpired    = newSituation("mistake: a clone let a wanted payload expire")
	cloneErasedHeld = newSituation("mistake: a clone that could know better erased a held payload that only the archive had")
	rolledBack      = newSituation("mistake: a cluster was rolled back")
	lostErasure     = newSituation("mistake: a rollback undid an erasure")
	lostHold        = newSituation("mistake: a rollback undid a hold")
	refusedToStart  = newSituation("mistake: a sole voter found its own future")
	emptied         = newSituation("mistake: the archive was emptied")
	bitFlipped      = newSituation("mistake: a bit was flipped")
	damageMet       = newSituation("mistake: a node read a damaged object")

	recovered      = newSituation("remedy: recover")
	rejoined       = newSituation("remedy: new nodes join a recovered cluster")
	tookEpoch      = newSituation("remedy: take-archive from another epoch")
	tookHistory    = newSituation("remedy: take-archive from another history")
	movedAside     = newSituation("remedy: move another history's objects away")
	repeated       = newSituation("remedy: repeat a redaction")
	refilledNodes  = newSituation("remedy: refill from the nodes")
	refilledBackup = newSituation("remedy: refill from a backup")
	restoredErased = newSituation("remedy: refill what another history has erased")
	recordedLoss   = newSituation("remedy: record a loss")

	// Neither history can know of the other if the archive has no checkpoint from after their fork.
	unpublishedLoss   = newSituation("excused: a copy erased a payload, and the original had published nothing newer")
	unpublishedReturn = newSituation("excused: a copy uploaded an erased payload, and the original had published nothing newer")
	// The guide says to repeat the lost redactions first. No intact object showed the erasure.
	earlyTake   = newSituation("excused: an erased payload was uploaded after take-archive, before its redaction was repeated")
	unmetDamage = newSituation("excused: a node evicted entries whose objects had damage that no check had met")
	lastMoment  = newSituation("excused: the archive lost a payload in the moment of its eviction")
)

// enoughSeeds is the number of seeds from which on every situation must be reached.
const enoughSeeds = 500

// TestMistakes clones clusters, rolls them back, empties their archives and damages objects, beside redactions, holds and
// expiry. No node may lose an acknowledged payload, or bring an erased one back. After each round of mistakes, the
// documented remedies must make the cluster healthy. .ci/nightly runs a thousand seeds.
func TestMistakes(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; package ledger covers the archiver's rules")
	}
	archiveMistakes().withBug(t, *bug).test(t)
}

func archiveMistakes() simulation {
	s := simulation{target: "sim-archive", usual: 6, enough: enoughSeeds}
	for _, what := range situations {
		s.wanted = append(s.wanted, string(what))
	}
	s.run = func(t *testing.T, seed uint64) seedResult {
		w := newWorld(seed, t.TempDir())
		if _, left := inBubble(t, func(*testing.T) { w.run() }); left != "" {
			w.problems = append(w.problems, left)
		}
		return seedResult{Problems: w.problems[:min(len(w.problems), 3)], Counts: once(w.reached)}
	}
	return s
}

// world is one seed of TestMistakes: an archive, and the histories of one chain that use it. One goroutine takes the steps.
type world struct {
	seed  uint64
	rng   *rand.Rand
	dir   string
	began time.Time
	file  *node.ClusterFile
	// windows has each node's local window. With 0, the node keeps everything.
	windows []time.Duration
	// snapshots are the copies of the real cluster's disks that haven't been started yet.
	snapshots []*diskSnapshot
	backups   []backup
	// ids counts events, holds and amendments. epoch is the highest that has begun.
	ids   int
	epoch uint64
	// disturbed is set from a mistake until the cluster is healthy again. disturbedAt is when the last mistake began.
	disturbed   bool
	disturbedAt time.Time
	// redactionsStand is set if the operator's last attempt to repeat the lost redactions has worked.
	redactionsStand bool

	// mu guards the fields below, and those of branches, payloads and objects that change. It is never held while time passes.
	// The goroutine that takes the steps may read without it what only it writes.
	mu       sync.Mutex
	objects  map[string]*object
	puts     int
	payloads []*payload
	// real is the cluster that serves the users. clone is nil unless a copy runs beside it.
	real, clone *branch
	branches    []*branch
	// emptyAtEviction makes the archive lose its objects during the next eviction.
	emptyAtEviction bool
	// mending is when the operator last repeated erasures.
	mending  time.Time
	reached  map[situation]int
	problems []string
}

// The kinds of events. In the real cluster's policy, payloads of briefKind expire after a minute.
const lastingKind, briefKind = "app.lasting", "app.brief"

func newWorld(seed uint64, dir string) *world {
	w := &world{seed: seed, rng: rand.New(rand.NewPCG(seed, 5)), dir: dir, objects: map[string]*object{}, reached: map[situation]int{}}
	windows := []time.Duration{time.Second, 10 * time.Second, 30 * time.Second}
	w.windows = []time.Duration{oneOf(w, windows)}
	if seed%3 == 0 { // three voters cost several times as much
		w.windows = append(w.windows, oneOf(w, windows), oneOf(w, append(windows, 0)))
	}
	return w
}

func oneOf[T any](w *world, list []T) T { return list[w.rng.IntN(len(list))] }

func (w *world) chance(percent int) bool { return w.rng.IntN(100) < percent }

func policyWith(retain ...gates.Retention) []byte {
	p, err := gates.BuiltIn(gates.Development)
	must(err)
	p.Retain = retain
	return p.Encode()
}

// run runs the seed in its bubble.
func (w *world) run() {
	var err error
	w.began = time.Now()
	w.file, err = newFile(func(g *fsm.Genesis) { g.Policy = policyWith(gates.Retention{What: briefKind, For: time.Minute}) })
	must(err)
	defer w.end()
	w.startBranch("the original", nil, &w.real)
	w.append(w.real, 0)
	w.pause(6 * time.Second)
	w.append(w.real, keepEntries)
	for range 2 {
		w.work(2)
		w.takeSnapshot()
		if w.chance(50) {
			w.backUp(w.real)
		}
		w.work(4)
		for range 1 + w.rng.IntN(2) {
			w.disturbed, w.disturbedAt = true, time.Now()
			oneOf(w, mistakes)(w)
			w.work(3)
		}
		if w.failed() || !w.mend() {
			return
		}
	}
}

// end stops all nodes, and waits for their goroutines.
func (w *world) end() {
	for _, b := range w.branches {
		b.halt()
		b.lives.Wait()
	}
	for _, b := range w.branches {
		w.problems = slices.Concat(w.problems, b.problems, b.shapes.problems)
	}
	time.Sleep(time.Minute) // as in cluster.down
}

// pause lets time pass.
func (w *world) pause(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(min(time.Second, time.Until(end)))
		w.locked(w.noteSweeps)
	}
}

// await waits until done returns true, and reports whether it has within a limit.
func (w *world) await(limit time.Duration, done func() bool) bool {
	for end := time.Now().Add(limit); !done(); w.pause(time.Second) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// reach counts a situation. The caller holds w.mu, as for excuse and blame.
func (w *world) reach(s situation) { w.reached[s]++ }

func (w *world) excuse(s situation, who string, p *payload) {
	say("%s: %s, %v", s, who, p)
	w.reach(s)
}

func (w *world) blame(format string, args ...any) {
	say("PROBLEM: "+format, args...)
	w.problems = append(w.problems, fmt.Sprintf("%v: %s", time.Since(w.began).Round(time.Millisecond), fmt.Sprintf(format, args...)))
}

// did and fail are reach and blame for callers that don't hold w.mu.
func (w *world) did(s situation) {
	say("%s", s)
	w.locked(func() { w.reach(s) })
}

func (w *world) fail(format string, args ...any) { w.locked(func() { w.blame(format, args...) }) }

func (w *world) failed() (failed bool) {
	w.locked(func() { failed = len(w.problems) > 0 })
	return failed
}

// sortedKeys keeps the order of a map out of a seed's steps.
func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// backup has a history's entries as they were at one time.
type backup struct {
	of      *branch
	records []chain.Record
}

func (b backup) entries(yield func(chain.Record, error) bool) {
	for _, r := range b.records {
		if !yield(r, nil) {
			return
		}
	}
}
