package segments

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
)

// scattered has entries whose blocks are too far apart for one request.
var scattered = apart(7, 4*blockEntries, typicalBlocks/4)

func backwards(list []Range) []Range {
	list = slices.Clone(list)
	slices.Reverse(list)
	return list
}

// TestPlannedReads counts the requests and round trips of a search.
func TestPlannedReads(t *testing.T) {
	e := typicalPacks()
	near := apart(7, 2*blockEntries, typicalBlocks/2)
	for _, test := range []struct {
		name     string
		wanted   []Range
		reverse  bool
		last     Part
		requests int
	}{
		{"scattered", scattered, false, Beside, 2 * len(scattered)},
		{"scattered in reverse", backwards(scattered), true, Beside, 2 * len(scattered)},
		{"scattered headers", scattered, false, Header, len(scattered)},
		{"small gaps", near, false, Beside, 2 * len(e.packs)},
		{"small gaps in reverse", backwards(near), true, Beside, 2 * len(e.packs)},
		{"one block", apart(300, 3, 20), false, Beside, 2},
	} {
		e.run(t, test.name, func(t *testing.T, f *Files, a *distantArchive) {
			n := trips(func() { search(t, f, e.list, test.wanted, test.reverse, test.last) })
			if n != 1 || a.requests() != test.requests {
				t.Errorf("%d requests in %d trips, want %d in 1", a.requests(), n, test.requests)
			}
			if s, ok := a.repeats(); ok {
				t.Errorf("%v was requested twice", s)
			}
		})
	}
}

// TestBothHalvesAtOnce reads a payload without a plan.
func TestBothHalvesAtOnce(t *testing.T) {
	e := typicalPacks()
	e.run(t, "", func(t *testing.T, f *Files, a *distantArchive) {
		n := trips(func() {
			check(t, f, e.list, Beside, 1000, 0, 1)
			sure(f.Part(9000, Envelope))
		})
		if n != 2 || a.requests() != 4 {
			t.Errorf("two entries take %d requests in %d trips", a.requests(), n)
		}
	})
}

// TestHeadersAreKept reads headers again after their blocks have left the cache.
func TestHeadersAreKept(t *testing.T) {
	e := typicalPacks()
	for _, first := range []Part{Header, Beside} {
		e.run(t, fmt.Sprint("after part ", first), func(t *testing.T, f *Files, a *distantArchive) {
			search(t, f, e.list, scattered, false, first)
			before := a.requests()
			f.cache.drop(func(key cacheKey) bool { return key.what == cachedDownload || key.what == cachedBlock })
			for _, r := range scattered {
				clear(sure(f.Part(r.From, Header))) // the caller's copy
			}
			search(t, f, e.list, scattered, false, Header)
			if n := a.requests() - before; n != 0 {
				t.Errorf("later passes send %d requests", n)
			}
		})
	}
}

// TestScansDontWait checks that the delay adds little to a reader that works for a while on each block.
func TestScansDontWait(t *testing.T) {
	e := typicalPacks()
	all := Range{To: uint64(len(e.list))}
	const work = trip / 5
	step := func(seq uint64) {
		if seq%blockEntries == 0 {
			time.Sleep(work)
		}
	}
	read := func(f *Files, reverse bool) {
		for left := all; left.From < left.To; {
			sure(0, f.Read(left.From, left.To, reverse, Beside, 1<<20, func(seq uint64, _ *Entry) {
				step(seq)
				if reverse {
					left.To = seq
				} else {
					left.From = seq + 1
				}
			}))
		}
	}
	for _, test := range []struct {
		name  string
		waits int
		scan  func(*Files)
	}{
		{"forwards", 4, func(f *Files) { read(f, false) }},
		{"in reverse", 4, func(f *Files) { read(f, true) }},
		{"unchecked", 5, func(f *Files) {
			for i, p := range e.packs {
				sure(0, f.Unchecked(copyOf(p), p, p, func(r chain.Record) bool {
					if r.Sequence%blockEntries == 0 && i+1 < len(e.packs) {
						f.reader().PlanUnchecked(copyOf(e.packs[i+1]), e.packs[i+1])
					}
					step(r.Sequence)
					return true
				}))
			}
		}},
		{"examined", 5 * len(e.packs), func(f *Files) {
			for _, p := range e.packs {
				sure(sure(f.Recall(p)).Compare(func() error { step(0); return nil }))
			}
		}},
	} {
		e.run(t, test.name, func(t *testing.T, f *Files, a *distantArchive) {
			waits := trips(func() { test.scan(f) }) - int(typicalBlocks*work/trip)
			t.Logf("%d trips, %d requests", waits, a.requests())
			if waits > test.waits || a.requests() > 12*len(e.packs) {
				t.Errorf("the scan waits for %d trips, and sends %d requests", waits, a.requests())
			}
		})
	}
}

