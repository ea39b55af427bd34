package datadir

import (
	"errors"
	"fmt"

	"github.com/exonode/exonode/internal/damage"
)

const keepForked = "the data directory is evidence, and may hold the only copy of some events: move it away and keep it, " +
	"then start the node without --bootstrap-expect; `exonode export --data-dir DIR` reads its entries, " +
	"with --to N if it finds that entry N contradicts them"

// Forked implements checkpoints.Config.Forked. The checkpoint on disk keeps the node from starting again.
// The node serves nothing from here on. It never repairs a
// fork, and it stays up, so that its status and metrics can raise the alarm.
func (d *Dir) Forked(final []byte, why error) {
	first := false
	d.Board.Update(func(b *damage.State) {
		if first = b.Forked == ""; first {
			b.Forked = why.Error()
		}
	})
	if !first {
		return
	}
	d.Log.Error(ErrForked.Error()+"; it stops serving", "error", why, "hint", keepForked)
	if err := d.Replace(forkedFile, final); err != nil {
		d.Log.Error("failed to store the checkpoint that shows the fork", "error", err)
	}
}

// CheckUsable returns an error if no node may run on the directory as it is.
func (d *Dir) CheckUsable() error {
	if d.Has(forkedFile) {
		return fmt.Errorf("%w, which is in %s; %s", ErrForked, d.Path(forkedFile), keepForked)
	}
	return errors.Join(d.checkCopy(), d.checkRestored(), d.checkRecovered())
}
