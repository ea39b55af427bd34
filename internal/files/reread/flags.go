package reread

import (
	"slices"
	"sync/atomic"
)

// loaded is what a set knows of one of its files.
type loaded struct {
	paths    []string
	unusable *atomic.Bool
}

// flagged is a path with the flag that names it.
type flagged struct{ flag, path string }

func (s *Set) add(file loaded) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files = append(s.files, file)
}

// NameFlag makes UnusableFlags report a flag, whose value is a path.
func (s *Set) NameFlag(flag, path string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flags = append(s.flags, flagged{flag, path})
}

// UnusableFlags returns the named flags whose files are unusable. It reads no file.
func (s *Set) UnusableFlags() (flags []string) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.flags {
		unusable := func(file loaded) bool { return file.unusable.Load() && slices.Contains(file.paths, f.path) }
		if slices.ContainsFunc(s.files, unusable) {
			flags = append(flags, f.flag)
		}
	}
	return flags
}