// TestShares starts more plans than fit, each with other entries. The room is reduced, so that short chains fill it.
func TestShares(t *testing.T) {
	const plans = 8
	big := newEvicted(large(80, 150_000), 80)
	for _, test := range []struct {
		name   string
		chain  *evicted
		room   room
		wanted func(plan int) []Range
	}{
		{"requests", typicalPacks(), room{planBytes, 16}, func(i int) []Range { return apart(i*blockEntries, 12*blockEntries, 8) }},
		{"bytes", big, room{2 << 20, planRequests}, func(i int) []Range { return apart(i, plans, 10) }},
	} {
		test.chain.run(t, test.name, func(t *testing.T, f *Files, a *distantArchive) {
			f.downloads.free = test.room
			var started []int
			for i := range plans {
				for range 3 { // asking again gains nothing
					f.reader().Plan(slices.Values(test.wanted(i)), false, Beside)
				}
				started = append(started, a.requests())
				half := room{test.room.bytes/2 + 160_000, test.room.requests / 2}
				if i == 0 && (a.peak.bytes > half.bytes || a.peak.requests > half.requests) {
					t.Errorf("one plan takes %+v", a.peak)
				}
			}
			if started[0] < 7 || started[1] == started[0] || started[2] == started[1] {
				t.Errorf("after each plan, there are %v requests", started)
			}
			if a.peak.bytes > test.room.bytes || a.peak.requests > test.room.requests {
				t.Errorf("all plans take %+v", a.peak)
			}
			last := test.wanted(plans - 1)
			if n := trips(func() { check(t, f, test.chain.list, Beside, int(last[len(last)-1].From), 0, 1) }); n > 2 {
				t.Errorf("a read without room takes %d trips", n)
			}
			time.Sleep(trip + abandonedAfter)
			before := a.requests()
			f.reader().Plan(slices.Values(test.wanted(plans-2)), false, Beside)
			if n := a.requests() - before; n < 7 {
				t.Errorf("after the other plans were abandoned, one starts %d requests", n)
			}
			must(t, f.Close())
			if f.downloads.free != test.room {
				t.Errorf("in the end, %+v is free", f.downloads.free)
			}
		})
	}
	big.run(t, "a dense search", func(t *testing.T, f *Files, a *distantArchive) {
		n := trips(func() { search(t, f, big.list, apart(0, 1, 80), false, Beside) })
		if s, twice := a.repeats(); twice || n > 2 {
			t.Errorf("12 MB take %d trips, and %v was requested twice", n, s)
		}
		for _, s := range a.asked {
			if s.to-s.from > maxRequest {
				t.Errorf("%v is too large", s)
			}
		}
	})
}

