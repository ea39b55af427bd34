package catalog

// WithTakeovers returns s with takeovers allowed. A registration then replaces the built-in kinds that its name or
// pattern covers, outside workspace system. If it is retired, they are built in again.
func (s Set) WithTakeovers() Set {
	s.takeovers = true
	return s
}

// fixed reports whether a chain can't register a kind as its own, because the kind has a meaning outside
// workspace system too. There, verifiers reject every reserved kind except the arguments of a guarded call.
// Audit reports rely on outbox.skip to account for missing events, and anchors are evidence about other logs.
func fixed(kind string) bool {
	return Reserved(kind) || kind == KindOutboxSkip || kind == KindAnchorCheckpoint
}

// For returns the set that applies to a kind in a workspace. In workspace system, a built-in kind always keeps
// its schema and its gate.
func (s Set) For(workspace, kind string) Set {
	if s.takeovers && workspace == SystemWorkspace {
		if _, builtIn := findKind(kind); builtIn {
			return Set{}
		}
	}
	return s
}

// Replaceable reports whether a kind is built in, and a registration could take it over.
func (s Set) Replaceable(kind string) bool {
	_, builtIn := findKind(kind)
	return builtIn && !fixed(kind) && s.resolve(kind) == nil
}

// TakesOver returns the built-in kinds that a registration of a kind or a pattern would newly replace.
func (s Set) TakesOver(name string) (names []string) {
	next, _ := s.WithTakeovers().Register(name, "", nil) // a registration that fails replaces nothing
	for i := range kinds {
		if kind := kinds[i].Name; s.Replaceable(kind) && next.resolve(kind) != nil {
			names = append(names, kind)
		}
	}
	return names
}
