//level:full

package clocks

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// cluster is a set of voters in a bubble, each with its own clock. Node 0 compares.
type cluster struct {
	trip time.Duration

	mu      sync.Mutex // guards the fields below
	offsets []time.Duration
	down    []bool
	asked   int
}

// change changes the clocks, or which voters respond.
func (k *cluster) change(f func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	f()
}

func (k *cluster) time(i int) time.Time {
	k.mu.Lock()
	defer k.mu.Unlock()
	return time.Now().Add(k.offsets[i])
}

// ask counts a request, and reports whether the voter responds.
func (k *cluster) ask(i int) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.asked++
	return k.down == nil || !k.down[i]
}

func (k *cluster) clocks() *Clocks {
	voters := len(k.offsets)
	return New(Config{
		Now: func() time.Time { return k.time(0) },
		Voters: func() (others []string, self bool) {
			for i := range voters - 1 {
				others = append(others, fmt.Sprint(i+1))
			}
			return others, true
		},
		Ask: func(ctx context.Context, id string) (time.Time, error) {
			var i int
			if _, err := fmt.Sscan(id, &i); err != nil {
				return time.Time{}, err
			}
			if !k.ask(i) {
				<-ctx.Done()
				return time.Time{}, ctx.Err()
			}
			time.Sleep(k.trip / 2)
			theirs := k.time(i)
			time.Sleep(k.trip / 2)
			return theirs, nil
		},
		Log: slog.New(slog.DiscardHandler),
	})
}

// TestWhoMayLead checks which voters may lead, given what each of them finds out by itself.
func TestWhoMayLead(t *testing.T) {
	const year = 8760 * time.Hour
	for _, c := range []struct {
		name    string
		offsets []time.Duration
		down    []bool
		lead    []bool
	}{
		{"single node, whatever its clock", []time.Duration{year}, nil, []bool{true}},
		{"all right", []time.Duration{0, 0, 0}, nil, []bool{true, true, true}},
		{"one ahead", []time.Duration{year, 0, 0}, nil, []bool{false, true, true}},
		{"one far behind", []time.Duration{-year, 0, 0}, nil, []bool{false, true, true}},
		{"within the limit", []time.Duration{Limit, 0, 0}, nil, []bool{true, true, true}},
		{"beyond the limit", []time.Duration{Limit + time.Second, 0, 0}, nil, []bool{false, true, true}},
		{"two that disagree: the one behind", []time.Duration{time.Hour, 0}, nil, []bool{false, true}},
		{"three that disagree: the middle one", []time.Duration{time.Hour, 0, -time.Hour}, nil, []bool{false, true, false}},
		{"one ahead, one down", []time.Duration{year, 0, 0}, []bool{false, false, true}, []bool{false, true, false}},
		{"two of five ahead", []time.Duration{year, year, 0, 0, 0}, nil, []bool{false, false, true, true, true}},
		{"all wrong alike", []time.Duration{year, year, year}, nil, []bool{true, true, true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			for self := range c.offsets {
				if c.down != nil && c.down[self] {
					continue
				}
				synctest.Test(t, func(t *testing.T) {
					k := &cluster{offsets: slices.Clone(c.offsets), down: slices.Clone(c.down), trip: 40 * time.Millisecond}
					k.offsets[0], k.offsets[self] = k.offsets[self], k.offsets[0]
					if k.down != nil {
						k.down[0], k.down[self] = k.down[self], k.down[0]
					}
					clocks := k.clocks()
					err := clocks.Agree(t.Context())
					if (err == nil) != c.lead[self] || err != nil && !errors.As(err, new(*DisagreeError)) {
						t.Errorf("clock %d: %v, may lead: %v", self, err, c.lead[self])
					}
					if better := clocks.Better(); err != nil && len(better) == 0 {
						t.Errorf("clock %d may not lead, and nobody else", self)
					}
					if clocks.Steady() != c.lead[self] {
						t.Errorf("clock %d: steady is %v", self, !c.lead[self])
					}
				})
			}
		})
	}
}

// TestNewLeaderIsNotHeldUp checks that a new leader asks no voters if it has compared clocks
// before. If it hasn't, it doesn't wait for a dead voter, and waits for a quorum only until ctx
// ends.
func TestNewLeaderIsNotHeldUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &cluster{offsets: make([]time.Duration, 3), down: make([]bool, 3), trip: 10 * time.Millisecond}
		c := k.clocks()
		if c.Steady() {
			t.Error("steady before any comparison")
		}
		k.change(func() { k.down[1] = true })
		began := time.Now()
		if err := c.Agree(t.Context()); err != nil || time.Since(began) > 2*k.trip {
			t.Errorf("first comparison with a dead voter: %v after %v", err, time.Since(began))
		}
		k.change(func() { k.down[2] = true })
		time.Sleep(24 * time.Hour)
		began = time.Now()
		if err := c.Agree(t.Context()); err != nil || time.Since(began) > 0 {
			t.Errorf("a day later: %v after %v", err, time.Since(began))
		}

		alone := k.clocks()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := alone.Agree(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("without a quorum: %v", err)
		}
		k.change(func() { k.down[1] = false })
		if err := alone.Agree(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// TestClocksThatAreSet sets the clock of the leader, or of other voters, while the node leads.
func TestClocksThatAreSet(t *testing.T) {
	for _, c := range []struct {
		name string
		set  []time.Duration // by how much each clock is set
		ends bool            // whether the node must stop leading
	}{
		{"its own", []time.Duration{time.Hour, 0, 0}, true},
		{"its own, back", []time.Duration{-time.Hour, 0, 0}, true},
		{"its own, by little", []time.Duration{3 * time.Second, 0, 0}, false},
		{"one of the others", []time.Duration{0, time.Hour, 0}, false},
		{"both others", []time.Duration{0, time.Hour, time.Hour}, true},
		{"all at once", []time.Duration{time.Hour, time.Hour, time.Hour}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k := &cluster{offsets: make([]time.Duration, 3), trip: 10 * time.Millisecond}
				clocks := k.clocks()
				ctx, cancel := context.WithCancel(t.Context())
				defer synctest.Wait()
				defer cancel()
				go func() { _ = clocks.Run(ctx) }() // always nil
				if err := clocks.Agree(ctx); err != nil {
					t.Fatal(err)
				}
				over := make(chan error, 1)
				go func() { over <- clocks.Watch(ctx) }()
				time.Sleep(every + time.Second)
				synctest.Wait()
				k.change(func() { k.offsets = c.set })
				if ahead := time.Until(clocks.Time()); ahead > 0 {
					t.Errorf("it stamps %v ahead", ahead)
				}
				time.Sleep(2 * every)
				synctest.Wait()
				select {
				case err := <-over:
					if !c.ends {
						t.Errorf("it ceases to lead: %v", err)
					}
				default:
					if c.ends {
						t.Error("it goes on leading")
					}
				}
				if clocks.Steady() == c.ends {
					t.Errorf("steady is %v", !c.ends)
				}
			})
		})
	}
}

