package node

import (
	"errors"
	"fmt"

	"github.com/exonode/exonode/internal/damage"
)

// ErrForked means that the node's chain contradicts a final checkpoint. Keep its data directory as evidence,
// and let the machine join as a new node.
var ErrForked = errors.New("this node's chain contradicts a final checkpoint")

// forkedFile contains that checkpoint, as it was published. It keeps the node from starting again.
const forkedFile = "forked.txt"

const keepForked = "the data directory is evidence, and may hold the only copy of some events: move it away and keep it, " +
	"then start the node without --bootstrap-expect; `exonode export --data-dir DIR` reads its entries, " +
	"with --to N if it finds that entry N contradicts them"

// forked implements checkpoints.Config.Forked. The node serves nothing from here on. It never repairs a
// fork, and it stays up, so that its status and metrics can raise the alarm.
func (s *storage) forked(final []byte, why error) {
	first := false
	s.board.Update(func(b *damage.State) {
		if first = b.Forked == ""; first {
			b.Forked = why.Error()
		}
	})
	if !first {
		return
	}
	s.log.Error(ErrForked.Error()+"; it stops serving", "error", why, "hint", keepForked)
	if err := s.dir.replace(forkedFile, final); err != nil {
		s.log.Error("failed to store the checkpoint that shows the fork", "error", err)
	}
}

// checkUsable returns an error if no node may run on the directory as it is.
func (d *dataDir) checkUsable() error {
	if d.has(forkedFile) {
		return fmt.Errorf("%w, which is in %s; %s", ErrForked, d.sub(forkedFile), keepForked)
	}
	return errors.Join(d.checkRestored(), d.checkRecovered())
}
