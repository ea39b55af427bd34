package verifier

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/sweeproot"
)

const (
	// keptSweeps is the number of sweeps whose root can still be checked. A leader records a root before its next sweep.
	keptSweeps = 64
	// runSize is the size of a sequence and a workspace's number.
	runSize = 8 + 4
)

// sweepRoots recomputes the roots of a chain's sweeps.
type sweepRoots struct {
	// names has the workspaces in the order of their first entries, and numbers the position of each.
	names   []string
	numbers map[string]uint32
	// runs has a row for each entry whose workspace isn't that of the previous one, which is last.
	runs spool
	last string
	// owners are those of the newest root, which the next one mostly needs again.
	owners map[uint64]string

	expiry *chain.Expiry
	recent []sweepInput
}

// sweepInput is a sweep's Input, without its owners.
type sweepInput struct {
	sequence uint64
	sweeproot.Input
}

// add takes the next entry, which the replay has accepted. The error wraps sweeproot.ErrFalse or ErrTemporary.
func (x *sweepRoots) add(e *chain.Entry) error {
	h := &e.Header
	if err := x.noteWorkspace(h); err != nil {
		return err
	}
	if sweep, _ := e.Sweep(); sweep != nil { // the replay has read it
		x.expiry = x.expiry.With(sweep)
		in := sweeproot.Input{Header: slices.Clone(e.Record.Header), Expiry: x.expiry, Workspaces: x.names}
		x.recent = append(x.recent, sweepInput{h.Sequence, in})
		x.recent = slices.Delete(x.recent, 0, max(len(x.recent)-keptSweeps, 0))
	}
	if statement, ok := sweeproot.Read(h); ok {
		return x.check(statement)
	}
	return nil
}

func (x *sweepRoots) noteWorkspace(h *chain.Header) error {
	if h.Workspace == x.last {
		return nil
	}
	number, known := x.numbers[h.Workspace]
	if !known {
		if x.numbers == nil {
			x.numbers = make(map[string]uint32)
		}
		number = uint32(len(x.names))
		x.names = append(x.names, strings.Clone(h.Workspace)) // the name must not keep its header in memory
		x.numbers[x.names[number]] = number
	}
	x.last = x.names[number]
	var row [runSize]byte
	binary.LittleEndian.PutUint64(row[:], h.Sequence)
	binary.LittleEndian.PutUint32(row[8:], number)
	return x.runs.append(row[:])
}

func (x *sweepRoots) check(s sweeproot.Statement) error {
	i := slices.IndexFunc(x.recent, func(in sweepInput) bool { return in.sequence == s.Sweep })
	if i < 0 {
		return fmt.Errorf("%w: entry %d is not one of the %d newest sweeps", sweeproot.ErrFalse, s.Sweep, keptSweeps)
	}
	in := x.recent[i].Input
	in.Owners = make(map[uint64]string)
	for _, seq := range sweeproot.OpenEntries(in.Expiry) {
		workspace, err := x.workspaceOf(seq)
		if err != nil {
			return err
		}
		in.Owners[seq] = workspace
	}
	x.owners = in.Owners
	return s.Compare(sweeproot.NewTree(in))
}

// workspaceOf returns the workspace of an entry that was added.
func (x *sweepRoots) workspaceOf(seq uint64) (_ string, err error) {
	if workspace, ok := x.owners[seq]; ok {
		return workspace, nil
	}
	var row [runSize]byte
	read := func(i int) { err = cmp.Or(err, x.runs.read(row[:], uint64(i)*runSize)) }
	next := sort.Search(int(x.runs.size()/runSize), func(i int) bool {
		read(i)
		return binary.LittleEndian.Uint64(row[:]) > seq
	})
	if err == nil {
		read(next - 1) // the first run begins with entry 0
	}
	if err != nil {
		return "", err
	}
	return x.names[binary.LittleEndian.Uint32(row[8:])], nil
}
