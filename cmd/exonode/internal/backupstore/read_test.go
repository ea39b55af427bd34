package backupstore

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/internal/bucket"
)

func TestKeys(t *testing.T) {
	inWorld(t, func(w *world) {
		wrong := w.newKey()
		right := w.newKey()
		w.start()
		w.add("a")
		w.restores("genesis a", wrong, right)
		_, without := w.restore(time.Time{})
		_, other := w.restore(time.Time{}, wrong)
		if !errors.Is(without, ErrKey) || !errors.Is(other, ErrKey) {
			w.Errorf("got %v and %v", without, other)
		}
	})
}

// An error names the file, and its advice gives the entries before it.
func TestDamageIsNamed(t *testing.T) {
	for _, harm := range []func(string) error{os.Remove, flipByte} {
		for _, pattern := range []string{"*/data/*/*2-*", "*/index/*/*2.json"} {
			inWorld(t, func(w *world) {
				w.start()
				w.add("a", "b", "c")
				w.stop()
				file := w.files(pattern)[0]
				w.must(harm(file))
				_, err := w.restore(time.Time{})
				if !isDamage(err) || !strings.Contains(err.Error(), filepath.Base(file)) {
					w.Fatalf("%s: got %v", file, err)
				}
				if got, err := w.restore(time.Now()); !isDamage(err) {
					w.Errorf("%s: --until hides the damage: %q, %v", file, got, err)
				}
				_, advice, _ := strings.Cut(err.Error(), "--until ")
				until, err := time.Parse(time.RFC3339, strings.Fields(advice)[0])
				w.must(err)
				if got, err := w.restore(until); got != "genesis a" || err != nil {
					w.Errorf("%s: the advice gives %q and %v", file, got, err)
				}
			})
		}
	}
}

func TestUntilChoosesAnOlderSeries(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		w.add("a")
		until := time.Now().Add(time.Second)
		w.add("mistake")
		w.pass(keep / 2)
		if got, err := w.restore(until); got != "genesis a" || err != nil || len(w.list()) != 2 {
			w.Errorf("got %q and %v from %v", got, err, w.list())
		}
	})
}

func TestMissingHeaderIsNoticed(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		w.pass(keep / 2)
		w.add("a", "b")
		w.stop()
		w.must(os.Remove(w.files("series-*")[1]))
		if got, err := w.restore(time.Time{}); !isDamage(err) {
			w.Errorf("got %q and %v", got, err)
		}
	})
}

func TestDamagedEndGivesATime(t *testing.T) {
	for want, harm := range map[string]func(*world){
		"genesis a b": func(w *world) { w.must(flipByte(w.files("*/index/*/*3.json")[0])) },
		"genesis a":   func(w *world) { w.remove("*/index/*/*[23].json") },
	} {
		inWorld(t, func(w *world) {
			w.start()
			w.add("a", "b", "c")
			w.stop()
			harm(w)
			for _, until := range []time.Time{{}, time.Now()} {
				_, err := w.restore(until)
				if !isDamage(err) || strings.Count(err.Error(), "--until ") != 1 {
					w.Fatalf("until %v: got %v", until, err)
				}
				_, advice, _ := strings.Cut(err.Error(), "--until ")
				advised, err := time.Parse(time.RFC3339, strings.Fields(advice)[0])
				w.must(err)
				if got, err := w.restore(advised); got != want || err != nil {
					w.Errorf("the advice gives %q and %v, want %q", got, err, want)
				}
			}
		})
	}
}

func TestLostIndexesAreNoticed(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		early := time.Now().Add(time.Minute)
		w.pass(keep/2 + time.Minute)
		w.add("a", "b", "c", "d")
		w.stop()
		w.remove(w.list()[1].ID + "/index")
		for _, until := range []time.Time{{}, time.Now()} {
			if got, err := w.restore(until); !isDamage(err) {
				w.Errorf("until %v: got %q and %v", until, got, err)
			}
		}
		if got, err := w.restore(early); got != "genesis" || err != nil {
			w.Errorf("before the damaged series: got %q and %v", got, err)
		}
		w.start()
		w.pass(5 * time.Minute)
		w.restores("genesis a b c d")
	})
}

func TestEmptyNewerSeriesWarns(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		w.pass(keep/2 + time.Minute)
		w.stop()
		newer := w.list()[1].ID
		w.remove(newer)
		_, warnings, err := Choose(w.Context(), w.store, w.list(), time.Time{})
		if err != nil || !strings.Contains(strings.Join(warnings, ""), newer) {
			w.Errorf("got %q and %v", warnings, err)
		}
	})
}

func TestRunningWriterIsNoDamage(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		all := w.list()
		w.add("a", "b", "c")
		_, _, err := Choose(w.Context(), w.store, all, time.Time{})
		w.must(err)
	})
}

// fill writes a series of equal parts.
func fill(t testing.TB, parts uint64) (*Series, bucket.Store) {
	store, err := bucket.OpenStore(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	src, _ := (&world{entries: []string{"a"}}).open(t.Context(), nil)
	s, err := begin(t.Context(), store, Keys{}, src, nil, nil, time.Now())
	err = errors.Join(err, s.extend(t.Context(), store, Keys{}, src, time.Now))
	record, readErr := os.ReadFile(filepath.Join(store.String(), s.indexName(0)))
	for ; s.parts < parts && err == nil; s.parts++ {
		path := filepath.Join(store.String(), s.indexName(s.parts))
		err = errors.Join(readErr, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, record, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	return &s, store
}

func TestEndIsFoundBeyondAGap(t *testing.T) {
	s, store := fill(t, 2100)
	for _, gap := range []uint64{5, 2047, 1023, 511} {
		if err := store.Destroy(t.Context(), s.indexName(gap)); err != nil {
			t.Fatal(err)
		}
		if parts, err := s.count(t.Context(), store); parts != 2100 || err != nil {
			t.Errorf("without index %d: got %d parts and %v", gap, parts, err)
		}
	}
}

// BenchmarkAge compares a series of a day with one of a year. Finding the end must take about the same time.
func BenchmarkAge(b *testing.B) {
	for name, parts := range map[string]uint64{"day": 24 * 60, "year": 365 * 24 * 60} {
		s, store := fill(b, parts)
		b.Run(name+"/resume", func(b *testing.B) {
			for b.Loop() {
				if _, err := List(b.Context(), store); err != nil {
					b.Fatal(err)
				}
			}
		})
		b.Run(name+"/read", func(b *testing.B) {
			for b.Loop() {
				if err := s.unpack(b.Context(), store, nil, io.Discard); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func FuzzRecord(f *testing.F) {
	f.Add([]byte(`{"end":{"size":3}}`), uint(20))
	f.Fuzz(func(t *testing.T, object []byte, at uint) {
		text := append([]byte(recordFormat), object...)
		text = append(text, digestLine(text)...)
		if err := decodeRecord(text, new(index)); isDamage(err) {
			t.Errorf("an intact record: %v", err)
		}
		text[at%uint(len(text))] ^= 1
		if err := decodeRecord(text, new(index)); !isDamage(err) {
			t.Errorf("a changed record: %v", err)
		}
	})
}
