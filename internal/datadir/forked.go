package datadir

import (
	"errors"
	"fmt"
	"os"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/internal/damage"
)

const keepForked = "the data directory is evidence, and may hold the only copy of some events, so keep it; " +
	"`exonode export --data-dir DIR` reads its entries, with --to N if it finds that entry N contradicts them"

// Forked implements checkpoints.Config.Forked. The checkpoint on disk fences each later start too.
// The node serves nothing from here on. It never repairs a
// fork, and it stays up, so that its status and metrics can raise the alarm.
func (d *Dir) Forked(final []byte, why error) {
	first := false
	d.Board.Update(func(b *damage.State) {
		first = b.Forked == ""
		if first {
			b.Forked = why.Error()
		}
	})
	if !first {
		return
	}
	d.Log.Error(ErrForked.Error()+"; it stops serving", "error", why, "hint", "run `exonode status`; "+keepForked)
	if err := d.Replace(forkedFile, final); err != nil {
		d.Log.Error("failed to store the checkpoint that shows the fork", "error", err)
	}
}

// startForked fences a node that has forked in an earlier run. Its files are evidence, so it repairs none.
func (d *Dir) startForked(known []*damage.Error) error {
	seen, err := d.check(known)
	if err != nil {
		return err
	}
	if found := seen.withoutBar().found; len(found) > 0 {
		return fmt.Errorf("%w; also, %v", d.forkedError(), found[0])
	}
	why := "it contradicts the final checkpoint in " + forkedFile
	text, _ := os.ReadFile(d.Path(forkedFile)) // only the message needs it
	if note, err := checkpoint.ParseNote(text); err == nil {
		why = fmt.Sprintf("a final checkpoint of %d entries has root %v, and this node's entries contradict it", note.Checkpoint.Size, note.Checkpoint.Root)
	}
	d.Board.Update(func(b *damage.State) { b.Forked = why })
	d.Log.Error(ErrForked.Error()+"; it serves only its status", "error", why, "hint", "run `exonode status`; "+keepForked)
	return nil
}

func (d *Dir) forkedError() error {
	return fmt.Errorf("%w, which is in %s; %s", ErrForked, d.Path(forkedFile), keepForked)
}

// CheckUsable returns an error if no node may serve on the directory as it is.
func (d *Dir) CheckUsable() error {
	if d.Has(forkedFile) {
		return d.forkedError()
	}
	return d.checkStartable()
}

// checkStartable returns an error if no node may even start on the directory.
func (d *Dir) checkStartable() error {
	return errors.Join(d.checkCopy(), d.checkRestored(), d.checkRecovered())
}