// TestPlansThatDoNothing has the readers that must not start a request.
func TestPlansThatDoNothing(t *testing.T) {
	e := typicalPacks()
	e.run(t, "", func(t *testing.T, f *Files, a *distantArchive) {
		plan := func(r Reader) {
			r.Plan(slices.Values(scattered), false, Beside)
			r.PlanUnchecked(copyOf(e.packs[0]), e.packs[0])
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		plan(f.Waiting(ctx))
		plan(f.Local())
		plan(Open(e.disk, "").reader())
		if _, err := f.Local().Part(7, Envelope); !errors.Is(err, errNotLocal) {
			t.Errorf("a local read gives %v", err)
		}
		f.reader().Plan(slices.Values([]Range{{5, 5}, {Length, 1 << 62}}), true, Beside)
		must(t, f.Close())
		plan(f.reader())
		if n := a.requests(); n != 0 {
			t.Errorf("%d requests", n)
		}
	})
}

// TestPlanDoesntWait plans a pack whose lists a read is downloading.
func TestPlanDoesntWait(t *testing.T) {
	e := typicalPacks()
	e.run(t, "", func(t *testing.T, f *Files, a *distantArchive) {
		sure(f.At(0)).pack.moved.Store(true)
		go check(t, f, e.list, Header, 7, 0, 1)
		a.requests()
		if n := trips(func() { f.reader().Plan(slices.Values(scattered), false, Beside) }); n != 0 {
			t.Errorf("Plan takes %d trips", n)
		}
		if n := trips(func() { search(t, f, e.list, scattered, false, Beside) }); n > 5 {
			t.Errorf("the search takes %d trips", n)
		}
	})
}

// TestFaultsUnderPlans checks that each read has the same result with a plan as without one, and that a fault causes no
// storm of requests.
func TestFaultsUnderPlans(t *testing.T) {
	e := typicalPacks()
	first := e.packs[0]
	wanted := apart(7, 2*blockEntries, packBlocks/2+2)
	redacted := slices.Clone(e.list)
	redacted[wanted[3].From][Envelope] = nil
	replaced := &distantArchive{objects: map[string][]byte{}}
	replaced.upload(redacted, first)
	for _, part := range []Part{Header, Envelope} {
		name := copyOf(first).Object(part)
		content := e.objects[name]
		flipped := bytes.Clone(content)
		for i := range 3 { // at least one is in a wanted block, and one in a gap
			flipped[len(flipped)/2+i*len(flipped)/packBlocks]++
		}
		for fault, spoil := range map[string]func(*distantArchive){
			"missing":   func(a *distantArchive) { delete(a.objects, name) },
			"truncated": func(a *distantArchive) { a.objects[name] = content[:len(content)/2] },
			"flipped":   func(a *distantArchive) { a.objects[name] = flipped },
			"replaced":  func(a *distantArchive) { a.objects[name] = replaced.objects[name] },
			"refused": func(a *distantArchive) {
				a.refuse = func(s span) error {
					if s.object == name {
						return errors.New("refused")
					}
					return nil
				}
			},
		} {
			var results [2][]string
			var requests [2]int
			for i, planned := range []bool{false, true} {
				e.run(t, fmt.Sprintf("%s %s, planned %t", fault, packSuffixes[part], planned), func(t *testing.T, f *Files, a *distantArchive) {
					spoil(a)
					for j, r := range wanted {
						if planned {
							f.reader().Plan(slices.Values(wanted[j:]), false, Beside)
						}
						var got Entry
						err := f.Read(r.From, r.To, false, Beside, 1<<20, func(_ uint64, e *Entry) { got = *e })
						right := bytes.Equal(got[Envelope], e.list[r.From][Envelope])
						results[i] = append(results[i], fmt.Sprint(r.From, right, err))
					}
					requests[i] = a.requests()
				})
			}
			if !slices.Equal(results[0], results[1]) || requests[1] > requests[0]+6 {
				t.Errorf("%s %s: %v requests, with these results:\n%s\nand with a plan:\n%s",
					fault, packSuffixes[part], requests, strings.Join(results[0], "\n"), strings.Join(results[1], "\n"))
			}
		}
	}
}

// TestPlansPauseAfterFailure fails the requests of a plan before any read joins them.
func TestPlansPauseAfterFailure(t *testing.T) {
	e := typicalPacks()
	e.run(t, "", func(t *testing.T, f *Files, a *distantArchive) {
		f.Watch(f.losses, func(seq uint64) { t.Errorf("entry %d was reported", seq) })
		plan := func() int {
			before := a.requests()
			f.reader().Plan(slices.Values(scattered[1:]), false, Beside)
			return a.requests() - before
		}
		a.objects = nil
		all := plan()
		if want := 2 * len(scattered[1:]); all != want {
			t.Errorf("the first plan sends %d requests, want %d", all, want)
		}
		time.Sleep(2 * trip)
		if n := plan(); n != 0 {
			t.Errorf("the next plan sends %d requests", n)
		}
		a.objects = e.objects
		check(t, f, e.list, Beside, int(scattered[0].From), 0, 1)
		time.Sleep(failurePause)
		if n := plan(); n != all {
			t.Errorf("a later plan sends %d requests, want %d", n, all)
		}
	})
}

// TestReopenUnderPlan reopens the files while planned requests are under way.
func TestReopenUnderPlan(t *testing.T) {
	e := typicalPacks()
	for name, test := range map[string]struct {
		reopen    func(*Files) error
		downloads int
	}{"all": {(*Files).Reopen, 2}, "local": {(*Files).ReopenLocal, 1}} {
		e.run(t, name, func(t *testing.T, f *Files, a *distantArchive) {
			f.reader().Plan(slices.Values(scattered), false, Beside)
			must(t, test.reopen(f))
			time.Sleep(2 * trip)
			search(t, f, e.list, scattered, false, Beside)
			if want := test.downloads * 2 * len(scattered); a.requests() != want {
				t.Errorf("%d requests, want %d", a.requests(), want)
			}
		})
	}
}

// TestLargePayloads searches every other entry, so that no request can have two payloads.
func TestLargePayloads(t *testing.T) {
	for _, test := range []struct{ size, entries, trips int }{{150_000, 64, 2}, {4 << 20, 4, 2}} {
		e := newEvicted(large(2*test.entries, test.size), uint64(2*test.entries))
		e.run(t, fmt.Sprint(test.size), func(t *testing.T, f *Files, a *distantArchive) {
			n := trips(func() { search(t, f, e.list, apart(1, 2, test.entries), false, Beside) })
			if n > test.trips || a.requests() > 2*test.entries || a.peak.bytes > planBytes {
				t.Errorf("%d requests in %d trips, with up to %+v at once", a.requests(), n, a.peak)
			}
			if s, ok := a.repeats(); ok {
				t.Errorf("%v was requested twice", s)
			}
		})
	}
}

// TestSparseSearch reads entries that each have a pack of their own, with other packs between them.
func TestSparseSearch(t *testing.T) {
	e := newEvicted(typicalPacks().list[:48*blockEntries], blockEntries)
	wanted := apart(7, 3*blockEntries, 16)
	e.run(t, "", func(t *testing.T, f *Files, a *distantArchive) {
		n := trips(func() { search(t, f, e.list, wanted, false, Beside) })
		if n != 1 || a.requests() != 2*len(wanted) {
			t.Errorf("%d entries take %d requests in %d trips", len(wanted), a.requests(), n)
		}
	})
}

// TestPageBesideLargeSearch reduces the room, so that a short chain has a search which wants more than all of it.
func TestPageBesideLargeSearch(t *testing.T) {
	e := typicalPacks()
	e.run(t, "", func(t *testing.T, f *Files, a *distantArchive) {
		f.downloads.free.requests = 24
		var largeSearch sync.WaitGroup
		largeSearch.Go(func() { search(t, f, e.list, scattered[6:], false, Beside) })
		defer largeSearch.Wait()
		a.requests()
		if n := trips(func() { search(t, f, e.list, scattered[:6], false, Beside) }); n > 2 {
			t.Errorf("a page of 6 entries takes %d trips", n)
		}
	})
}

// TestCancelAfterPlan ends a reader's context while its plan is under way.
func TestCancelAfterPlan(t *testing.T) {
	e := typicalPacks()
	e.run(t, "", func(t *testing.T, f *Files, a *distantArchive) {
		ctx, cancel := context.WithCancel(t.Context())
		r := f.Waiting(ctx)
		r.Plan(slices.Values(scattered), false, Beside)
		cancel()
		var err error
		n := trips(func() { _, err = r.Part(scattered[0].From, Envelope) })
		if n != 0 || !errors.Is(err, context.Canceled) {
			t.Errorf("the read ends after %d trips with %v", n, err)
		}
		n = trips(func() { search(t, f, e.list, scattered, false, Beside) })
		if n != 1 || a.requests() != 2*len(scattered) {
			t.Errorf("with another reader's search, there are %d requests in %d trips", a.requests(), n)
		}
		if want := (room{planBytes, planRequests}); f.downloads.free != want {
			t.Errorf("in the end, %+v is free", f.downloads.free)
		}
	})
}

// TestOldObjectsLeaveMemory checks that no block outlives its stub. It may have a payload that has since been erased.
func TestOldObjectsLeaveMemory(t *testing.T) {
	list := typicalPacks().list[:8*blockEntries]
	whole := Range{To: uint64(len(list))}
	for name, change := range map[string]func(*Files) error{
		"new tags":      func(f *Files) error { return f.SetTags(whole, "newer") },
		"lost envelope": func(f *Files) error { return f.Unexpect(whole, []Place{{7, Envelope}}) },
		"no stub":       func(f *Files) error { return f.Forget(sure(f.At(0))) },
	} {
		e := newEvicted(list, whole.To)
		e.run(t, name, func(t *testing.T, f *Files, a *distantArchive) {
			check(t, f, list, Beside, 7, 0, 1)
			f.reader().Plan(slices.Values(scattered[1:2]), false, Beside)
			time.Sleep(2 * trip)
			f.reader().Plan(slices.Values([]Range{{whole.To - 1, whole.To}}), false, Beside) // still under way
			must(t, change(f))
			time.Sleep(2 * trip)
			cachedBytes := f.cache.size[cachedDownload] + f.cache.size[cachedBlock]
			if len(f.downloads.planned) > 0 || cachedBytes > 0 {
				t.Errorf("%d planned blocks and %d cached bytes remain", len(f.downloads.planned), cachedBytes)
			}
		})
	}
}

// BenchmarkArchivedEntry measures the processor time for an entry whose blocks aren't cached.
func BenchmarkArchivedEntry(b *testing.B) {
	e := typicalPacks()
	f := OpenWith(e.disk, "", &countingArchive{objects: e.objects}, nil)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		r := scattered[i%len(scattered)]
		f.cache.drop(func(key cacheKey) bool { return key.what != cachedStub && key.what != cachedList })
		sure(0, f.Read(r.From, r.To, false, Beside, 1<<20, func(uint64, *Entry) {}))
	}
}

// busyArchive serves a request only once a reader needs it, or once it is released.
type busyArchive struct {
	*distantArchive
	released *atomic.Bool
}

func (a busyArchive) ReadAhead(name string, b []byte, at int64, needed func() bool) error {
	for began := time.Now(); !needed() && !a.released.Load(); <-time.After(trip) {
		if time.Since(began) > time.Hour {
			return errors.New("no reader has needed the request")
		}
	}
	return a.ReadAt(name, b, at)
}

func TestBusyArchiveLearnsWhatIsNeeded(t *testing.T) {
	e := typicalPacks()
	e.run(t, "", func(t *testing.T, f *Files, a *distantArchive) {
		busy := busyArchive{a, new(atomic.Bool)}
		defer busy.released.Store(true)
		f.archive = busy
		f.reader().Plan(slices.Values(scattered), false, Beside)
		check(t, f, e.list, Beside, int(scattered[2].From), 0, 1)
		if n := a.requests(); n != 2 {
			t.Errorf("%d requests were needed for one entry", n)
		}
	})
}
