package bench

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/timing/wait"
)

// One run measures the disk both with and without an archive. All nodes of the cluster archive into a directory,
// but only the last one of several has a window. The others keep every segment, as they would by default.
const growWindow = "8MiB"

// LedgerUse is the size of a node's folder ledger/, once its background work is done.
type LedgerUse struct {
	Bytes uint64 `json:"bytes"`
	// PerEvent is its growth per event since the previous stage.
	PerEvent float64 `json:"bytes_per_event"`
}

func (g *grower) archiveDir() string { return filepath.Join(g.dir, "archive") }

// startArchiving starts a cluster in dir, with its archive. The caller must close g.lab.
func (g *grower) startArchiving(ctx context.Context, dir string) error {
	g.dir = dir
	if err := os.MkdirAll(g.archiveDir(), 0o700); err != nil {
		return err
	}
	return g.start(ctx, lab.Config{Dir: dir, NodeArgs: g.nodeArgs})
}

func (g *grower) hasWindow(name string) bool {
	return g.cfg.Nodes > 1 && name == fmt.Sprint("n", g.cfg.Nodes)
}

// nodeArgs implements lab.Config.NodeArgs.
func (g *grower) nodeArgs(n lab.Node) []string {
	args := slices.Clone(g.args)
	if !n.Joins { // a new node catches up from its peers
		args = append(args, "--archive", g.archiveDir())
	}
	if g.hasWindow(n.Name) {
		args = append(args, "--local-window", growWindow)
	}
	return args
}

// ledgers measures the ledgers. It has the nodes close their newest segments first, which would otherwise add up to
// 40 MB, depending on where the stage ends.
func (g *grower) ledgers(ctx context.Context, s *Stage) error {
	if _, err := g.restartAll(ctx, g.stopper(ctx), "--segment-age", "1s"); err != nil {
		return err
	}
	for _, p := range g.nodes() {
		err := g.awaitSmall(ctx, p.name, "*.data", 64<<10)
		if err == nil && g.hasWindow(p.name) {
			// This allows for the window, and for the segments with the newest entries, which are never evicted.
			err = g.awaitSmall(ctx, p.name, "*.headers", 16<<20)
		}
		if err != nil {
			return err
		}
	}
	if err := g.awaitIdle(ctx, "the cluster", g.nodes()); err != nil {
		return err
	}
	s.Memory = max(s.Memory, g.footprint().Memory)
	if _, err := g.restartAll(ctx, g.stopper(ctx)); err != nil {
		return err
	}
	var previous Stage
	if n := len(g.result.Stages); n > 0 {
		previous = g.result.Stages[n-1]
	}
	measure := func(p *process, before LedgerUse) LedgerUse {
		bytes := fileBytes(filepath.Join(g.lab.DataDir(p.name), "ledger"))
		return LedgerUse{bytes, (float64(bytes) - float64(before.Bytes)) / float64(s.Events-previous.Events)}
	}
	s.Ledger = measure(g.nodes()[0], previous.Ledger)
	if g.cfg.Nodes > 1 {
		s.ArchivedLedger = measure(g.nodes()[g.cfg.Nodes-1], previous.ArchivedLedger)
	}
	return nil
}

// ledgerBytes returns the size of the files in a node's folder ledger/ that match a pattern.
func (g *grower) ledgerBytes(name, pattern string) (sum uint64) {
	dir := filepath.Join(g.lab.DataDir(name), "ledger")
	files, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
	for _, file := range files {
		sum += fileBytes(filepath.Join(dir, file))
	}
	return sum
}

// awaitSmall waits until some of a node's segment files are small together. It gives up if they stop shrinking.
func (g *grower) awaitSmall(ctx context.Context, name, pattern string, small int64) error {
	for least, shrank := int64(-1), time.Now(); time.Since(shrank) < stuckAfter; {
		total := int64(g.ledgerBytes(name, "entries/"+pattern))
		if total <= small {
			return nil
		}
		if least < 0 || total < least {
			least = total
			shrank = time.Now()
		}
		if !wait.For(ctx, idleEvery) {
			return ctx.Err()
		}
	}
	return fmt.Errorf("%s has stopped compressing or evicting its segments", name)
}
