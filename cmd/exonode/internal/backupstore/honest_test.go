package backupstore

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
	"pgregory.net/rapid"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/test/kit/property"
)

const (
	day        = 24 * time.Hour
	trialEvery = 6 * time.Hour
	trialKeep  = 6 * day
	// fewRounds is the time that a writer has to notice a fault, unless that is in the middle of a series.
	fewRounds = 2 * trialEvery
	// silentRounds is the time that the status has to notice a writer that adds no parts.
	silentRounds = 6 * trialEvery
)

// trial is a world in which events are added and erased in each round, while mishaps occur.
type trial struct {
	*world
	identities []age.Identity
	// calm is when the writer must have noticed all mishaps so far.
	calm time.Time
	// promised has the earliest date that was given for each erased payload.
	promised map[string]time.Time
	// versions has the text of each hidden part, by name.
	versions map[string]string
}

// A mishap gets a random number, with which it can pick a file.
var mishaps = map[string]func(t *trial, pick int){
	"lose a file": func(t *trial, pick int) { t.harm(pick, t.lose) },
	"hide a file": func(t *trial, pick int) { t.harm(pick, t.hide) },
	"freeze a file": func(t *trial, pick int) {
		t.harm(pick, func(name string) { t.store.edit(func() { t.store.unreadable[name] = bucket.ErrFrozen }) })
	},
	"deny a file": func(t *trial, pick int) {
		t.harm(pick, func(name string) { t.store.edit(func() { t.store.unreadable[name] = fs.ErrPermission }) })
	},
	"cut a file": func(t *trial, pick int) {
		t.harm(pick, func(name string) { t.must(os.Truncate(filepath.Join(t.dir, name), 5)) })
	},
	"lock a file": func(t *trial, pick int) {
		t.harm(pick, func(name string) { t.store.edit(func() { t.store.locked[name] = time.Now().Add(2 * trialKeep) }) })
	},
	"lose all":          func(t *trial, _ int) { t.each(t.lose) },
	"hide all":          func(t *trial, _ int) { t.each(t.hide) },
	"lock for too long": func(t *trial, _ int) { t.store.edit(func() { t.store.retention = 2 * trialKeep }) },
	"refuse deletions":  func(t *trial, _ int) { t.store.refuse("destroy", "denied") },
	"refuse parts": func(t *trial, _ int) {
		t.store.refuse("put", "full")
		t.allow(silentRounds)
	},
	"refuse nothing": func(t *trial, _ int) { t.store.set(nil) },
	"change the key": func(t *trial, _ int) {
		t.identities = append(t.identities, t.newKey())
		t.start()
	},
	"pause --keep": func(t *trial, _ int) {
		t.keep = trialKeep - t.keep
		t.start()
	},
	"stop": func(t *trial, _ int) {
		t.stop()
		t.allow(silentRounds)
	},
	"restart":                func(t *trial, _ int) { t.start() },
	"set the writer's clock": func(t *trial, pick int) { t.change(func() { t.ownAhead = clockError(pick) }) },
	"set the node's clock for a round": func(t *trial, pick int) {
		t.change(func() { t.nodeAhead = clockError(pick) })
		t.pass(trialEvery)
		t.change(func() { t.nodeAhead = 0 })
	},
}

func clockError(pick int) time.Duration {
	offsets := []time.Duration{0, 365 * day, 2 * day, -2 * day, -365 * day}
	return offsets[pick%len(offsets)]
}

// TestStatusIsHonest checks in each round that either the status warns, or the backup is as good as it says.
func TestStatusIsHonest(t *testing.T) {
	type step struct {
		Mishap       string
		Pick, Rounds int
	}
	steps := rapid.Custom(func(t *rapid.T) step {
		return step{
			Mishap: rapid.SampledFrom(slices.Sorted(maps.Keys(mishaps))).Draw(t, "mishap"),
			Pick:   rapid.IntRange(0, 999).Draw(t, "pick"),
			Rounds: rapid.IntRange(0, 14).Draw(t, "rounds"),
		}
	})
	if testing.Short() {
		t.Skip("it writes about 10,000 parts")
	}
	property.Check(t, func(rt *rapid.T) {
		story := rapid.SliceOfN(steps, 1, 4).Draw(rt, "story")
		var lie error
		inTrial(t, func(t *trial) {
			for _, s := range story {
				if lie = t.rounds(s.Rounds); lie != nil {
					return
				}
				mishaps[s.Mishap](t, s.Pick)
				t.allow(fewRounds)
			}
			lie = t.rounds(int((trialKeep + 2*day) / trialEvery))
		})
		if lie != nil {
			rt.Fatalf("%v, in the story %+v", lie, story)
		}
	})
}

