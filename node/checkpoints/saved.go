package checkpoints

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/internal/files/atomicfile"
)

// finalFile, in Config.Signed, is the newest final checkpoint as published. With it, a node
// that restarts without a quorum can still prove which entries are final.
const finalFile = "final.txt"

// save writes the newest final checkpoint to disk if it has changed.
func (s *Service) save() {
	f := s.Final()
	if f == nil || f == s.written.saved {
		return
	}
	if err := atomicfile.Replace(s.cfg.FS, filepath.Join(s.cfg.Signed, finalFile), f.Bytes); err != nil {
		s.cfg.Log.Warn("failed to save the newest final checkpoint", "error", err)
		return
	}
	s.written.saved = f
}

// restore loads the checkpoint that the previous run saved. It does not check again whether it
// was final: the voters may have changed since.
func (s *Service) restore(ctx context.Context) {
	b, err := s.cfg.FS.ReadFile(filepath.Join(s.cfg.Signed, finalFile))
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var note *checkpoint.Note
	if err == nil {
		note, err = checkpoint.ParseNote(b)
	}
	var f *Final
	if err == nil {
		s.await(ctx, note.Checkpoint.Size) // a crash may have cut the ledger's end, which raft's log restores
		f, err = s.signedHere(note)
	}
	if err == nil {
		err = s.holds(note)
	}
	if err != nil {
		s.cfg.Log.Info("ignored the checkpoint saved by the previous run", "error", err)
		return
	}
	s.keep(f)
}
