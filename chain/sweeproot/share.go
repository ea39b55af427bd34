package sweeproot

import (
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/internal/pairtree"
)

// A workspace's *share* of a sweep is a sweep that covers the same entries of that workspace, and has nothing about the others.

// everyone stands for all workspaces, as in a rule or a hold.
const everyone = ""

// divided has the lists of a sweep by workspace.
type divided struct {
	sweep *chain.Sweep
	rules map[string][]chain.Cutoff
	holds map[string][]chain.SweepHold
	open  map[string][]uint64
}

// divide sorts a sweep's lists by workspace. owners has the workspace of each open entry.
func divide(s *chain.Sweep, owners map[uint64]string) divided {
	d := divided{s, make(map[string][]chain.Cutoff), make(map[string][]chain.SweepHold), make(map[string][]uint64)}
	for _, r := range s.Rules {
		workspace, _ := r.Selects()
		d.rules[workspace] = append(d.rules[workspace], r)
	}
	for _, h := range s.Holds {
		d.holds[h.Workspace] = append(d.holds[h.Workspace], h)
	}
	for _, seq := range s.Open {
		workspace := owners[seq]
		if workspace == system { // an emergency spares the entries that it has let in
			workspace = everyone
		}
		d.open[workspace] = append(d.open[workspace], seq)
	}
	return d
}

// names reports whether a workspace's share may differ from that of everyone.
func (d divided) names(workspace string) bool {
	return d.rules[workspace] != nil || d.holds[workspace] != nil || d.open[workspace] != nil
}

// share returns a workspace's share, with the holds' own IDs and sources. It is nil if no rule lets anything expire.
func (d divided) share(workspace string) *chain.Sweep {
	s := &chain.Sweep{Size: d.sweep.Size, Clock: d.sweep.Clock}
	s.Rules = applying(d.rules, workspace)
	var latest int64
	for _, r := range s.Rules {
		latest = max(latest, r.Before)
	}
	if latest == 0 {
		return nil
	}
	// A hold that lists entries ends at the time 1, so it matches none.
	s.Holds = slices.DeleteFunc(applying(d.holds, workspace), func(h chain.SweepHold) bool { return h.From >= latest || h.To == 1 })
	s.Open = applying(d.open, workspace)
	slices.SortFunc(s.Rules, func(a, b chain.Cutoff) int { return strings.Compare(a.What, b.What) })
	slices.SortFunc(s.Holds, func(a, b chain.SweepHold) int { return strings.Compare(a.ID, b.ID) })
	slices.Sort(s.Open)
	return s
}

// applying returns a new list of the items for everyone and for one workspace.
func applying[T any](items map[string][]T, workspace string) []T {
	if workspace == everyone {
		return slices.Clone(items[everyone])
	}
	return slices.Concat(items[everyone], items[workspace])
}

// shares returns the encoded shares of a workspace that still matter, oldest first. They are folded again, or their number
// would show when other workspaces placed holds.
func shares(sweeps []divided, workspace string) (encoded [][]byte) {
	var folded *chain.Expiry
	for _, d := range sweeps {
		if s := d.share(workspace); s != nil {
			folded = folded.With(s)
		}
	}
	for _, s := range folded.Sweeps() {
		for i := range s.Holds {
			h := &s.Holds[i]
			h.ID = fmt.Sprintf("%08d", i)
			if h.Source != "" {
				h.Source = hideSource(h.Source)
			}
		}
		encoded = append(encoded, s.Encode())
	}
	return encoded
}

// hideSource returns a source as a share's holds have it. A hold for all workspaces may name one customer's source.
func hideSource(source string) string {
	return pairtree.Hash(pairtree.HeldSource, []byte(source)).String()
}

// Covers reports whether a share lets an envelope of its workspace expire.
func Covers(share *chain.Sweep, e chain.Erasable) bool {
	if len(share.Holds) > 0 {
		e.Source = hideSource(e.Source)
	}
	return share.Covers(e)
}
