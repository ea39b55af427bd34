package monitor_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/evidence"
	"github.com/exonode/exonode/client/monitor"
	"github.com/exonode/exonode/test/kit/property"
)

// TestEpochs checks recoveries that the chain declares.
func TestEpochs(t *testing.T) {
	old := newLog(300)
	for name, test := range map[string]struct {
		seen, shown testLog
		dropped     uint64
	}{
		"right at the end":       {old, old.recovered(300).grown(5), 0},
		"nothing behind it":      {old, old.recovered(300), 0},
		"after unseen entries":   {old.cut(200), old.recovered(300).grown(5), 0},
		"entries left behind":    {old, old.recovered(250).grown(100), 50},
		"and fewer than before":  {old, old.recovered(250).grown(3), 50},
		"left behind in a tile":  {old, old.recovered(256).grown(3), 44},
		"only genesis is kept":   {old, old.recovered(1).grown(700), 299},
		"two recoveries at once": {old, old.recovered(290).grown(20).recovered(300).grown(5), 10},
	} {
		t.Run(name, func(t *testing.T) {
			f := follow(t, policy(base+"/0"))
			f.good(test.seen)
			r := f.good(test.shown)
			if r.Dropped != test.dropped || len(r.Epochs) != int(test.shown.epoch) {
				t.Fatalf("%+v", r)
			}
			f.restart()
			f.good(test.shown.grown(300))
			f.restart()
			// An older node may still serve checkpoints of the previous epoch. These aren't a fork.
			f.fails(old.cut(240).files(), monitor.ErrStale)
			f.fails(old.files(), monitor.ErrStale)
			f.fails(old.grown(40).files(), monitor.ErrStale)
			if len(test.seen.entries) == 300 && test.dropped < 299 {
				fork := old.cut(100).with(120, "fork")
				f.caught(fork.files(), evidence.Fork, fork, test.shown.grown(300))
				larger := old.cut(100).with(400, "fork")
				f.caught(larger.files(), evidence.Fork, larger, test.shown.grown(300))
			}
		})
	}
	t.Run("from the later epoch on", func(t *testing.T) {
		f := follow(t, policy(base+"/1"))
		f.good(old.recovered(250).grown(100))
		f.fails(old.cut(240).files(), monitor.ErrStale)
	})
}

// TestEpochLeftBehind starts a second recovery from a copy that the first one gave up. It leaves
// out the epoch that the first recovery began.
func TestEpochLeftBehind(t *testing.T) {
	old := newLog(300)
	first := old.recovered(250).grown(30)
	for _, kept := range []int{240, 250, 251, 281, 300} {
		t.Run(fmt.Sprint(kept), func(t *testing.T) {
			f := follow(t, policy(base+"/0"))
			f.good(old.cut(230))
			f.good(first)
			again := old.recoveredAs(2, kept).grown(5)
			if r := f.good(again); r.Dropped != uint64(281-min(kept, 250)) || len(r.Epochs) != 1 || r.Epochs[0] != 2 {
				t.Fatalf("%+v", r)
			}
			f.restart()
			f.fails(old.files(), monitor.ErrStale)
			f.fails(first.files(), monitor.ErrStale)
			f.fails(first.grown(40).files(), monitor.ErrStale)
			f.good(again.grown(300))
			// Even so, that epoch has only one history, and so have the entries before it.
			f.caught(first.cut(260).with(80, "fork").files(), evidence.Fork)
			fork := old.cut(200).with(50, "fork").recovered(250).grown(3)
			f.caught(fork.files(), evidence.Fork, fork, again.grown(300))
			// The disk of the first recovery turns up again.
			f.good(first.recoveredAs(3, 281).grown(5))
			f.fails(again.files(), monitor.ErrStale)
		})
	}
	for name, shown := range map[string]testLog{
		"rewritten, and longer":       old.cut(200).with(100, "fork").recoveredAs(2, 300),
		"rewritten, and shorter":      old.cut(200).with(20, "fork").recoveredAs(2, 220),
		"rewritten, declared twice":   old.cut(200).with(100, "fork").recoveredAs(2, 300).recovered(301),
		"rewritten, with the epoch":   old.cut(200).with(50, "fork").recovered(250).recovered(251),
		"with another epoch 1":        old.recovered(250).with(5, "fork").recovered(256),
		"with an epoch 1 from before": old.recovered(240).grown(50).recovered(291),
		"another genesis":             testLog{base: base}.begun("other").grown(300).recoveredAs(2, 300),
		"a genesis of epoch 2":        testLog{base: base, epoch: 2}.begun("genesis").grown(300),
	} {
		t.Run(name, func(t *testing.T) {
			f := follow(t, policy(base+"/0"))
			f.good(first)
			f.caught(shown.files(), evidence.Fork, first, shown)
			f.restart()
			f.good(first.grown(1))
		})
	}
}

