package monitor_test

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain/evidence"
	"github.com/exonode/exonode/client/monitor"
)

// TestCrash crashes the monitor before each operation on its disk, with what is not
// synced lost, kept, or kept in part, and starts it again: what was said to be verified still is, the
// rounds that follow verify, and a fork of it is found. With -short, it crashes before every seventh operation.
func TestCrash(t *testing.T) {
	old := newLog(300)
	steps := []testLog{newLog(200), old, old.grown(300), old.recovered(250).grown(100), old.recovered(250).grown(800)}
	last := steps[len(steps)-1]
	var published []files
	for _, l := range steps {
		published = append(published, l.files())
	}
	laterFork := old.cut(260).with(30, "fork").recoveredAs(2, 290).files()
	stride := 1
	if testing.Short() {
		stride = 7
	}
	for crashAt := 1; ; crashAt += stride {
		d := newDisk()
		d.crashAt = crashAt
		done := 0
		var m *monitor.Monitor
		run := func(now files) error {
			var err error
			if m == nil {
				if m, err = monitor.Open(monitor.Config{Source: now, Policy: policy(base + "/0"), FS: d}); err != nil {
					return err
				}
			}
			f := &follower{tb: t, m: m}
			_, err = f.round(now)
			return err
		}
		for _, now := range published {
			m = nil
			if err := run(now); err != nil {
				if !errors.Is(err, errCrash) || !errors.Is(err, monitor.ErrState) {
					t.Fatalf("operation %d: %v", crashAt, err)
				}
				break
			}
			done++
		}
		if done == len(steps) {
			if crashAt < 40 {
				t.Fatalf("only %d operations: does it sync?", crashAt)
			}
			return
		}
		for _, left := range crashes {
			f := &follower{tb: t, policy: policy(base + "/0"), disk: d.afterCrash(left)}
			f.restart()
			n := f.m.Verified()
			switch {
			case n == nil && done > 0:
				t.Fatalf("operation %d (left %d): all is forgotten after %d rounds", crashAt, left, done)
			case done > 0 && n.Checkpoint.Size != uint64(len(steps[done-1].entries)) && n.Checkpoint.Size != uint64(len(steps[done].entries)):
				t.Fatalf("operation %d (left %d): verified is %d after %d rounds", crashAt, left, n.Checkpoint.Size, done)
			case n != nil:
				// It proves what it had verified by its own hashes.
				had := steps[max(done, 1)-1]
				if n.Checkpoint.Size != uint64(len(had.entries)) {
					had = steps[done]
				}
				f.caught(had.cut(100).with(60, "fork").files(), evidence.Fork)
			}
			for _, now := range published[done:] {
				if _, err := f.round(now); err != nil && !errors.Is(err, monitor.ErrStale) {
					t.Fatalf("operation %d (left %d): %v", crashAt, left, err)
				}
			}
			f.good(last)
			f.restart()
			f.good(last.grown(1))
			f.caught(laterFork, evidence.Fork)
			names, err := f.disk.List()
			if err != nil {
				t.Fatal(err)
			}
			for _, n := range names {
				if strings.HasPrefix(n, "hashes-2.") {
					t.Errorf("operation %d (left %d): %s is there", crashAt, left, n)
				}
			}
		}
		// The process ended, and the machine did not: what the next one finds is there
		// after a crash of the machine too.
		d.crashAt = 0
		f := &follower{tb: t, policy: policy(base + "/0"), disk: d}
		f.restart()
		before := f.m.Verified()
		f.disk = d.afterCrash(nothing)
		f.restart()
		if after := f.m.Verified(); (before == nil) != (after == nil) || before != nil && before.Checkpoint.Size != after.Checkpoint.Size {
			t.Fatalf("operation %d: %v was verified, then %v", crashAt, before, after)
		}
	}
}

