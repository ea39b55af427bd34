package reread

import "context"

// Branch returns a set for files that the program may stop using, such as those that another file names. It reports
// and records through s, which doesn't keep it: its owner calls Poll from a step of s, for as long as it uses the files.
func (s *Set) Branch() *Set {
	branch := &Set{parent: s}
	if s != nil {
		branch.report = func(what string, err error) {
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.report != nil {
				s.report(what, err)
			}
		}
	}
	return branch
}

// Poll reads a branch's files again. asked is the step's own argument.
func (s *Set) Poll(ctx context.Context, asked bool) { s.check(ctx, asked) }
