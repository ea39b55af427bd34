//level:full

package anchor_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/evidence"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/anchor"
	"github.com/exonode/exonode/client/monitor"
)

// TestOnce: each size is anchored once, whoever does it, and another process goes on where
// the chain says that the last one was.
func TestOnce(t *testing.T) {
	c, to := setup(t, sealed("a"))
	once(t, c, sealed("a"), true, 0)
	if r := once(t, c, sealed("a"), false, 1); r.Sequence != 0 {
		t.Errorf("the anchor is entry %d", r.Sequence)
	}
	other := *c
	once(t, &other, sealed("a", "b", "c"), true, 1)
	if len(to.entries) != 2 {
		t.Fatalf("%d entries", len(to.entries))
	}
	k, ok := catalog.Lookup(to.entries[1].Header.Kind)
	if err := k.Validate("application/json", to.entries[1].Envelope.Payload); !ok || err != nil {
		t.Errorf("known %t: %v", ok, err)
	}

	// Another process was faster, and the cosignatures are others: the same tree all the same.
	to.entries[1].Envelope.Payload = append(to.entries[1].Envelope.Payload, ' ')
	to.hidden = 1
	if r := once(t, c, sealed("a", "b", "c"), false, 3); r.Sequence != 1 {
		t.Errorf("the anchor is entry %d", r.Sequence)
	}
	// A recovery begins an epoch, with anchors of its own.
	once(t, c, sealed("a", "b", "recover"), true, 0)
}

// write puts a checkpoint among the anchors as anybody may who submits there.
func write(t *testing.T, to *ledger, id string, note *checkpoint.Note) {
	t.Helper()
	ev := chain.Event{
		Workspace: workspace, Source: note.Checkpoint.Origin, ID: id, Kind: catalog.KindAnchorCheckpoint,
		Payload: fmt.Appendf(nil, `{"note":%q}`, note.Bytes()), ContentType: "application/json",
	}
	if _, err := to.Append(t.Context(), ev); err != nil {
		t.Fatal(err)
	}
}

// TestOlder: who writes an older checkpoint behind the newest anchor, as anybody can who has it,
// hides no fork by that.
func TestOlder(t *testing.T) {
	c, to := setup(t, sealed("a"))
	once(t, c, sealed("a", "b", "c"), true, 0)
	write(t, to, "again", sealed("a").note(1))
	for _, fork := range []testLog{sealed("a", "B", "C", "D"), sealed("a", "B", "C", "recover")} {
		c.Log = fork.files()
		if r, err := c.Once(t.Context()); !errors.As(err, new(*anchor.ForkError)) {
			t.Errorf("%+v, %v", r, err)
		}
	}
	once(t, c, sealed("a", "b", "c", "d"), true, 3)
}

