package node

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/exonode/exonode/internal/damage"
	"github.com/exonode/exonode/node/raftstore"
)

// RebuildLedger inspects the ledger of a stopped node, and rebuilds it. It returns what the inspection found.
func RebuildLedger(cfg Config, progress func(done, total uint64)) (found, err error) {
	s := &storage{process: &process{cfg: cfg, log: slog.New(slog.DiscardHandler)}, dir: &dataDir{path: cfg.DataDir}}
	if s.stores, err = raftstore.Open(raftstore.Config{Dir: s.dir.sub("raft"), WriteTimeout: time.Minute, Fatal: func(error) {}}); err != nil {
		return nil, err
	}
	defer s.stores.Close()
	state, err := s.stores.State()
	if err != nil {
		return nil, err
	}
	manifest, err := s.newestManifestBytes()
	if err != nil {
		return nil, err
	}
	_, found = s.inspectLedger(manifest)
	if err := s.canRebuild(manifest, state); err != nil {
		return found, err
	}
	if err = s.rebuildLedger(progress); err == nil {
		_, err = s.inspectLedger(manifest)
	}
	if errors.As(err, new(*damage.Error)) {
		err = fmt.Errorf("canRebuild promised too much: %v", err)
	}
	return found, err
}
