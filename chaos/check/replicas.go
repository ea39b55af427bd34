package check

import (
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/text/plural"
)

// replicas checks that all nodes have the same bytes, that their chains are valid, and that the
// other checkers used the same entries.
func (r *run) replicas(l Limits) history.Verdict {
	f := find(Replicas, "At the end, all nodes have the same valid chain, byte for byte.")
	f.Checked = len(r.f.Replicas)
	if f.Checked < l.Replicas {
		f.wrong("%d nodes were compared, but there should be %d", f.Checked, l.Replicas)
	}
	for _, name := range r.f.Members {
		if !slices.ContainsFunc(r.f.Replicas, func(p history.Replica) bool { return p.Node == name }) {
			f.wrong("%s is a member of the cluster, but was not compared", name)
		}
	}
	if r.size() != r.f.Size {
		f.wrong("the checkers have %d entries of a chain that was compared at size %d", r.size(), r.f.Size)
	}
	for i := range r.f.Entries {
		if e := &r.f.Entries[i]; e.Sequence != uint64(i) {
			f.wrong("the checkers have entry %d in place of entry %d", e.Sequence, i)
			break
		}
	}
	var names []string
	for i := range r.f.Replicas {
		p := &r.f.Replicas[i]
		names = append(names, p.Node)
		if p.Size < r.f.Size {
			f.wrong("%s has %d entries, but should be compared at %d", p.Node, p.Size, r.f.Size)
		}
		for _, problem := range p.Problems {
			f.wrong("%s: %s", p.Node, problem)
		}
		r.compare(&f, &r.f.Replicas[0], p)
	}
	if f.Checked > 0 && r.f.RootAt != nil {
		p := &r.f.Replicas[0]
		if root, err := r.f.RootAt(r.f.Size); err != nil || root != p.Root {
			f.wrong("%s has root %s at size %d, but the tree that the checkers use has %s (%v)", p.Node, short(p.Root), r.f.Size, short(root), err)
		}
	}
	f.note("%d entries at %s", r.f.Size, strings.Join(names, ", "))
	return f.verdict()
}

// compare compares a replica with the first one, and with the entries.
func (r *run) compare(f *collector, first, p *history.Replica) {
	for _, c := range []struct {
		what       string
		want, have chain.Hash
	}{{"head hash", first.Hash, p.Hash}, {"root", first.Root, p.Root}, {"digest of headers and envelopes", first.Digest, p.Digest}} {
		if c.have != c.want {
			f.wrong("at size %d, %s has %s %s, but %s has %s", r.f.Size, p.Node, c.what, short(c.have), first.Node, short(c.want))
		}
	}
	if n := r.size(); n > 0 && n == r.f.Size && p.Hash != r.f.Entries[n-1].Hash {
		f.wrong("at size %d, %s has head hash %s, but the entries that the checkers use end in %s", n, p.Node, short(p.Hash), short(r.f.Entries[n-1].Hash))
	}
}

// verdicts checks that each node's verdicts were evaluated again, and follow from the policy in
// force at the time.
func (r *run) verdicts() history.Verdict {
	f := find(Verdicts, "Each verdict in the chain follows from the policy in force at the time.")
	for i := range r.f.Replicas {
		p := &r.f.Replicas[i]
		f.Checked += int(p.Verdicts)
		if p.Verdicts == 0 {
			f.wrong("no verdicts of %s were evaluated again", p.Node)
		}
		for _, problem := range p.Problems {
			f.wrong("%s: %s", p.Node, problem)
		}
	}
	f.note("%s evaluated again on %s", plural.Of(f.Checked, "verdict"), plural.Of(len(r.f.Replicas), "node"))
	return f.verdict()
}
