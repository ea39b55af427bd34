package cluster

import (
	"slices"
	"strings"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

func healthAnswers(all []answer) []health.Answer {
	said := make([]health.Answer, len(all))
	for i := range all {
		said[i] = all[i].Answer
	}
	return said
}

// splitClusters sorts the responses by cluster, as health.Split does.
//
// Seen from here, a member's announced address may lead to another cluster. That cluster is left out, unless those at
// --addr have no leader: it may have been recovered from them, and they must not be recovered again.
func splitClusters(all []answer) [][]answer {
	var clusters, named [][]answer
	namedWorks := false
	for _, said := range health.Split(healthAnswers(all)) {
		own := slices.DeleteFunc(slices.Clone(all), func(a answer) bool { return !slices.Contains(said, a.Answer) })
		clusters = append(clusters, own)
		if slices.ContainsFunc(own, func(a answer) bool { return a.named && a.err == nil }) {
			named = append(named, own)
			namedWorks = namedWorks || health.Judge(said).Working > 0
		}
	}
	if namedWorks {
		return named
	}
	return clusters
}

// combineViews returns the output for the clusters that the addresses reach. views has the view of each.
func combineViews(views []*clusterView, clusters [][]answer) *clusterView {
	if len(views) == 1 {
		return views[0]
	}
	combined := *views[0]
	combined.Health = health.Judge(healthAnswers(slices.Concat(clusters...)))
	combined.Clusters = views
	for i, answers := range clusters {
		for _, a := range answers {
			if a.err == nil {
				views[i].Addresses = append(views[i].Addresses, a.Answer.Address)
			}
		}
	}
	return &combined
}

// printClusters prints the problem of having several clusters, and then each of them.
func (v *clusterView) printClusters(p *cli.Page) {
	if len(v.Health.Problems) > 0 {
		printProblem(p, v.Health.Problems[0])
	}
	for i, one := range v.Clusters {
		p.Printf("\n== Cluster %d of %d, at %s\n\n", i+1, len(v.Clusters), cli.Visible(strings.Join(one.Addresses, ", ")))
		one.print(p)
	}
}