// TestWellRunBackupNeverWarns has restarts, harmless rules, and the longest lock that the manual allows.
func TestWellRunBackupNeverWarns(t *testing.T) {
	inTrial(t, func(t *trial) {
		t.store.edit(func() {
			t.store.retention = trialKeep / 2
			t.store.rules = []bucket.Rule{{Expires: true, Days: 7}, {VersionDays: 1}}
		})
		for round := range 100 {
			t.must(t.rounds(1))
			if problems := t.problems(); len(problems) > 0 {
				t.Fatalf("round %d: %+v", round, problems)
			}
			if round%7 == 0 {
				t.start()
			}
		}
		if len(t.promised) != 100 || len(t.list()) > 3 {
			t.Errorf("%d erasures have got a date, and the series are %v", len(t.promised), t.list())
		}
	})
}

func inTrial(t *testing.T, story func(*trial)) {
	inWorld(t, func(w *world) {
		w.every = trialEvery
		w.keep = trialKeep
		w.start()
		w.pass(time.Minute) // so that the story never acts at the same moment as a round
		story(&trial{world: w, promised: map[string]time.Time{}, versions: map[string]string{}})
	})
}

// allow suspends the checks for a while.
func (t *trial) allow(d time.Duration) { t.calm = latest(t.calm, time.Now().Add(d)) }

// rounds returns the first lie.
func (t *trial) rounds(n int) error {
	for range n {
		payload := fmt.Sprintf("<%d>", len(t.entries))
		t.change(func() { t.entries = append(t.entries, payload) })
		t.pass(trialEvery)
		if date := t.erase(payload).Until(time.Now()); !date.IsZero() {
			t.promised[payload] = date
		}
		if time.Now().Before(t.calm) {
			continue
		}
		if err := t.checkClaims(); err != nil {
			return fmt.Errorf("%v: %w; the status has %+v", time.Now().UTC(), err, t.problems())
		}
	}
	return nil
}

func (t *trial) checkClaims() error {
	if !t.warns(health.CodeBackupOverdue, health.CodeBackupUnrestorable) {
		text, err := t.restore(time.Time{}, t.identities...)
		if got, want := len(strings.Fields(text)), int(t.report().Entries); err != nil || got != want {
			return fmt.Errorf("a restore gives %d of %d entries, and %v", got, want, err)
		}
	}
	if t.warns(health.CodeBackupOverdue, health.CodeBackupUnrestorable, health.CodeBackupNotDeleted) {
		return nil
	}
	stored := t.stored()
	for payload, date := range t.promised {
		if time.Now().After(date) && strings.Contains(stored, payload) {
			return fmt.Errorf("%s is still there after %v", payload, date)
		}
	}
	return nil
}

// names returns those of all files, in an order that doesn't depend on their random parts.
func (t *trial) names() (names []string) {
	for _, s := range t.list() {
		for _, pattern := range []string{s.headerName(), s.ID + "/*/*/*"} {
			for _, path := range t.files(pattern) {
				name, err := filepath.Rel(t.dir, path)
				t.must(err)
				names = append(names, filepath.ToSlash(name))
			}
		}
	}
	return names
}

// harm counts from the newest file, since rapid prefers small numbers.
func (t *trial) harm(pick int, do func(name string)) {
	names := t.names()
	if len(names) == 0 {
		return
	}
	name := names[len(names)-1-pick%len(names)]
	do(name)
	if number, isPart := numberOf(name); isPart && number > 0 {
		t.allow(day + fewRounds)
	}
}

func (t *trial) each(do func(name string)) {
	for _, name := range t.names() {
		do(name)
	}
}

func (t *trial) lose(name string) { t.must(os.Remove(filepath.Join(t.dir, name))) }

func (t *trial) hide(name string) {
	t.versions[name] = t.text(name)
	t.store.edit(func() { t.store.hidden = append(t.store.hidden, name) })
	t.lose(name)
}

// stored returns the text of all parts, even hidden ones.
func (t *trial) stored() string {
	var all strings.Builder
	for _, path := range t.files("*/data/*/*") {
		all.WriteString(t.text(strings.TrimPrefix(path, t.dir)))
	}
	t.store.edit(func() {
		for _, name := range t.store.hidden {
			all.WriteString(t.versions[name])
		}
	})
	return all.String()
}

var trialDecoder, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))

// text returns what is left of a part.
func (t *trial) text(name string) string {
	content, err := os.ReadFile(filepath.Join(t.dir, name))
	t.must(err)
	if r, err := age.Decrypt(bytes.NewReader(content), t.identities...); err == nil {
		content, _ = io.ReadAll(r)
	}
	text, _ := trialDecoder.DecodeAll(content, nil)
	return string(text)
}
