package checkpoints

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/node/checkpoints/signing"
)

// Retired keys can forge a log for everyone whose trust file is older. So a node deletes each key as soon as nothing needs it.

// deleteRetired deletes the log keys that the entries from a sequence up to a step have replaced. Only that step needed
// their signatures. If the chain has this node's own keys, it also deletes those that the node had under an earlier ID.
func (s *Service) deleteRetired(ctx context.Context, from uint64, step *checkpoint.Step) error {
	rotations := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindChainRotate}
	for r, err := range s.cfg.Find(ctx, rotations, from, step.Size, false) {
		if err != nil {
			return err
		}
		replaced, err := replacedKey(&r)
		if err != nil {
			return err
		}
		if current := s.cfg.View().Genesis().LogKey; slices.Equal(replaced, current[:]) {
			continue
		}
		if _, err := signing.GiveUp(s.cfg.FS, logKeyPath(s.cfg.Keys, replaced)); err != nil {
			return err
		}
	}
	if s.cfg.DeleteEarlierKeys == nil || !s.own.Load().recordedIn(s.cfg.View()) {
		return nil
	}
	return s.cfg.DeleteEarlierKeys()
}

// DeleteKeys deletes all keys in a directory that could sign a checkpoint or a step. Call it only for a node that will never
// be a member again, and that has stopped.
func DeleteKeys(dir string, fsys atomicfile.FS) error {
	for _, pattern := range []string{"log-*.key", "ml-dsa*.key", "cosign*.key"} {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // the pattern is valid
		for _, name := range names {
			if _, err := signing.GiveUp(fsys, filepath.Join(dir, name)); err != nil {
				return err
			}
		}
	}
	return nil
}
