package nodes

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/faults/probe"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/node"
)

// This file makes the node of `exonode serve --chaos` part of a lab.

// joinLab prepares a node for faults, if the flags ask for that. The faults of its links apply at once, since a
// starting node already talks to its peers, for a long time if it repairs itself.
func (f *serveFlags) joinLab(cfg *node.Config) error {
	if f.chaos == "" {
		return nil
	}
	var own faults.Config
	if f.chaosPlan != "" { // a lab keeps its plans beside its other files
		dir := filepath.Dir(f.chaosPlan)
		cfg.API.Lab = chaos.Attach(dir)
		own.Locate = lab.Locator(dir)
		own.Name = own.Locate(f.peer)
		// The file stays open until the process ends, since a fault may keep the node from opening it later.
		hits, err := os.OpenFile(lab.HitsBeside(f.chaosPlan), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
		if err != nil {
			return fmt.Errorf("open the log of faults: %w", err)
		}
		own.Hits = hits
	}
	cfg.Chaos = true
	cfg.Faults = faults.New(own)
	cfg.Meter = probe.NewMeter(own.Name)
	return followPlan(cfg.Faults, f.chaosPlan, func(p faults.Plan) faults.Plan { return faults.Plan{Links: p.Links} })
}

// followPlan applies a part of the plan in a file, now and whenever the file changes.
func followPlan(set *faults.Set, path string, part func(faults.Plan) faults.Plan) error {
	set.Follow(nil)
	file := planFile{path: path}
	plan, _, err := file.readIfChanged()
	if err != nil {
		return err
	}
	if err := set.Apply(part(plan)); err != nil {
		return err
	}
	set.Follow(func() (faults.Plan, bool) {
		plan, changed, _ := file.readIfChanged() // the lab also sends the plan
		// A node without free descriptors can only be healed over the connection that brings it that fault.
		return part(plan), changed && plan.Disk.Error != faults.NoFiles
	})
	return nil
}

// serveFaults applies the rest of a node's faults, and serves the endpoint for injecting and measuring them until ctx
// ends. Callers wait for its end with wait. Anyone who reaches the endpoint can break the node, so the address must be
// a loopback one.
func (f *serveFlags) serveFaults(ctx context.Context, n *node.Node, logger *slog.Logger) (wait func(), err error) {
	if f.chaos == "" {
		return func() {}, nil
	}
	if err := followPlan(n.Faults(), f.chaosPlan, func(p faults.Plan) faults.Plan { return p }); err != nil {
		return nil, err
	}
	rounds, err := n.ProbeHandler(ctx)
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.Handle("/plan", n.Faults().Handler())
	mux.Handle("POST /probes", rounds)
	return serveLocally(ctx, "--chaos", f.chaos, mux, logger)
}

// planFile is the file in which a lab keeps a node's faults. The lab replaces it as a whole.
type planFile struct {
	path string
	read os.FileInfo // nil before the first read
}

// readIfChanged returns the plan if the file exists, and was replaced since the previous call.
func (f *planFile) readIfChanged() (plan faults.Plan, changed bool, err error) {
	info, missing := os.Stat(f.path)
	if missing != nil || f.read != nil && os.SameFile(info, f.read) && info.ModTime().Equal(f.read.ModTime()) {
		return plan, false, nil
	}
	b, err := smallfile.Read(f.path, smallfile.Settings)
	if err == nil {
		err = json.Unmarshal(b, &plan)
	}
	if err != nil {
		return plan, false, fmt.Errorf("%s: %w", f.path, err)
	}
	f.read = info
	return plan, true, nil
}