// TestRewrittenLater rewrites a verified epoch in a later recovery, after the log has left that
// epoch out in between.
func TestRewrittenLater(t *testing.T) {
	old := newLog(250)
	first := old.recovered(250).grown(50)
	out := first.recoveredAs(2, 240).grown(5)
	fork := first.cut(251)
	for name, test := range map[string]struct {
		between []testLog
		shown   testLog
	}{
		"at once":              {nil, fork.with(49, "fork").recoveredAs(3, 300)},
		"left out":             {[]testLog{out}, fork.with(49, "fork").recoveredAs(3, 300)},
		"left out, and longer": {[]testLog{out}, fork.with(99, "fork").recoveredAs(3, 350).grown(10)},
		"left out twice":       {[]testLog{out, out.grown(90), old.recoveredAs(3, 230).grown(99)}, fork.with(1, "fork").recoveredAs(5, 252)},
		"grown in between":     {[]testLog{out, first.grown(9)}, first.with(8, "fork").recoveredAs(3, 309)},
		"what left it out":     {[]testLog{out, first.recoveredAs(3, 301)}, out.cut(242).with(2, "fork").recoveredAs(4, 244)},
	} {
		t.Run(name, func(t *testing.T) {
			f := follow(t, policy(base+"/0"))
			f.good(first)
			for _, l := range test.between {
				if _, err := f.round(l.files()); err != nil && !errors.Is(err, monitor.ErrStale) {
					t.Fatal(err)
				}
				f.restart()
			}
			f.caught(test.shown.files(), evidence.Fork)
			f.good(first.recoveredAs(9, 301))
		})
	}
}

// forked reports whether two trees can't belong to the same chain. They must be equal up to the
// point where one of them leaves the last epoch that both have.
func forked(a, b testLog) bool {
	size := 1
	ends := func(l testLog) map[uint64]int {
		m := map[uint64]int{}
		for i, e := range l.entries {
			h, err := chain.DecodeHeader(e)
			if err != nil {
				panic(err)
			}
			m[h.Epoch] = i + 1
		}
		return m
	}
	other := ends(b)
	for epoch, end := range ends(a) {
		if other[epoch] > 0 {
			size = max(size, min(end, other[epoch]))
		}
	}
	return !slices.EqualFunc(a.entries[:size], b.entries[:size], bytes.Equal)
}

// TestAnyRecovery continues a log from any part of any earlier copy, either in the same epoch or
// with a recovery into any later one. The monitor must report misbehaviour exactly if the new tree
// can't belong to the same chain as a tree that it was shown before.
func TestAnyRecovery(t *testing.T) {
	property.Check(t, func(rt *rapid.T) {
		f := follow(t, policy(base+"/0"))
		copies := []testLog{newLog(5)}
		shown := copies
		f.good(copies[0])
		newest := uint64(0)
		for i := range rapid.IntRange(2, 12).Draw(rt, "steps") {
			next := rapid.SampledFrom(copies).Draw(rt, "copy")
			if rapid.IntRange(0, 2).Draw(rt, "cut") == 0 {
				next = next.cut(rapid.IntRange(1, len(next.entries)).Draw(rt, "kept"))
			}
			switch rapid.IntRange(0, 4).Draw(rt, "recovered") {
			case 0:
			case 1:
				next = next.recoveredAs(next.epoch+1, len(next.entries))
			default:
				next = next.recoveredAs(newest+1, len(next.entries))
			}
			next = next.with(rapid.IntRange(0, 9).Draw(rt, "more"), fmt.Sprint("event-", i))
			if rapid.IntRange(0, 3).Draw(rt, "unseen") > 0 {
				if slices.ContainsFunc(shown, func(l testLog) bool { return forked(l, next) }) {
					f.caught(next.files(), evidence.Fork)
					continue
				}
				if _, err := f.round(next.files()); err != nil && !errors.Is(err, monitor.ErrStale) {
					rt.Fatalf("%d entries of epoch %d: %v", len(next.entries), next.epoch, err)
				}
				shown = append(shown, next)
			}
			copies = append(copies, next)
			newest = max(newest, next.epoch)
			if rapid.Bool().Draw(rt, "restart") {
				f.restart()
			}
		}
	})
}

// TestUndeclaredEpochs checks checkpoints of a later epoch that the chain doesn't declare.
func TestUndeclaredEpochs(t *testing.T) {
	old := newLog(300)
	renamed := func(l testLog, epoch uint64) testLog { l.epoch = epoch; return l }
	silent := old.cut(200)
	silent.epoch = 1
	silent = silent.with(1, "silent") // claims epoch 1 without a chain.recover entry
	for name, test := range map[string]struct {
		shown testLog
		kind  evidence.Kind
	}{
		"the same tree":           {renamed(old, 1), evidence.Epoch},
		"a larger one":            {renamed(old.grown(10), 1), evidence.Epoch},
		"a smaller one":           {renamed(old.cut(100), 1), evidence.Epoch},
		"a fork":                  {renamed(old.cut(100).with(300, "fork"), 1), evidence.Epoch},
		"declared too late":       {old.cut(100).with(250, "fork").recovered(350).grown(3), evidence.Fork},
		"forked before it":        {old.cut(100).with(100, "fork").recovered(200).grown(3), evidence.Fork},
		"another number":          {renamed(old.recovered(250), 2), evidence.Epoch},
		"without chain.recover":   {silent.with(200, "silent"), evidence.Entry},
		"a chain that begins so":  {testLog{base: base, epoch: 1}.begun("g"), evidence.Fork},
		"recover, two epochs, it": {renamed(old.recovered(250).grown(3).recovered(252), 1), evidence.Epoch},
	} {
		t.Run(name, func(t *testing.T) {
			f := follow(t, policy(base+"/0"))
			f.good(old)
			if test.kind == evidence.Fork {
				f.caught(test.shown.files(), test.kind, old, test.shown)
			} else {
				f.caught(test.shown.files(), test.kind)
			}
			f.restart()
			f.good(old.grown(1))
		})
	}
	t.Run("at the first round", func(t *testing.T) {
		f := follow(t, policy(base+"/0"))
		f.caught(renamed(old, 1).files(), evidence.Epoch)
	})
}
