package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"time"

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

// profiledCell measures a cell. If profiles are wanted, it takes a CPU profile of every process, from the warm-up
// until the nodes have finished the work that they put off.
func (b *bench) profiledCell(ctx context.Context, c Cell, prefix string) (Row, error) {
	if b.cfg.ProfileDir == "" || b.lab == nil {
		return b.cell(ctx, c, prefix)
	}
	base := filepath.Join(b.cfg.ProfileDir, strings.NewReplacer("/", "_", "=", "-").Replace(c.Name()))
	var files []string
	var profiles []nodeProfile
	for _, p := range b.nodes() {
		role := "follower"
		if p.api == b.addrs[0] {
			role = "leader"
		}
		profile, err := startNodeProfile(ctx, b.pprof[p.name])
		if err != nil {
			return Row{}, fmt.Errorf("profile of %s: %w", p.name, err)
		}
		defer profile.Close()
		profiles = append(profiles, profile)
		files = append(files, fmt.Sprintf("%s_%s-%s.cpu", base, role, p.name))
	}
	row, err := b.profileClients(ctx, c, prefix, base+"_clients.cpu")
	if err != nil {
		return row, err
	}
	if err := b.awaitIdle(ctx, "the cluster", b.nodes()); err != nil {
		return row, err
	}
	for i, profile := range profiles {
		if err := profile.finish(files[i]); err != nil {
			return row, fmt.Errorf("write %s: %w", files[i], err)
		}
	}
	row.CPU.Checkpoints, err = shareOf(checkpointing, files...)
	return row, err
}

// profileClients measures a cell, and writes the CPU profile of this process to a file.
func (b *bench) profileClients(ctx context.Context, c Cell, prefix, path string) (_ Row, err error) {
	f, err := createFile(path)
	if err != nil {
		return Row{}, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := pprof.StartCPUProfile(f); err != nil {
		return Row{}, err
	}
	defer pprof.StopCPUProfile()
	return b.cell(ctx, c, prefix)
}

// nodeProfile is a request for a CPU profile that a node is taking. Package net/http/pprof wants to know the
// duration in advance, but it answers early once the caller has closed its half of the connection.
type nodeProfile struct{ *net.TCPConn }

func startNodeProfile(ctx context.Context, addr string) (nodeProfile, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/debug/pprof/profile?seconds=86400", nil)
	if err != nil {
		return nodeProfile{}, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nodeProfile{}, err
	}
	if err := req.Write(conn); err != nil {
		return nodeProfile{}, errors.Join(err, conn.Close())
	}
	return nodeProfile{conn.(*net.TCPConn)}, nil
}

// finish ends the profile, and writes it to a file.
func (p nodeProfile) finish(path string) error {
	if err := errors.Join(p.CloseWrite(), p.SetDeadline(time.Now().Add(stuckAfter))); err != nil {
		return err
	}
	res, err := http.ReadResponse(bufio.NewReader(p), nil)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	return saveProfile(res, path)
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
	if err := saveProfile(res, path); err != nil {
		return fmt.Errorf("profile of %s: %w", name, err)
	}
	return nil
}

func saveProfile(res *http.Response, path string) error {
	if res.StatusCode != http.StatusOK {
		return errors.New(res.Status)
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