// TestPlanted: who has the log's key, as each of its voters, hides no rewritten history behind an
// anchor of his own, and does not stop the anchoring by one of a tree that never was.
func TestPlanted(t *testing.T) {
	for name, running := range map[string]bool{"once": false, "running": true} {
		t.Run(name, func(t *testing.T) {
			c, to := setup(t, sealed("a"))
			witness, err := checkpoint.NewCosigner("node-1", ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
			if err != nil {
				t.Fatal(err)
			}
			key := witness.Key()
			if c.Policy, err = checkpoint.ParsePolicy([]byte("log " + c.Policy.Logs[0].Key.String() + "\nwitness w " + key.String() + "\nquorum w\n")); err != nil {
				t.Fatal(err)
			}
			// run anchors each of the logs, and returns how many entries there are then.
			run := func(logs ...testLog) (entries []int, err error) {
				show := func() {
					note := logs[0].note(1)
					signature, err := witness.Sign(&note.Checkpoint, 1)
					if err != nil {
						t.Fatal(err)
					}
					note.Add(signature)
					f := logs[0].files()
					f["checkpoint"], logs = note.Bytes(), logs[1:]
					c.Log = f
				}
				if !running {
					for len(logs) > 0 && err == nil {
						show()
						_, err = c.Once(t.Context())
						entries = append(entries, len(to.entries))
					}
					return entries, err
				}
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				show()
				err = c.Run(ctx, anchor.Every(0), func(_ *anchor.Result, err error) {
					entries = append(entries, len(to.entries))
					if err != nil {
						t.Error(err)
					}
					if len(logs) == 0 {
						cancel()
						return
					}
					show()
				})
				if errors.Is(err, context.Canceled) {
					err = nil
				}
				return entries, err
			}
			huge := &checkpoint.Note{Checkpoint: checkpoint.Checkpoint{Origin: base + "0", Size: 1 << 60}}
			signature, _ := sign(base+"0", 1, &huge.Checkpoint)
			huge.Add(signature)
			write(t, to, "huge", huge)
			write(t, to, "larger", sealed("a", "B", "c", "d").note(1))
			if n, err := run(sealed("a"), sealed("a", "b"), sealed("a", "b"), sealed("a", "b", "c")); err != nil || fmt.Sprint(n) != "[3 4 4 5]" {
				t.Errorf("%v entries, %v", n, err)
			}
			// The log has grown to where its other history is signed, or shows that.
			for _, l := range []testLog{sealed("a", "b", "c", "d"), sealed("a", "B", "c", "d"), sealed("a", "B", "c", "d", "e")} {
				if n, err := run(l); !errors.As(err, new(*anchor.ForkError)) {
					t.Errorf("%v entries, %v", n, err)
				}
			}
		})
	}
}

// TestEpochs: a log goes on from its anchors also in a later epoch, as far as the recovery left
// them in the chain, and the chain declares that epoch.
func TestEpochs(t *testing.T) {
	rename := func(l testLog) testLog { l.epoch++; return l }
	for name, test := range map[string]struct {
		now  testLog
		want error // nil is evidence of a kind
		kind evidence.Kind
	}{
		"not declared":                 {rename(sealed("a", "b", "c", "d")), nil, evidence.Epoch},
		"rewritten, not declared":      {rename(sealed("a", "B", "c", "d")), nil, evidence.Epoch},
		"cut, not declared":            {rename(sealed("a", "b")), nil, evidence.Epoch},
		"rewritten, declared later":    {sealed("a", "B", "c", "recover"), nil, evidence.Fork},
		"rewritten, declared earlier":  {sealed("a", "B", "recover", "d"), nil, evidence.Fork},
		"rewritten, an epoch left out": {sealed("a", "B", "c", "recover again"), nil, evidence.Fork},
		"no chain":                     {testLog{epoch: 1, leaves: []string{"a", "b", "c", "d"}}, evidence.ErrRule, ""},
		"an older epoch":               {sealed("a", "b", "c", "d"), monitor.ErrStale, ""},
	} {
		c, to := setup(t, sealed("a"))
		once(t, c, sealed("a", "b"), true, 0)
		once(t, c, sealed("a", "b", "c"), true, 2)
		if errors.Is(test.want, monitor.ErrStale) {
			once(t, c, sealed("a", "b", "recover"), true, 0)
		}
		before := len(to.entries)
		c.Log = test.now.files()
		_, err := c.Once(t.Context())
		var fork *anchor.ForkError
		switch {
		case test.want != nil:
			if !errors.Is(err, test.want) {
				t.Errorf("%s: %v, want %v", name, err, test.want)
			}
		case !errors.As(err, &fork) || fork.Finding.Kind != test.kind:
			t.Errorf("%s: %v, want evidence of kind %s", name, err, test.kind)
		}
		if len(to.entries) != before {
			t.Errorf("%s: it is anchored", name)
		}
	}
	// What was anchored beyond the recovery is lost, whatever the tree's size is now.
	c, _ := setup(t, sealed("a"))
	once(t, c, sealed("a", "b", "c", "d", "e"), true, 0)
	once(t, c, sealed("a", "b", "recover"), true, 0)
	wants(t, c, sealed("a", "b", "recover"), anchor.ErrLost, nil)
	once(t, c, sealed("a", "b", "recover", "c", "d", "e"), true, 3)
	// So is all of an epoch that a second recovery left out, as it began with a copy that the first one gave up.
	longer := sealed("a", "b", "c", "d", "e", "f", "g", "recover again")
	once(t, c, longer, true, 0)
	wants(t, c, longer, nil, anchor.ErrLost, anchor.ErrLost, nil)

	// An epoch that was left out, and comes back rewritten, is held against all its anchors that are not longer.
	c, _ = setup(t, sealed("a"))
	once(t, c, sealed("a", "b", "recover", "d"), true, 0)
	once(t, c, sealed("a", "b", "recover", "d", "e"), true, 4)
	once(t, c, sealed("a", "recover again"), true, 0)
	c.Log = sealed("a", "b", "recover", "D", "recover again").files()
	var fork *anchor.ForkError
	if _, err := c.Once(t.Context()); !errors.As(err, &fork) || fork.Anchor.Note.Checkpoint.Size != 4 {
		t.Errorf("an epoch that comes back rewritten: %v", err)
	}
}

// TestForeign: what others write as anchors of the log neither stops it nor counts.
func TestForeign(t *testing.T) {
	c, to := setup(t, newLog("x"))
	for i, note := range []string{string(newLog("x", "y").note(2).Bytes()), "no note"} {
		ev := chain.Event{
			Workspace: workspace, Source: base + "0", ID: fmt.Sprint(2 + i), Kind: catalog.KindAnchorCheckpoint,
			Payload: fmt.Appendf(nil, `{"note":%q}`, note), ContentType: "application/json",
		}
		if _, err := to.Append(t.Context(), ev); err != nil {
			t.Fatal(err)
		}
	}
	once(t, c, newLog("a", "b", "c"), true, 0)
	wants(t, c, newLog("a", "b", "c"), anchor.ErrForeign, anchor.ErrNone, nil)
}

// wants verifies the anchors against a log.
func wants(t *testing.T, c *anchor.Config, l testLog, errs ...error) []anchor.Verified {
	t.Helper()
	c.Log = l.files()
	note, found, err := c.Verify(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if note.Checkpoint.Text() != l.note(1).Checkpoint.Text() || len(found) != len(errs) {
		t.Fatalf("%+v: %d anchors, want %d", note.Checkpoint, len(found), len(errs))
	}
	for i, v := range found {
		if !errors.Is(v.Err, errs[i]) {
			t.Errorf("anchor %d: %v, want %v", i, v.Err, errs[i])
		}
	}
	return found
}

func TestVerify(t *testing.T) {
	c, to := setup(t, sealed("a"))
	for i, l := range []testLog{sealed("a"), sealed("a", "b"), sealed("a", "b", "c")} {
		once(t, c, l, true, i)
	}
	wants(t, c, sealed("a", "b", "c"), nil, nil, nil)
	wants(t, c, sealed("a", "b", "c", "d"), nil, nil, nil)
	wants(t, c, sealed("a", "b"), nil, nil, monitor.ErrStale)
	later := sealed("a", "b", "recover", "d")
	wants(t, c, later, nil, nil, anchor.ErrLost)
	once(t, c, later, true, 0)
	wants(t, c, sealed("a", "b", "c", "d"), nil, nil, nil, monitor.ErrStale)
	to.entries[0].Envelope = nil
	wants(t, c, later, anchor.ErrNone, nil, anchor.ErrLost, nil)
}

// TestFork: a log that contradicts an anchor is caught by whoever anchors and whoever
// verifies, with evidence that proves itself.
func TestFork(t *testing.T) {
	c, to := setup(t, newLog("a"))
	once(t, c, newLog("a", "b"), true, 0)
	for _, l := range []testLog{newLog("a", "B"), newLog("a", "B", "c")} {
		c.Log = l.files()
		_, onceErr := c.Once(t.Context())
		_, found, err := c.Verify(t.Context())
		if err != nil || len(found) != 1 {
			t.Fatal(found, err)
		}
		for _, err := range []error{onceErr, found[0].Err} {
			var fork *anchor.ForkError
			if !errors.As(err, &fork) || fork.Anchor.Sequence != 0 {
				t.Fatalf("%v", err)
			}
			e, err := evidence.Parse(fork.Evidence.Bytes())
			if err != nil {
				t.Fatal(err)
			}
			if f, err := e.Verify(c.Policy); err != nil || f.Kind != evidence.Fork {
				t.Errorf("%+v, %v", f, err)
			}
		}
	}
	if len(to.entries) != 1 {
		t.Errorf("%d entries", len(to.entries))
	}
}

// TestForkAlone: two checkpoints of one size prove a fork by themselves, whatever tiles the log
// shows beside them, and whoever else did not sign.
func TestForkAlone(t *testing.T) {
	c, _ := setup(t, newLog("a"))
	once(t, c, newLog("a"), true, 0)
	once(t, c, newLog("a", "b", "c"), true, 1)
	quorum := *c.Policy
	quorum.Groups, quorum.Quorum = []checkpoint.PolicyGroup{{Name: "all", Threshold: 1, Members: []string{"nobody"}}}, "all"
	honest, fork := newLog("a", "b", "c").files(), newLog("a", "B", "c").files()
	oldTiles := maps.Clone(honest)
	oldTiles["checkpoint"] = fork["checkpoint"]
	for name, test := range map[string]struct {
		log    files
		policy *checkpoint.Policy
	}{
		"old tiles":            {oldTiles, c.Policy},
		"no tiles":             {files{"checkpoint": fork["checkpoint"]}, c.Policy},
		"no quorum":            {fork, &quorum},
		"no quorum, old tiles": {oldTiles, &quorum},
	} {
		shown := *c
		shown.Log, shown.Policy = test.log, test.policy
		_, onceErr := shown.Once(t.Context())
		_, found, err := shown.Verify(t.Context())
		if err != nil || len(found) != 2 {
			t.Errorf("%s: %+v, %v", name, found, err)
			continue
		}
		for _, err := range []error{onceErr, found[1].Err} {
			if fork := (*anchor.ForkError)(nil); !errors.As(err, &fork) || fork.Anchor.Sequence != 1 {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	honestly := *c
	honestly.Log, honestly.Policy = honest, &quorum
	if _, _, err := honestly.Verify(t.Context()); !errors.Is(err, checkpoint.ErrQuorum) {
		t.Errorf("no fork, and no quorum: %v", err)
	}
}

// TestRecovery: what a recovery left behind is lost, and no more than that: where the epoch of
// an anchor went on for as long, the chain has to go on from it.
func TestRecovery(t *testing.T) {
	garbage := sealed("a", "b", "c", "recover")
	garbage.leaves = slices.Replace(slices.Clone(garbage.leaves), 2, 3, "no header")
	for name, test := range map[string]struct {
		now  testLog
		want error // nil is a fork
	}{
		"declared before":                  {sealed("a", "b", "recover"), anchor.ErrLost},
		"only genesis is kept":             {sealed("a", "recover", "d", "e"), anchor.ErrLost},
		"rewritten, then declared":         {sealed("a", "B", "c", "recover"), nil},
		"rewritten, and declared later on": {sealed("a", "b", "C", "d", "recover", "e"), nil},
		"rewritten, and declared twice":    {sealed("a", "b", "C", "recover", "recover"), nil},
		"rewritten, an epoch left out":     {sealed("a", "B", "c", "recover again"), nil},
		"it begins in the later epoch":     {sealed("recover", "b", "c"), anchor.ErrLost},
		"an entry that is none":            {garbage, evidence.ErrRule},
	} {
		c, _ := setup(t, sealed("a"))
		once(t, c, sealed("a", "b", "c"), true, 0)
		c.Log = test.now.files()
		_, found, err := c.Verify(t.Context())
		if err != nil || len(found) != 1 {
			t.Fatal(name, found, err)
		}
		var fork *anchor.ForkError
		if errors.As(found[0].Err, &fork) != (test.want == nil) || test.want != nil && !errors.Is(found[0].Err, test.want) {
			t.Errorf("%s: %v", name, found[0].Err)
			continue
		}
		if fork != nil {
			e, err := evidence.Parse(fork.Evidence.Bytes())
			if err != nil {
				t.Fatal(err)
			}
			if f, err := e.Verify(c.Policy); err != nil || f.Kind != evidence.Fork {
				t.Errorf("%s: %+v, %v", name, f, err)
			}
		}
	}
}

// TestRotation: a policy that has both keys of the log holds it to what it signed with the
// older one; without that key the anchor could be anybody's.
func TestRotation(t *testing.T) {
	c, _ := setup(t, newLog("a"))
	once(t, c, newLog("a", "b"), true, 0)
	fork := newLog("a", "B", "c")
	log := fork.files()
	log["checkpoint"] = fork.note(2).Bytes()
	_, key := sign(base+"0", 2, &fork.note(2).Checkpoint)
	next := checkpoint.PolicyLog{Key: key}
	both := *c.Policy
	both.Logs = append([]checkpoint.PolicyLog{next}, c.Policy.Logs...)
	c.Log, c.Policy = log, &checkpoint.Policy{Logs: both.Logs[:1], Quorum: checkpoint.NoQuorum}
	if _, found, err := c.Verify(t.Context()); err != nil || len(found) != 1 || !errors.Is(found[0].Err, anchor.ErrForeign) {
		t.Errorf("with the new key alone: %+v, %v", found, err)
	}
	c.Policy = &both
	_, onceErr := c.Once(t.Context())
	_, found, err := c.Verify(t.Context())
	if err != nil || len(found) != 1 {
		t.Fatal(found, err)
	}
	for _, err := range []error{onceErr, found[0].Err} {
		var fork *anchor.ForkError
		if !errors.As(err, &fork) {
			t.Errorf("with both keys: %v", err)
		}
	}
}

// TestRefused: nothing is anchored that the policy does not trust, or that does not show
// that it goes on from the last anchor.
func TestRefused(t *testing.T) {
	c, to := setup(t, newLog("a"))
	once(t, c, newLog("a", "b"), true, 0)
	good := newLog("a", "b", "c").files()
	with := func(path string, b []byte) files {
		f := maps.Clone(good)
		f[path] = b
		return f
	}
	quorum := *c.Policy
	quorum.Groups, quorum.Quorum = []checkpoint.PolicyGroup{{Name: "all", Threshold: 1, Members: []string{"nobody"}}}, "all"
	for name, test := range map[string]struct {
		log    files
		policy *checkpoint.Policy
		want   error
	}{
		"not there":      {files{}, c.Policy, monitor.ErrUnreachable},
		"no checkpoint":  {with("checkpoint", []byte("hello\n")), c.Policy, monitor.ErrCheckpoint},
		"another key":    {with("checkpoint", newLog("a", "b", "c").note(2).Bytes()), c.Policy, monitor.ErrUnsigned},
		"no quorum":      {good, &quorum, checkpoint.ErrQuorum},
		"an older copy":  {newLog("a").files(), c.Policy, monitor.ErrStale},
		"another tile":   {with("tile/0/000.p/3", make([]byte, 96)), c.Policy, monitor.ErrTiles},
		"a missing tile": {files{"checkpoint": good["checkpoint"]}, c.Policy, monitor.ErrTiles},
	} {
		refused := *c
		refused.Log, refused.Policy = test.log, test.policy
		if r, err := refused.Once(t.Context()); !errors.Is(err, test.want) {
			t.Errorf("%s: %+v, %v", name, r, err)
		}
	}
	if to.fails = errors.New("no leader"); !errors.Is(func() error { c.Log = good; _, err := c.Once(t.Context()); return err }(), to.fails) {
		t.Error("a failure of the ledger is not told")
	}
	if len(to.entries) != 1 {
		t.Errorf("%d entries", len(to.entries))
	}
}

// TestRun: at once, by the schedule, a minute after a failure, and until the log forks.
func TestRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, to := setup(t, newLog("a"))
		var said []string
		began := time.Now()
		steps := []func(){
			func() { c.Log = newLog("a", "b").files() },
			func() { to.fails = errors.New("no leader"); c.Log = newLog("a", "b", "c").files() },
			func() { to.fails = nil },
			func() { c.Log = newLog("x").files() },
		}
		err := c.Run(t.Context(), anchor.Every(time.Hour), func(r *anchor.Result, err error) {
			text := "failed"
			if err == nil {
				text = fmt.Sprint(r.Note.Checkpoint.Size, r.New)
			}
			said = append(said, fmt.Sprint(time.Since(began), " ", text))
			steps[0]()
			steps = steps[1:]
		})
		var fork *anchor.ForkError
		want := "[0s 1 true 1h0m0s 2 true 2h0m0s failed 2h1m0s 3 true]"
		if !errors.As(err, &fork) || fmt.Sprint(said) != want || time.Since(began) != 3*time.Hour+time.Minute {
			t.Errorf("%v after %v: %v, want %s", err, time.Since(began), said, want)
		}
		if to.listed != len(to.entries) {
			t.Errorf("%d entries were read, want each of %d once", to.listed, len(to.entries))
		}

		ctx, cancel := context.WithCancel(t.Context())
		c.Log = newLog("a", "b", "c").files()
		if err := c.Run(ctx, anchor.Every(time.Hour), func(*anchor.Result, error) { cancel() }); !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
}

// TestForkBetween: two checkpoints of successive rounds prove a fork, though neither was anchored.
func TestForkBetween(t *testing.T) {
	for name, logs := range map[string][]testLog{
		"same size":   {sealed("a", "B", "c"), sealed("a", "b", "c")},
		"grown":       {sealed("a", "B"), sealed("a", "b", "c")},
		"later epoch": {sealed("a", "B"), sealed("a", "b", "recover")},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, _ := setup(t, sealed("a"))
				once(t, c, sealed("a"), true, 0)
				quorum := *c.Policy
				quorum.Groups, quorum.Quorum = []checkpoint.PolicyGroup{{Name: "all", Threshold: 1, Members: []string{"nobody"}}}, "all"
				c.Policy, c.Log = &quorum, logs[0].files()
				rounds := 0
				err := c.Run(t.Context(), anchor.Every(time.Hour), func(_ *anchor.Result, err error) {
					if rounds++; rounds > 1 || !errors.Is(err, checkpoint.ErrQuorum) {
						t.Fatalf("round %d: %v", rounds, err)
					}
					c.Log = logs[1].files()
				})
				if !errors.As(err, new(*anchor.ForkError)) || strings.Contains(err.Error(), "entry 0") {
					t.Error(err)
				}
			})
		})
	}
}

var _ anchor.Ledger = (*client.Client)(nil)