// TestVersion1 opens a directory of the first version, which had followed a log of 300 entries, and then its recovery
// at 25: it had no hashes of what was left behind, and kept the checkpoint.
func TestVersion1(t *testing.T) {
	old := newLog(300)
	f := follow(t, policy(base+"/0"))
	dir := os.DirFS("testdata/version1")
	names, err := fs.Glob(dir, "*")
	if err != nil || len(names) != 4 {
		t.Fatal(names, err)
	}
	for _, name := range names {
		b, err := fs.ReadFile(dir, name)
		if err != nil {
			t.Fatal(err)
		}
		if err := f.disk.WriteFile(name, b); err != nil {
			t.Fatal(err)
		}
	}
	f.restart()
	next := old.recovered(25).grown(4)
	if r := f.good(next); r.From != 30 {
		t.Fatalf("%+v", r)
	}
	f.caught(next.cut(27).with(9, "fork").files(), evidence.Fork)
	f.good(next.grown(300))
	f.good(next.recoveredAs(2, 28).grown(300))
	f.restart()
	f.caught(next.cut(29).with(9, "fork").recoveredAs(3, 38).files(), evidence.Fork)
	f.caught(old.cut(200).with(100, "fork").recoveredAs(3, 300).files(), evidence.Fork)
}

// TestEvidenceIsSynced: after a crash at any operation, evidence that was told of is there.
func TestEvidenceIsSynced(t *testing.T) {
	seen, fork := newLog(20), newLog(10).with(30, "fork")
	for crashAt := 1; ; crashAt++ {
		f := follow(t, policy(base+"/0"))
		f.good(seen)
		d := f.disk.(*disk)
		d.ops, d.crashAt = 0, crashAt
		_, err := f.round(fork.files())
		var m *monitor.MisbehaviourError
		told := errors.As(err, &m)
		if !told && !errors.Is(err, errCrash) {
			t.Fatal(err)
		}
		for _, left := range crashes {
			f.disk = d.afterCrash(left)
			f.restart()
			if told {
				b, err := f.disk.ReadFile(m.File)
				if err != nil {
					t.Fatal(err)
				}
				if _, err := evidence.Parse(b); err != nil {
					t.Fatal(err)
				}
			}
			f.caught(fork.files(), evidence.Fork, seen, fork)
		}
		if told {
			if crashAt != 4 {
				t.Errorf("%d operations, want write, rename and sync", crashAt-1)
			}
			return
		}
	}
}

// TestDamagedState: no byte of the state can be changed and then be relied on.
func TestDamagedState(t *testing.T) {
	f := follow(t, policy(base+"/0"))
	f.good(newLog(300))
	names, err := f.disk.List()
	if err != nil {
		t.Fatal(err)
	}
	if len(names) != 4 {
		t.Fatalf("files: %v", names)
	}
	open := func(fs monitor.FS) (*monitor.Monitor, error) {
		return monitor.Open(monitor.Config{Source: f, Policy: f.policy, FS: fs})
	}
	good, fork := f.disk.(*disk), newLog(100).with(190, "fork").files()
	stride := 1
	if testing.Short() {
		stride = 29 // less than a hash
	}
	for _, name := range names {
		b, err := good.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for i := 0; i < len(b); i += stride {
			d := good.afterCrash(all)
			d.names[name].data[i] ^= 0x10
			m, err := open(d)
			switch {
			case errors.Is(err, monitor.ErrState):
				continue
			case err != nil:
				t.Fatalf("%s, byte %d: %v", name, i, err)
			case name != "hashes-0.1":
				t.Fatalf("%s, byte %d may be changed", name, i)
			}
			// Files are read as far as they are needed, and this one is not before it is
			// to prove something.
			f.now = fork
			if _, err := m.Round(t.Context()); !errors.Is(err, monitor.ErrState) {
				t.Fatalf("%s, byte %d: %v", name, i, err)
			}
		}
		d := good.afterCrash(all)
		d.names[name].data = b[:len(b)-1]
		if _, err := open(d); !errors.Is(err, monitor.ErrState) && name != "hashes-0.1" {
			t.Errorf("%s, cut: %v", name, err)
		}
		delete(d.names, name)
		if _, err := open(d); !errors.Is(err, monitor.ErrState) && name == "hashes-0.0" {
			t.Errorf("%s, gone: %v", name, err)
		}
	}
}
