package api

import (
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/chain"
)

// Selection returns a filter and a range of sequences as the parameters of GET /v1/entries. to is exclusive, and 0 means
// the end of the chain. The result is nil if they limit nothing.
func Selection(f chain.Filter, from, to uint64) map[string]string {
	all := make(map[string]string)
	for _, field := range filterFields {
		if text := field.text(&f); text != "" {
			all[field.Name] = text
		}
	}
	if from != 0 {
		all["from"] = strconv.FormatUint(from, 10)
	}
	if to != 0 {
		all["to"] = strconv.FormatUint(to, 10)
	}
	if len(all) == 0 {
		return nil
	}
	return all
}

// SelectsSystem reports whether a filter asks for entries that the workspace system has, such as redactions, requests and
// denials. Narrowed to another workspace, it would miss them in silence.
func SelectsSystem(f *chain.Filter) bool {
	// This is catalog.Reserved, which clients must not import.
	reserved := strings.HasPrefix(f.Kind, "chain.") || strings.HasPrefix(f.Kind, "governance.")
	onlyInSystem := reserved && f.Kind != "governance.call"
	ofCluster := strings.HasPrefix(f.Kind, "cluster.") && slices.ContainsFunc(clusterKinds, f.MatchKind)
	return onlyInSystem || ofCluster || f.Verdict == chain.Deny || f.Verdict == chain.Escalate
}

// clusterKinds are the built-in kinds in which nodes describe their cluster. Other names under cluster.* belong to applications.
var clusterKinds = []string{
	"cluster.bootstrap", "cluster.config", "cluster.copy", "cluster.demote", "cluster.leader", "cluster.peer.add",
	"cluster.peer.keys", "cluster.peer.remove", "cluster.peer.state", "cluster.promote", "cluster.repair", "cluster.rules",
	"cluster.transfer",
}
