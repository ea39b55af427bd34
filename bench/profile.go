package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"sync"

	"github.com/exonode/exonode/chaos/lab"
)

// pprofArgs returns the arguments that make a node serve profiles.
func (b *bench) pprofArgs(n lab.Node) []string {
	addr, err := b.ports.Addr()
	if err != nil {
		return nil // the node starts, but its profile will be missing
	}
	b.pprof[n.Name] = addr
	return []string{"--pprof", addr}
}

// startProfiles takes a CPU profile of every process during a cell. wait waits for the profiles,
// and adds their results to the row.
func (b *bench) startProfiles(ctx context.Context, c Cell) (wait func(*Row) error) {
	if b.cfg.ProfileDir == "" || b.lab == nil {
		return func(*Row) error { return nil }
	}
	base := filepath.Join(b.cfg.ProfileDir, strings.NewReplacer("/", "_", "=", "-").Replace(c.Name()))
	var wg sync.WaitGroup
	errs := make([]error, len(b.procs)+1)
	var nodes []string
	seconds := max(1, int(b.cfg.Duration.Seconds()))
	for i, p := range b.procs {
		if p.api == "" {
			continue
		}
		role := "follower"
		if p.api == b.addrs[0] {
			role = "leader"
		}
		file := fmt.Sprintf("%s_%s-%s.cpu", base, role, p.name)
		nodes = append(nodes, file)
		wg.Go(func() { errs[i] = b.fetchProfile(ctx, p.name, fmt.Sprintf("profile?seconds=%d", seconds), file) })
	}
	own, err := createFile(base + "_clients.cpu")
	if err == nil {
		err = pprof.StartCPUProfile(own)
	}
	return func(row *Row) error {
		if err == nil {
			pprof.StopCPUProfile()
			err = own.Close()
		}
		wg.Wait()
		if err = errors.Join(append(errs, err)...); err == nil && row.CPU != nil {
			row.CPU.Checkpoints, err = shareOf(checkpointing, nodes...)
		}
		return err
	}
}

// heapProfiles writes a heap profile of each node.
func (b *bench) heapProfiles(ctx context.Context) (err error) {
	if b.cfg.ProfileDir == "" || b.lab == nil {
		return nil
	}
	for _, p := range b.procs {
		if p.api != "" {
			err = errors.Join(err, b.fetchProfile(ctx, p.name, "allocs", filepath.Join(b.cfg.ProfileDir, p.name+".allocs")))
		}
	}
	return err
}

func (b *bench) fetchProfile(ctx context.Context, name, what, path string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+b.pprof[name]+"/debug/pprof/"+what, nil)
	if err != nil {
		return err
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return fmt.Errorf("profile of %s: %w", name, err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("profile of %s: %s", name, res.Status)
	}
	f, err := createFile(path)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, res.Body)
	return errors.Join(err, f.Close())
}

func createFile(path string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	return os.Create(path)
}
