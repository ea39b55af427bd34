//go:build linux

package damage

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chaos/corrupt"
)

// setting is the state of a damaged node's peers.
type setting string

const (
	healthy setting = "healthy" // two healthy peers
	away    setting = "away"    // one peer lags behind, and the other returns only later
	both    setting = "both"    // one peer is damaged too
	single  setting = "single"  // no peers
)

// blow is the damage to one file.
type blow struct {
	Node, File string
	Kind       corrupt.Kind
}

// trial is one run of a damaged cluster.
type trial struct {
	Template template
	Setting  setting
	// Blows has the damage under test first.
	Blows []blow
	// Eager is set if clients use the node as soon as it serves. Otherwise it must find the damage by itself.
	Eager bool
	Seed  uint64
}

// cell is a place in the matrix.
type cell struct {
	class   string
	kind    corrupt.Kind
	setting setting
	ending  string
}

func (c cell) String() string {
	return fmt.Sprintf("%s,%s,%s,%s", strings.NewReplacer("/", ":", "*", "").Replace(c.class), c.kind, c.ending, c.setting)
}

func (tr trial) cell() cell {
	return cell{classOf(tr.Blows[0].File), tr.Blows[0].Kind, tr.Setting, tr.Template.ending()}
}

// blows returns every way to damage a node of a template. The files are those that the node really has.
func (tp template) blows(t *testing.T, node string) (all []blow) {
	dir := filepath.Join(tp.dir(), node)
	files, err := corrupt.Files(vfs.Default, dir)
	must(t, err)
	for _, file := range files {
		used := false
		_, err := eachChunk(filepath.Join(dir, file), func(int64, []byte) error {
			used = true
			return nil
		})
		must(t, err)
		for _, kind := range corrupt.Kinds {
			if used || kind == corrupt.Remove {
				all = append(all, blow{node, file, kind})
			}
		}
	}
	return all
}

// victims returns the nodes that have all acknowledged events.
func (tp template) victims() []string {
	if tp.Lagging {
		return []string{"n1", "n2"}
	}
	return []string{"n1", "n2", "n3"}[:tp.Family.Nodes]
}

func (tp template) settings() []setting {
	switch {
	case tp.Family.Nodes == 1:
		return []setting{single}
	case tp.Lagging:
		return []setting{away}
	}
	return []setting{healthy, both}
}

// matrix returns the possible trials of each cell, with one blow each.
func matrix(t *testing.T, all []template) map[cell][]trial {
	cells := make(map[cell][]trial)
	for _, tp := range all {
		for _, node := range tp.victims() {
			for _, b := range tp.blows(t, node) {
				for _, s := range tp.settings() {
					tr := trial{Template: tp, Setting: s, Blows: []blow{b}}
					cells[tr.cell()] = append(cells[tr.cell()], tr)
				}
			}
		}
	}
	return cells
}

// plan returns trials that visit every cell before they repeat one. The classes of files take turns, so
// that a small sample has all of them. A plan is a prefix of every longer one with the same seed.
func plan(t *testing.T, cells map[cell][]trial, count int, seed uint64) (list []trial) {
	order := slices.SortedFunc(maps.Keys(cells), func(a, b cell) int { return strings.Compare(a.String(), b.String()) })
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	turn, turns := make(map[cell]int), make(map[string]int)
	for _, c := range order {
		turn[c] = turns[c.class]
		turns[c.class]++
	}
	slices.SortStableFunc(order, func(a, b cell) int { return cmp.Compare(turn[a], turn[b]) })
	for i := range count {
		r := rand.New(rand.NewPCG(seed, 1+uint64(i)))
		tr := pick(r, cells[order[i%len(order)]])
		tr.Seed, tr.Eager = r.Uint64(), r.IntN(2) == 0
		if tr.Setting == both {
			tr.Blows = []blow{tr.Blows[0], secondBlow(t, tr, r)}
		}
		list = append(list, tr)
	}
	return list
}

// secondBlow returns damage to a peer. Half of the time it hits the same class of files, as a bad batch
// of disks or a careless script would.
func secondBlow(t *testing.T, tr trial, r *rand.Rand) blow {
	first := tr.Blows[0]
	peer := pick(r, slices.DeleteFunc(tr.Template.victims(), func(name string) bool { return name == first.Node }))
	all := tr.Template.blows(t, peer)
	same := slices.DeleteFunc(slices.Clone(all), func(b blow) bool { return classOf(b.File) != classOf(first.File) })
	if r.IntN(2) == 0 && len(same) > 0 {
		return pick(r, same)
	}
	return pick(r, all)
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }
