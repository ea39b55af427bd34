package server

// connectParts creates the parts of the server that have packages of their own. None gets the node as a whole: each gets the
// guarded reader, and those of the node's other methods that it declares.
func (s *service) connectParts() {
	s.search = newSearchService(s.node.Reader, optional[nameIndex](s.cfg.Node))
}

// optional returns a node as an interface that it need not implement, or nil if it doesn't.
func optional[T any](node Node) T {
	part, _ := node.(T)
	return part
}
