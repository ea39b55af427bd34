package faults_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/test/kit/level"
)

// newSet returns the Set of a node n1, and counts its deaths. The lab's nodes listen at their own names.
func newSet(*testing.T) (s *faults.Set, deaths *int) {
	deaths = new(int)
	locate := func(addr string) string { return map[string]string{"n2": "n2", "n3": "n3"}[addr] }
	return faults.New(faults.Config{Name: "n1", Locate: locate, Die: func() { *deaths++ }}), deaths
}

func apply(t *testing.T, s *faults.Set, p faults.Plan) {
	t.Helper()
	if err := s.Apply(p); err != nil {
		t.Fatal(err)
	}
}

func TestDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := newSet(t)
		apply(t, s, faults.Plan{Disk: faults.Disk{Error: "ENOSPC", Stores: []faults.Store{faults.RaftLog}, Slow: faults.Duration(time.Second)}})
		began := time.Now()
		if err := s.Write(faults.RaftLog); !errors.Is(err, syscall.ENOSPC) || time.Since(began) != time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		if err := s.Write(faults.Ledger); err != nil {
			t.Errorf("another store: %v", err)
		}
		apply(t, s, faults.Plan{Disk: faults.Disk{Hang: true}})
		done := make(chan error, 1)
		go func() { done <- s.Write(faults.Ledger) }()
		time.Sleep(time.Hour)
		select {
		case err := <-done:
			t.Fatalf("a disk that hangs answers %v", err)
		default:
		}
		apply(t, s, faults.Plan{})
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// TestHealWakesWork checks that a write or a request doesn't sit out a delay that has been healed, but still one that stays.
func TestHealWakesWork(t *testing.T) {
	const hour = faults.Duration(time.Hour)
	synctest.Test(t, func(t *testing.T) {
		s, _ := newSet(t)
		for name, work := range map[string]func() error{
			"disk":    func() error { return s.Write(faults.Ledger) },
			"archive": func() error { return s.Request(t.Context(), true) },
		} {
			slow := faults.Plan{Disk: faults.Disk{Slow: hour}, Archive: faults.Archive{Slow: hour}}
			apply(t, s, slow)
			time.AfterFunc(time.Second, func() { _ = s.Apply(slow) })
			time.AfterFunc(time.Minute, func() { _ = s.Apply(faults.Plan{}) })
			began := time.Now()
			if err := work(); err != nil || time.Since(began) != time.Minute {
				t.Errorf("%s: %v after %v", name, err, time.Since(began))
			}
		}
	})
}

func TestHits(t *testing.T) {
	var log strings.Builder
	s := faults.New(faults.Config{Hits: &log})
	apply(t, s, faults.Plan{Disk: faults.Disk{Error: "EIO", Stores: []faults.Store{faults.RaftVote}}, Archive: faults.Archive{Full: true}})
	if err := errors.Join(s.Write(faults.Ledger), s.Request(t.Context(), false)); err != nil || log.Len() > 0 {
		t.Fatalf("work that the faults spare: %v, %q", err, &log)
	}
	_, _ = s.Write(faults.RaftVote), s.Write(faults.RaftVote)
	if kind, at, err := faults.ParseHit(log.String()); kind != faults.HitDisk || at.IsZero() || err != nil {
		t.Errorf("two failed writes left %q: %v", &log, err)
	}
}

// A process that was paused must not act on its old plan.
func TestFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := newSet(t)
		var onDisk faults.Plan
		s.Follow(func() (faults.Plan, bool) { return onDisk, true })
		before := s.Write(faults.Ledger)
		onDisk.Disk.Error = "EIO"
		time.Sleep(time.Second)
		if after := s.Write(faults.Ledger); before != nil || !errors.Is(after, syscall.EIO) {
			t.Errorf("before the pause: %v; after it: %v", before, after)
		}
	})
}

func TestCrash(t *testing.T) {
	level.RaceNightly(t)
	s, deaths := newSet(t)
	apply(t, s, faults.Plan{Crash: faults.Crash{Point: faults.AfterAppend, After: 2}})
	for i, want := range []int{0, 0, 1, 1} {
		// Another fault doesn't restart the count.
		apply(t, s, faults.Plan{Crash: faults.Crash{Point: faults.AfterAppend, After: 2}, Clock: faults.Clock{Offset: faults.Duration(i)}})
		s.Reach(faults.BeforeAppend)
		s.Reach(faults.AfterAppend)
		if *deaths != want {
			t.Fatalf("after passing it %d times: %d deaths", i+1, *deaths)
		}
	}
	apply(t, s, faults.Plan{Crash: faults.Crash{Point: faults.MidAppend}})
	halves := 0
	s.Tear(faults.MidAppend, func() error { halves++; return nil })
	s.Tear(faults.MidAppend, func() error { halves++; return nil })
	if halves != 1 || *deaths != 2 {
		t.Errorf("%d halves written, %d deaths", halves, *deaths)
	}
}

func TestClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := newSet(t)
		apply(t, s, faults.Plan{Clock: faults.Clock{Offset: faults.Duration(-time.Hour)}})
		if got := time.Until(s.Now()); got != -time.Hour {
			t.Errorf("the clock is off by %v", got)
		}
	})
}

// A node that is well has no Set.
func TestNoSet(t *testing.T) {
	var s *faults.Set
	s.Reach(faults.BeforeApply)
	s.Tear(faults.MidAppend, func() error { t.Error("half a write"); return nil })
	if err := s.Write(faults.RaftLog); err != nil {
		t.Error(err)
	}
	if d := time.Since(s.Now()); d < 0 || d > time.Minute {
		t.Errorf("the clock is off by %v", d)
	}
}

func TestHandler(t *testing.T) {
	s, _ := newSet(t)
	server := httptest.NewServer(s.Handler())
	defer server.Close()
	ask := func(method, body string) (int, string) {
		req, err := http.NewRequestWithContext(t.Context(), method, server.URL+"/plan", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return resp.StatusCode, strings.TrimSpace(string(text))
	}
	const plan = `{"links":{"n2":{"cut":true,"delay":"1.5s"}},"disk":{"hang":true},"crash":{"point":"after-vote","after":1}}`
	if code, text := ask(http.MethodPut, plan); code != http.StatusNoContent {
		t.Fatalf("%d %s", code, text)
	}
	if _, text := ask(http.MethodGet, ""); text != plan {
		t.Errorf("the plan is %s", text)
	}
	for _, bad := range []string{
		`{`, `{} {}`, `{"nope":1}`, `{"links":{"":{}}}`, `{"links":{"n2":{"drop":1.5}}}`, `{"links":{"n2":{"delay":"-1s"}}}`, `{"links":{"n2":{"delay":"soon"}}}`,
		`{"disk":{"error":"EPERM"}}`, `{"disk":{"stores":["attic"]}}`, `{"disk":{"slow":"-1s"}}`, `{"crash":{"point":"anywhere"}}`, `{"crash":{"after":-1}}`, `{"refuse":500}`,
	} {
		if code, text := ask(http.MethodPut, bad); code != http.StatusBadRequest || text == "" {
			t.Errorf("%s: %d %s", bad, code, text)
		}
	}
	if _, text := ask(http.MethodGet, ""); text != plan {
		t.Errorf("what was refused has changed the plan to %s", text)
	}
}
