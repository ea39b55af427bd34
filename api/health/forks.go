package health

import (
	"fmt"
	"slices"
)

// forked reports whether a node's chain differs from a final checkpoint.
func (c *cluster) forked(id string) bool {
	return slices.ContainsFunc(c.stores, func(s store) bool { return s.id == id && s.GetForked() != "" })
}

// forks reports nodes whose chain differs from a final checkpoint.
func forks(c *cluster) (out []Problem) {
	for _, s := range c.stores {
		if s.GetForked() != "" {
			out = append(out, Problem{
				CodeForked, Failure, s.title, fmt.Sprintf("%s has stopped serving because its chain has forked: %s", s.title, s.GetForked()),
				"Keep its data directory: it is evidence, and may hold the only copy of some events. " +
					"Stop the node, and move the directory to a safe place. Then let the machine join as a new node, with the same name and an empty data directory.",
			})
		}
	}
	return out
}
