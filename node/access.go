package node

import "github.com/exonode/exonode/node/access"

// newAccess connects package access to the node.
func newAccess(s *storage, tokens *tokens) *access.Access {
	return access.New(access.Config{
		Open:      len(s.cfg.Cluster.Genesis.Grants) == 0,
		Anonymous: s.cfg.API.Anonymous,
		View:      s.view,
		Waiting:   s.waitsFor,
		Now:       s.clock.Now,
		Record:    s.journal.Write,
		Tokens:    tokens,
		Log:       s.log,
	})
}

// SplitToken returns the parts of a token, exo_<id>_<secret>.
func SplitToken(token string) (id, secret string, ok bool) { return access.SplitToken(token) }
