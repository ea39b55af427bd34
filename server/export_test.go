package server

// Patterns returns the patterns of all routes: those that authorization guards, and
// the others.
func (s *Server) Patterns() (guarded, public []string) { return s.guarded, s.public }

// HasNeed reports whether a procedure or route is in needs.
func HasNeed(path string) bool {
	_, ok := needs[path]
	return ok
}
