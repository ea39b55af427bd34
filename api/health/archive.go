package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
)

// archiveProblems says what each kind of problem means, and what to do.
var archiveProblems = map[string]struct {
	code         Code
	what, remedy string
}{
	api.ArchiveUnavailable: {
		CodeArchiveUnavailable,
		"the archive is unavailable",
		"Check the bucket, its free space, and the nodes' credentials and network. New events are still accepted. " +
			"Until the archive is back, the disks fill faster, and reads and retries of entries that are only there fail.",
	},
	api.ArchiveObject: {code: CodeArchiveObject, what: "an object in the archive is missing or changed, so eviction has stopped"}, // see faultRemedy
	api.ArchiveHistory: {
		CodeArchiveHistory,
		"another history of this chain uses the archive, so nothing is archived or erased there, and eviction has stopped",
		"If this cluster is a clone, stop it. If a clone of it has used the archive, stop that, and take the archive back " +
			"(`exonode cluster take-archive LOCATION`). If this cluster went back to a snapshot, first stop all nodes, begin a new epoch on one " +
			"(`exonode cluster recover --data-dir DIR --reason TEXT`), and start the others with empty data directories. " +
			`Keep the other history's objects, which may be the only copy of acknowledged events. See "Clones and snapshots" in docs/run/archive.md.`,
	},
	api.ArchiveErasure: {
		CodeArchiveErasure,
		"redactions and expiry don't reach some objects in the archive",
		"Objects of another history may be the only copy of acknowledged events, so export them (`exonode export --archive LOCATION --object NAME --out FILE`). " +
			"Then move them and their .headers somewhere safe. In a bucket, also delete all versions of each .payloads: " +
			`see "After a restore or a recovery" in docs/run/archive.md. ` +
			"For other objects, allow the nodes to delete objects and their old versions, " +
			"and keep locks and the bucket's default retention off the payloads. The leader retries automatically.",
	},
	api.ArchiveOwner: {
		CodeArchiveOwner,
		"the archive belongs to another epoch, so nothing is archived or erased there",
		"If this cluster replaces the one that wrote it, hand the archive over (`exonode cluster take-archive LOCATION`). " +
			"If that cluster still runs, copy the archive, restart this cluster's nodes with the copy as --archive, and hand the copy over instead.",
	},
}

// archives reports each kind of problem with the archive once, with the nodes that have it.
func archives(c *cluster) (out []Problem) {
	var kinds []string
	nodes := make(map[string][]string)
	texts := make(map[string]string)
	for _, s := range c.stores {
		for _, p := range s.GetUsage().GetArchive().GetProblems() {
			if !slices.Contains(kinds, p.GetKind()) {
				kinds = append(kinds, p.GetKind())
				texts[p.GetKind()] = p.GetText()
			}
			nodes[p.GetKind()] = append(nodes[p.GetKind()], s.title)
		}
	}
	for _, kind := range kinds {
		known := archiveProblems[kind]
		if kind == api.ArchiveObject {
			faults := c.faults()
			texts[kind] += describeFaults(faults)
			known.remedy = faultRemedy(faults)
		}
		out = append(out, Problem{
			cmp.Or(known.code, CodeArchiveProblem), Warning, nodes[kind][0],
			fmt.Sprintf("%s (seen by %s): %s", cmp.Or(known.what, "the archive has a problem"), strings.Join(nodes[kind], ", "), texts[kind]),
			cmp.Or(known.remedy, "Check the node's log."),
		})
	}
	return out
}

// withoutArchive reports nodes that lack the archive that others have. Only the leader writes to it. Locations aren't
// compared, since hosts can reach one archive by different paths.
func withoutArchive(c *cluster) (out []Problem) {
	i := slices.IndexFunc(c.stores, func(s store) bool { return s.GetUsage().GetArchive() != nil })
	for _, s := range c.stores {
		mayLead := !c.find(s.id).GetStandby()
		if i >= 0 && mayLead && s.GetUsage() != nil && s.GetUsage().GetArchive() == nil {
			out = append(out, Problem{
				CodeArchiveNotSet, Warning, s.title,
				fmt.Sprintf("%s has no archive, but %s has one: while %[1]s leads, nothing is archived or erased there", s.title, c.stores[i].title),
				"Restart it with the same --archive as the other nodes. If the cluster is leaving its archive, restart the others with --archive off instead.",
			})
		}
	}
	return out
}

// compression reports nodes that can't compress or rewrite their segments.
func compression(c *cluster) (out []Problem) {
	for _, s := range c.stores {
		if why := s.GetUsage().GetProblem(); why != "" {
			out = append(out, Problem{
				CodeCompressionFailing, Warning, s.title, fmt.Sprintf("%s can't compress its entries, or erase payloads from compressed ones: %s", s.title, why),
				"Check the disk with its data directory, and its free space. If the compressed form is wrong, test the machine's memory, and report a bug. The node retries automatically.",
			})
		}
	}
	return out
}
