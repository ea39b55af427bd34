package monitor

import (
	"bytes"
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/tally"
)

// ErrFalseTally means that the log has signed a tally that contradicts its entries, so an extract could falsely be called
// complete. The proof is the log itself, with the checkpoint that the monitor keeps. Later rounds fail too.
var ErrFalseTally = tally.ErrFalse

// tallyCheck recomputes the tallies among a round's entries.
type tallyCheck struct {
	// checker is nil until a tally needs it: in the state of an older monitor, and after a recovery has dropped entries.
	checker *tally.Checker
	// lie is the first false tally. It counts only once the entries have led to the signed root.
	lie error
}

// newTallyCheck returns the check for the entries after a verified tree.
func newTallyCheck(from *state) *tallyCheck {
	switch {
	case from.tallies != nil:
		return &tallyCheck{checker: from.tallies.Clone()}
	case from.tree.Size() == 0:
		return &tallyCheck{checker: tally.NewChecker()}
	}
	return new(tallyCheck)
}

// next takes the header that follows a tree.
func (c *tallyCheck) next(r *round, before *chain.Tree, header []byte) error {
	if c.checker == nil && isOfTally(header) {
		if err := c.recount(r, before); err != nil {
			return err
		}
	}
	if c.checker == nil {
		return nil
	}
	return c.add(header)
}

func isOfTally(header []byte) bool {
	if !bytes.Contains(header, []byte(tally.Kind)) {
		return false
	}
	h, err := chain.DecodeHeader(header)
	return err == nil && (tally.Is(&h) || tally.IsBegin(&h))
}

func (c *tallyCheck) add(header []byte) error {
	h, err := chain.DecodeHeader(header)
	if err != nil {
		return fmt.Errorf("%w, or have a format for which this monitor is too old: %w", ErrTiles, err)
	}
	if err := c.checker.Add(&h, header); err != nil && c.lie == nil {
		c.lie = fmt.Errorf("entry %d: %w", h.Sequence, err)
	}
	return nil
}

// recount reads the entries of a tree again.
func (c *tallyCheck) recount(r *round, tree *chain.Tree) error {
	c.checker = tally.NewChecker()
	var again chain.Tree
	// A static log may lack the partial bundles of earlier sizes.
	end := min(r.size(), (tree.Size()/chain.TileWidth+1)*chain.TileWidth)
	err := eachEntry(r.ctx, r.source, 0, end, func(index uint64, header []byte) error {
		if index >= tree.Size() {
			return nil
		}
		again.Append(header, func(int, uint64, []byte) {})
		return c.add(header)
	})
	if err == nil && again.Root() != tree.Root() {
		return fmt.Errorf("%w: the first %d entries differ from those that the log served before", ErrTiles, tree.Size())
	}
	return err
}

// falseTally keeps the checkpoint that covers a false tally, and returns the round's error.
func (r *round) falseTally(lie error) error {
	name := "false-tally-" + nameOf(r.note) + ".checkpoint"
	if err := r.keepFile(name, r.note.Bytes()); err != nil {
		return err
	}
	return fmt.Errorf("monitor: %w; the signed checkpoint is in the state directory, as %s", lie, name)
}
