package years

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	day          = 24 * time.Hour
	week         = 7 * day
	month        = 30 * day
	weeksPerYear = 52

	// patience only guards against a hang.
	patience = 2 * time.Minute
)

// A part is an actor of the story, or a check. The story calls one part at a time, in the order of their list.
type part interface {
	// begin runs once, before the first week.
	begin()
	// week runs after the clocks have been set forward. A yearly task compares story.weekOfYear with a date of its own.
	week()
	// end runs after the last week, while the cluster still serves.
	end()
}

// idle does nothing. A part embeds it, and overrides the steps that it needs.
type idle struct{}

func (idle) begin() {}
func (idle) week()  {}
func (idle) end()   {}

// An operator looks after the cluster.
type operator interface {
	part
	// suffer is called when a harm has happened. If it returns, the harm is repaired, or the story is over.
	suffer(harm)
}

// A plot says which story to tell.
type plot struct {
	seed  uint64
	years int
	// operator returns the part that reads the status, or doesn't.
	operator func(*story) operator
	// hidden is a sort of warning that the operator doesn't get to see, or "".
	hidden string
	// expires is set if the customers' payloads expire, and are sometimes held.
	expires bool
	// bringsCertificates is set if the company has an authority of its own. Otherwise, the nodes issue their certificates.
	bringsCertificates bool
}

// story has what all parts share.
type story struct {
	plot
	t    *testing.T
	ctx  context.Context
	dir  string
	dice *rand.Rand

	// ahead is how far all clocks are ahead of the real time. Nodes and commands read it concurrently.
	ahead atomic.Int64
	// weeks counts the weeks that have begun.
	weeks int
	// over ends the story after the current part's step.
	over bool
	// files counts the calls of newFile.
	files int
	spent []spentApp
	// commands has one command of each *cli.App's tree, for releaseApps.
	commands sync.Map

	parts        []part
	cluster      *cluster
	certificates *certificates
	staff        *staff
	turnover     *turnover
	amendments   *amendments
	services     *services
	wires        *wires
	events       *events
	operator     operator
}

func newStory(t *testing.T, p plot) *story {
	s := &story{plot: p, t: t, ctx: t.Context(), dir: t.TempDir(), dice: rand.New(rand.NewPCG(p.seed, 0))}
	s.cluster = &cluster{story: s}
	s.certificates = &certificates{story: s}
	s.staff = &staff{story: s}
	s.turnover = &turnover{story: s}
	s.amendments = &amendments{story: s}
	s.services = &services{story: s}
	s.wires = &wires{story: s}
	s.events = &events{story: s}
	s.operator = p.operator(s)
	s.parts = []part{
		s.cluster, s.certificates, &retention{story: s}, &customer{story: s}, s.staff, s.events,
		&jobs{story: s}, s.services, s.wires,
		&rotations{story: s}, s.turnover, &refunds{story: s}, &replacements{story: s}, &backup{story: s},
		s.operator, s.amendments,
	}
	return s
}

// tell runs the story, and returns its first failure.
func (s *story) tell() (err error) {
	defer s.cluster.close()
	defer func() {
		switch r := recover().(type) {
		case nil:
		case failure:
			err = fmt.Errorf("seed %d, %s: %w", s.seed, s.date(), r.error)
		default:
			panic(r)
		}
	}()
	for _, p := range s.parts {
		p.begin()
	}
	for s.weeks < s.years*weeksPerYear && !s.over {
		s.nextWeek()
	}
	for _, p := range s.parts {
		p.end()
	}
	return nil
}

func (s *story) nextWeek() {
	s.weeks++
	// A longer jump would pause expiry, and real time passes too.
	s.ahead.Store(int64(s.weeks) * int64(week-10*time.Minute))
	for _, p := range s.parts {
		if !s.over {
			p.week()
		}
	}
}

// now is the clock of everything in the story.
func (s *story) now() time.Time { return time.Now().Add(time.Duration(s.ahead.Load())).Round(0) }

// year and weekOfYear count from 1.
func (s *story) year() int       { return (s.weeks-1)/weeksPerYear + 1 }
func (s *story) weekOfYear() int { return (s.weeks-1)%weeksPerYear + 1 }

func (s *story) date() string { return fmt.Sprintf("year %d, week %d", s.year(), s.weekOfYear()) }

// note adds a line to the story's diary, which a failure prints.
func (s *story) note(format string, args ...any) {
	fmt.Fprintf(s.t.Output(), "%s: %s\n", s.date(), fmt.Sprintf(format, args...))
}

// between returns a number from the seed. Both limits are included.
func (s *story) between(least, most int) int { return least + s.dice.IntN(most-least+1) }

// days is between for a duration.
func (s *story) days(least, most int) time.Duration {
	return time.Duration(s.between(least, most)) * day
}

// in returns the path of a file in the story's directory.
func (s *story) in(name string) string { return filepath.Join(s.dir, name) }

// write replaces a file in one step, since nodes may read it at any time.
func write(path string, content []byte) {
	must(os.WriteFile(path+".next", content, 0o600))
	must(os.Rename(path+".next", path))
}

// await repeats a check until it returns nil.
func await(what string, check func() error) {
	limit := time.After(patience)
	again := time.NewTicker(5 * time.Millisecond)
	defer again.Stop()
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, time.Second/4) {
		err := check()
		if err == nil {
			return
		}
		select {
		case <-again.C:
			again.Reset(pause)
		case <-limit:
			failf("waited in vain for %s: %w", what, err)
		}
	}
}

// errNotYet is for a check of await that has nothing more to say.
var errNotYet = errors.New("not yet")

// failure ends a story. It travels as a panic, so that a test can expect it. Only the story's own goroutine may fail.
type failure struct{ error }

func failf(format string, args ...any) { panic(failure{fmt.Errorf(format, args...)}) }

func must(err error) {
	if err != nil {
		panic(failure{err})
	}
}

func sure[T any](v T, err error) T {
	must(err)
	return v
}
