package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chaos/corrupt"
	"github.com/exonode/exonode/internal/files/atomicfile"
)

const (
	// corrupted is the kind of fault that damages a disk.
	corrupted = "corrupt"
	// mostDamages limits how often a machine is damaged. A node gives up on its disk after five repairs.
	mostDamages = 4
)

// targets are the parts of a disk that can be damaged. Each returns what it did, or "" if it found nothing
// to damage. dir is the data directory.
//
// A simulated file system has no inventory of checksums, so files without checks of their own are left
// out: promises, and the record of what was signed.
var targets = []struct {
	name   string
	damage func(d *disk, dir string, kind corrupt.Kind, rng *rand.Rand) string
}{
	{"entries", inFiles("ledger/entries", "*")},
	{"indexes", inFiles("ledger/db", "*")},
	{"manifests", inFiles(manifestDir, "*")},
	{"outbox", inFiles(outboxDir, "*")},
	{"keys", inFiles(signingDir, "log-*.key")},
	{"log", func(d *disk, _ string, _ corrupt.Kind, rng *rand.Rand) string { return d.log.flip(rng) }},
	{"vote", func(d *disk, _ string, kind corrupt.Kind, rng *rand.Rand) string { return d.vote.damage(kind, rng) }},
}

// inFiles damages one of the files in a directory. A relative one is in the data directory.
func inFiles(dir, pattern string) func(*disk, string, corrupt.Kind, *rand.Rand) string {
	return func(d *disk, data string, kind corrupt.Kind, rng *rand.Rand) string {
		full := dir
		if !path.IsAbs(dir) {
			full = path.Join(data, dir)
		}
		files, _ := corrupt.Files(d.files, full) // a missing directory has none
		for _, i := range rng.Perm(len(files)) {
			if ok, _ := path.Match(pattern, files[i]); !ok { // the patterns are valid
				continue
			}
			what, err := corrupt.File(d.files, path.Join(full, files[i]), kind, rng)
			if !errors.Is(err, corrupt.ErrNothing) {
				must(err)
				return path.Join(dir, files[i]) + ": " + what
			}
		}
		return ""
	}
}

// flipped returns a copy of b with one bit inverted. Earlier copies of the disk share b.
func flipped(b []byte, rng *rand.Rand) []byte {
	b = slices.Clone(b)
	b[rng.IntN(len(b))] ^= 1 << rng.IntN(8)
	return b
}

// flip flips a bit in an entry. It spares the last write, where damage looks like a crash.
func (l *raftLog) flip(rng *rand.Rand) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.entries) == 0 {
		return ""
	}
	end := l.entries[len(l.entries)-1].Extensions
	before := binary.BigEndian.Uint64(end[len(end)-12:]) // the index that the last write follows; see raftstore/sum.go
	if before < l.entries[0].Index {
		return ""
	}
	i := rng.IntN(int(before-l.entries[0].Index) + 1)
	entry := *l.entries[i]
	if len(entry.Data) > 0 {
		entry.Data = flipped(entry.Data, rng)
	} else {
		entry.Extensions = flipped(entry.Extensions, rng)
	}
	l.entries[i] = &entry
	return fmt.Sprintf("raft's log: flipped a bit in entry %d", entry.Index)
}

// damage removes the vote, or flips a bit in it.
func (v *raftVote) damage(kind corrupt.Kind, rng *rand.Rand) string {
	v.mu.Lock()
	defer v.mu.Unlock()
	keys := slices.Sorted(maps.Keys(v.values))
	switch {
	case len(keys) == 0:
		return ""
	case kind == corrupt.Remove:
		clear(v.values)
		return "raft's vote: removed it"
	}
	key := keys[rng.IntN(len(keys))]
	v.values[key] = flipped(v.values[key], rng)
	return "raft's vote: flipped a bit"
}

