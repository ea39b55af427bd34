package checkpoints

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/timing/wait"
)

// progressFile, in Config.Signed, contains the verification progress and the state at that point:
// a manifest, like snapshots. The hash of the newest entry ties it to one chain. It is only a
// cache: after a crash it may be behind the signed entries, or ahead of the ledger.
var progressFile = fmt.Sprintf("judged-%d", fsm.ReplayVersion)

// keepEvery is the number of entries between writes of progressFile. Verifying that many again
// after a crash takes less than patience. The file is small compared to the entries.
const keepEvery = 1 << 16

func (p *replayer) path() string { return filepath.Join(p.cfg.Signed, progressFile) }

// earlier returns the saved progress of the previous run, or nil.
func (p *replayer) earlier() (*fsm.Replay, chain.Head) {
	b, err := p.cfg.FS.ReadFile(p.path())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, chain.Head{}
	}
	var replay *fsm.Replay
	var head chain.Head
	if err == nil {
		replay, head, err = fsm.ResumeReplay(b)
	}
	if err != nil {
		p.anew(err)
		return nil, chain.Head{}
	}
	p.kept = head.Size
	return replay, head
}

// resume continues from the saved progress if the chain still has that head. Otherwise it
// continues from next.
func (p *replayer) resume(earlier *fsm.Replay, at chain.Head, next uint64) uint64 {
	head, err := p.head(at.Size)
	for p.awaitRepair(err) {
		head, err = p.head(at.Size)
	}
	if err == nil && head != at {
		err = fmt.Errorf("entry %d has changed", at.Size-1)
	}
	if err != nil {
		p.anew(err)
		return next
	}
	p.begin(earlier)
	return at.Size
}

// anew logs why the whole chain is verified again.
func (p *replayer) anew(err error) {
	p.kept = 0
	p.cfg.Log.Warn("saved verification progress is unusable; re-verifying the chain from entry 0", "error", err)
}

// keep saves the verification progress, if there is more than before. If that fails, the node
// verifies more entries after a restart.
func (p *replayer) keep(size uint64) {
	if size <= p.kept {
		return
	}
	head, err := p.head(size)
	var m *fsm.Manifest
	if err == nil {
		m, err = p.replay.Manifest(head)
	}
	if errors.Is(err, fsm.ErrUnfinished) {
		return
	}
	var b []byte
	if err == nil {
		b, err = m.AppendBinary(nil)
	}
	if err == nil {
		err = atomicfile.Replace(p.cfg.FS, p.path(), b)
	}
	if err != nil {
		p.cfg.Log.Warn("failed to save verification progress", "error", err)
	}
	p.kept = size
}

// SaveProgress saves how far the chain is verified, so that the node can cosign after a crash without reading the
// entries that exist now. It gives up if verification lags, or doesn't run.
func (s *Service) SaveProgress() { s.replayer.save() }

func (p *replayer) save() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	p.await(ctx, p.cfg.Tree.Size())
	saved := make(chan struct{})
	select {
	case p.asked <- saved:
		wait.On(ctx, saved)
	case <-ctx.Done():
	}
}
