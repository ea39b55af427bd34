package datadir

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/internal/files/damage"
)

const keepForked = "the data directory is evidence, and may hold the only copy of some events, so keep it; " +
	"`exonode export --data-dir DIR` reads its entries, with --to N if it finds that entry N contradicts them"

// Forked implements checkpoints.Config.Forked.
func (d *Dir) Forked(final []byte, why error) {
	d.fenceForked("this node's chain contradicts a final checkpoint", why, final)
}

// ForkedFromLeader stops a node that has committed entries which its leader lacks.
func (d *Dir) ForkedFromLeader(why error) {
	d.fenceForked("this node's chain has forked from its leader's", why, []byte(withoutCheckpoint+why.Error()+"\n"))
}

// withoutCheckpoint begins a forkedFile that has a reason in place of a checkpoint.
const withoutCheckpoint = "forked: "

// fenceForked stores the evidence of a fork, which fences each later start too. The node serves nothing from here on.
// It never repairs a fork, and it stays up, so that its status and metrics can raise the alarm.
func (d *Dir) fenceForked(what string, why error, evidence []byte) {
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
	d.Log.Error(what+"; it stops serving", "error", why, "hint", "run `exonode status`; "+keepForked)
	if err := d.Replace(forkedFile, evidence); err != nil {
		d.Log.Error("failed to store the evidence of the fork", "error", err)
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
	why := d.readForked()
	d.Board.Update(func(b *damage.State) { b.Forked = why })
	d.Log.Error(ErrForked.Error()+"; it serves only its status", "error", why, "hint", "run `exonode status`; "+keepForked)
	return nil
}

// readForked says why an earlier run has stopped as forked.
func (d *Dir) readForked() string {
	text, _ := os.ReadFile(d.Path(forkedFile)) // only messages need it
	if why, ok := strings.CutPrefix(string(text), withoutCheckpoint); ok {
		return strings.TrimSpace(why)
	}
	note, err := checkpoint.ParseNote(text)
	if err != nil {
		return "its data directory has the file " + forkedFile
	}
	return fmt.Sprintf("a final checkpoint of %d entries has root %v, and this node's entries contradict it", note.Checkpoint.Size, note.Checkpoint.Root)
}

func (d *Dir) forkedError() error {
	return fmt.Errorf("%w, as %s shows; %s", ErrForked, d.Path(forkedFile), keepForked)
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