// corrupt damages the disk of a running or crashed machine. Like loseDisk, it only does so if the cluster
// is whole.
func (c *cluster) corrupt(f fault) {
	rng := rand.New(rand.NewPCG(c.cfg.Seed, uint64(f.degree*(1<<53))))
	if c.becomeWhole(10*time.Second) == "" {
		c.damage(f, c.one(f), rng.IntN(len(targets)), corrupt.Kinds[rng.IntN(len(corrupt.Kinds))], rng.IntN(2) == 0, rng)
	}
}

// damage damages one target of a machine, unless another machine is damaged. If crashed is set, it
// crashes the machine first, and starts it afterwards.
func (c *cluster) damage(f fault, m *machine, target int, kind corrupt.Kind, crashed bool, rng *rand.Rand) {
	l := m.running()
	if l == nil || m.damages.Load() >= mostDamages || !c.patient.CompareAndSwap(nil, m) {
		return
	}
	m.damages.Add(1)
	state := "running"
	if crashed || kind == corrupt.Cut { // open files in memory can't be cut
		state = "crashed"
		m.crash(l)
	}
	what := ""
	m.booting <- struct{}{}
	c.quiet(func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		what = targets[target].damage(m.disk, m.dirOf(m.lives), kind, rng)
	})
	<-m.booting
	if what != "" {
		c.seen.add("damaged " + targets[target].name)
		c.tell(f, []*machine{m}, "%s is %s, and damaged: %s", m.name, state, what)
	}
	if state == "crashed" {
		time.Sleep(f.down())
		m.start()
	}
	c.lives.Go(func() { c.nurse(m) })
}

// nurse asks a damaged node to scrub, until it has completed a pass and is a whole voter again. A removal
// that was under way when the damage came ends the matter too; any other removal is a fault of the cluster.
func (c *cluster) nurse(m *machine) {
	ctx := context.Background()
	var asked *life
	var before *api.StorageStatus
	for ; !c.over.Load(); time.Sleep(time.Second) {
		if m.replaced.Load() && !slices.Contains(c.members(), m) {
			c.patient.Store(nil)
			return
		}
		l := m.running()
		if l == nil || l.node.Ready() != nil {
			continue
		}
		s, err := l.node.Status(ctx)
		switch now := s.Storage; {
		case err != nil:
		case l != asked || now.At.Before(before.At): // its clock may go back
			asked = l
			before = now
			l.node.RequestScrub()
		case now.ScrubbedSince(before.At) && !now.ScrubBegan.Equal(before.ScrubBegan) && now.Unrepaired == 0 && !now.Rejoining && c.unmatched() == "":
			c.patient.Store(nil)
			return
		}
	}
}

// repaired waits until no machine is damaged.
func (c *cluster) repaired(within time.Duration) bool {
	for end := time.Now().Add(within); c.patient.Load() != nil && !c.forkedUnexpectedly(); time.Sleep(time.Second) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// setAside empties the disk of a node that rejoins, except for its outbox.
func (l *life) setAside() error {
	l.m.expectDamage("sets its state aside")
	l.m.c.seen.add("nodes rejoined")
	d := l.disk
	d.formerlyCosigned = append(d.formerlyCosigned, d.cosigned()...)
	d.log.mu.Lock()
	d.log.entries = nil
	d.log.mu.Unlock()
	d.vote.mu.Lock()
	clear(d.vote.values)
	d.vote.mu.Unlock()
	for _, dir := range []string{manifestDir, promiseDir, signingDir} {
		must(d.files.RemoveAll(dir))
		d.makeDir(dir)
	}
	return errors.Join(d.files.RemoveAll(l.dir+"/ledger"), atomicfile.SyncDirWith(d.files.OpenDir, l.dir))
}

// expectDamage reports a problem if a machine that was never damaged acts as if it had been. A crash must
// never look like damage.
func (m *machine) expectDamage(what string) {
	if m.damages.Load() == 0 {
		m.c.problem("%s was never damaged, but %s", m.name, what)
	}
}
