package health

import "slices"

// isSecondCluster reports whether a problem says that another cluster runs with the same cluster file.
func isSecondCluster(p Problem) bool {
	return p.Code == CodeTwoClusters || p.Code == CodeRecoveredTwice
}

// hasSecondCluster reports whether a node has met such a cluster.
func (c *cluster) hasSecondCluster() bool { return slices.ContainsFunc(warnings(c), isSecondCluster) }

// secondClusterFirst reorders problems, since the others don't matter in a cluster that must stop.
func secondClusterFirst(problems []Problem) []Problem {
	var first, others []Problem
	for _, p := range problems {
		if isSecondCluster(p) {
			first = append(first, p)
		} else {
			others = append(others, p)
		}
	}
	return append(first, others...)
}
