package server

import "github.com/exonode/exonode/server/internal/search"

// connectParts creates the parts of the server that have packages of their own. None gets the node as a whole: each gets the
// guarded reader, and those of the node's other methods that it declares.
func (s *service) connectParts() {
	s.search = search.NewService(s.node.Reader, optional[search.NameIndex](s.cfg.Node))
}

// optional returns a node as an interface that it need not implement, or nil if it doesn't.
func optional[T any](node Node) T {
	part, _ := node.(T)
	return part
}
