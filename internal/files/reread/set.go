// Package reread follows files that other programs replace while this one runs: tokens, certificates,
// secrets and trust policies. It enforces two rules: a replacement that can't work never displaces one
// that does, and a set that records changes does so before they take effect.
//
// It compares contents, not times or inodes. So it doesn't matter whether a file is renamed, rewritten
// in place, or reached through a link that changes, as in Kubernetes.
package reread

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// checkEvery is the time between checks of a file.
const checkEvery = time.Second

// Set holds the files of one program. The zero value is usable, and a nil Set reports nothing. Safe for
// concurrent use.
type Set struct {
	// Now is the clock by which certificates are valid. nil means time.Now. Set it before the first file is loaded.
	Now func() time.Time

	// Again is for a set that reads the files of a running program a second time. It refuses pipes and devices, which
	// could block for ever. Set it before the first file is loaded.
	Again bool

	parent *Set // of a branch
	// refusedPipes counts those refusals.
	refusedPipes atomic.Int64

	recording sync.Mutex // guards record and listed, and is held while record runs
	record    func(Change) error
	listed    []*listing

	mu     sync.Mutex // guards the fields below
	report func(what string, err error)
	checks []func(ctx context.Context, asked bool)
	files  []loaded
	flags  []flagged
	dates  []func() []Dated
	// warned has the content that caused the last warning, by Source.What.
	warned map[string]digest
}

// Time returns the time of the set's clock. A branch has its parent's clock.
func (s *Set) Time() time.Time {
	switch {
	case s == nil:
		return time.Now()
	case s.Now == nil:
		return s.parent.Time()
	}
	return s.Now()
}

// OnChange sets the function that learns of each replacement. err is nil if the replacement is in use.
// Otherwise, it is the reason why the old one stays in use. report must not use the Set or its files.
func (s *Set) OnChange(report func(what string, err error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report = report
}

// OnCheck adds a step to each check. asked is set for a call of Check.
func (s *Set) OnCheck(check func(ctx context.Context, asked bool)) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.checks = append(s.checks, check)
}

// Check reads all files now.
func (s *Set) Check(ctx context.Context) { s.check(ctx, true) }

// Run reads all files every second, until ctx ends.
func (s *Set) Run(ctx context.Context) {
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			s.check(ctx, false)
		case <-ctx.Done():
			return
		}
	}
}

func (s *Set) check(ctx context.Context, asked bool) {
	s.mu.Lock()
	checks := slices.Clone(s.checks)
	s.mu.Unlock()
	for _, check := range checks {
		check(ctx, asked)
	}
}

// tell reports a replacement. It warns only once about the same content.
func (s *Set) tell(what string, content digest, err error) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.report == nil || err != nil && s.warned[what] == content {
		return
	}
	if err != nil {
		if s.warned == nil {
			s.warned = make(map[string]digest)
		}
		s.warned[what] = content
	}
	s.report(what, err)
}

// forget lets tell warn again, after a file has changed back.
func (s *Set) forget(what string) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.warned, what)
}

// LogTo returns an argument for OnChange that writes to a log.
func LogTo(log *slog.Logger) func(what string, err error) {
	return func(what string, err error) {
		if err != nil {
			log.Warn("failed to use a replaced file; keeping the old content", "file", what, "error", err)
		} else {
			log.Info("reloaded a file", "file", what)
		}
	}
}
