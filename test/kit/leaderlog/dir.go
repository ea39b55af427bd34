package leaderlog

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/raftstore"
)

// OpenDir opens a data directory, as a node does when it starts. No cluster agrees that it may join again.
func OpenDir(t *testing.T, path string) *datadir.Dir {
	t.Helper()
	dir, err := datadir.Lock(datadir.Config{
		DataDir:       path,
		ChainID:       ChainID,
		Raft:          raftstore.Config{SegmentBytes: 256 << 10, WriteTimeout: time.Minute},
		LedgerOptions: func() ledger.Options { return ledger.Options{} },
		AskToRejoin: func(datadir.Rejoin) ([]string, signing.Head, error) {
			return nil, signing.Head{}, errors.New("no other node responds")
		},
		Board: damage.NewBoard(),
		Now:   time.Now,
		Log:   slog.New(slog.DiscardHandler),
		Fatal: func(err error) { t.Errorf("fatal: %v", err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := dir.Repair(nil); err != nil {
		t.Fatal(err)
	}
	if err := dir.OpenStores(); err != nil {
		t.Fatal(err)
	}
	if err := dir.OpenState(dir.Ledger, nil); err != nil {
		t.Fatal(err)
	}
	return dir
}