// TestOffset checks the offset that operators see, and that slow responses raise no alarm.
func TestOffset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &cluster{offsets: []time.Duration{90 * time.Second, 0, 0}, trip: 20 * time.Millisecond}
		c := k.clocks()
		if _, ok := c.Ahead(); ok {
			t.Error("an offset before any comparison")
		}
		_ = c.Agree(t.Context())
		if ahead, ok := c.Ahead(); !ok || ahead.Round(time.Second) != 90*time.Second {
			t.Errorf("ahead by %v, %v", ahead, ok)
		}

		slow := k.clocks()
		k.change(func() { k.offsets[0] = 0 })
		// The clock was read at the start of the round trip, not in its middle.
		for _, id := range []string{"1", "2"} {
			asked := time.Now()
			time.Sleep(1900 * time.Millisecond)
			slow.Heard(id, asked, asked)
		}
		if ahead, ok := slow.compare(t.Context(), every); !ok || ahead != 0 {
			t.Errorf("by slow answers it is ahead by %v, %v", ahead, ok)
		}
		paused := k.clocks()
		asked := time.Now()
		time.Sleep(time.Minute)
		paused.Heard("1", time.Now(), asked)
		if len(paused.heard) != 0 {
			t.Error("an answer of a minute ago counts")
		}
	})
}

// TestBriefStep checks that no entry is stamped with a wrong time that all clocks show briefly. A
// time that lasts is accepted. Both also hold for a single node.
func TestBriefStep(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			k := &cluster{offsets: make([]time.Duration, nodes), trip: 10 * time.Millisecond}
			c := k.clocks()
			ctx, cancel := context.WithCancel(t.Context())
			defer time.Sleep(time.Second) // for responses that are still on their way
			defer cancel()
			go func() { _ = c.Run(ctx) }()   // always nil
			go func() { _ = c.Watch(ctx) }() // there is no other leader to hand over to
			time.Sleep(time.Minute)
			set := func(by time.Duration) {
				k.change(func() {
					for i := range k.offsets {
						k.offsets[i] = by
					}
				})
			}
			check := func(after, want time.Duration) {
				t.Helper()
				for range int(after / time.Second) {
					time.Sleep(time.Second)
					if ahead := time.Until(c.Time()); ahead != want || !c.Steady() {
						t.Fatalf("of %d nodes: ahead by %v, want %v; steady: %v", nodes, ahead, want, c.Steady())
					}
				}
			}
			set(time.Hour)
			check(50*time.Second, 0)
			set(0)
			check(time.Minute, 0)
			set(time.Hour)
			check(50*time.Second, 0)
			time.Sleep(30 * time.Second)
			check(time.Minute, time.Hour)
			set(0) // an earlier time is accepted at once
			check(3*time.Minute, 0)
			k.change(func() {
				if k.asked > 200 {
					t.Errorf("clocks were asked for %d times", k.asked)
				}
			})
		})
	}
}

// TestOneAfterTheOther checks clocks that follow the same wrong source, and jump one after the
// other. The first one agrees with a quorum again once the second one is as wrong. It must still
// wait for a minute before it stamps that time.
func TestOneAfterTheOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &cluster{offsets: make([]time.Duration, 3), trip: 10 * time.Millisecond}
		c := k.clocks()
		ctx, cancel := context.WithCancel(t.Context())
		defer time.Sleep(time.Second) // for responses that are still on their way
		defer cancel()
		go func() { _ = c.Run(ctx) }() // always nil
		time.Sleep(time.Minute)
		k.change(func() { k.offsets = []time.Duration{time.Hour, 0, 0} })
		time.Sleep(2 * every)
		if c.Steady() {
			t.Fatal("a node whose clock alone is wrong may stamp entries")
		}
		k.change(func() { k.offsets = []time.Duration{time.Hour, time.Hour, 0} })
		time.Sleep(2 * every)
		for range 30 {
			time.Sleep(time.Second)
			if ahead := time.Until(c.Time()); ahead > 0 || !c.Steady() {
				t.Fatalf("ahead by %v, steady: %v", ahead, c.Steady())
			}
		}
		time.Sleep(believed)
		if ahead := time.Until(c.Time()); ahead != time.Hour {
			t.Errorf("ahead by %v once the time lasts", ahead)
		}
	})
}
