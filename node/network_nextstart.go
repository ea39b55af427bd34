package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/datadir"
)

// This file finds the files and settings that work now, but would fail at the next start, or for the next node that joins.

const (
	// A node tries its next start every tryStartEvery, or every retryStartEvery while that fails.
	tryStartEvery, retryStartEvery = 5 * time.Second, 2 * time.Second
	// startCostShare keeps the attempts to a part of the node's time, even with thousands of destinations. They are still
	// at most slowestStart apart.
	startCostShare, slowestStart = 100, time.Minute
)

// NextStart is the result of reading a node's settings and files once more.
type NextStart struct {
	// Config lacks the parts that have failed. Its Cluster is never nil.
	Config Config
	// Failures has the errors by flag, such as "--hooks".
	Failures map[string]error
	// ClusterUnread is set if Config.Cluster is still that of the node's own start, as when the file is a pipe.
	ClusterUnread bool
	// Supervised is set if a program chooses the seeds anew for each start.
	Supervised bool
}

// runNextStart keeps process.unfit up to date. A flag must fail twice in a row, since files may be in the middle of a swap.
func (n *network) runNextStart(ctx context.Context) error {
	asked := make(chan struct{}, 1)
	n.cfg.Files.OnCheck(func(_ context.Context, byUser bool) {
		if byUser {
			wait.Wake(asked, struct{}{})
		}
	})
	var seeds seedWatch
	var before map[string]error
	var reported []string
	for {
		began := time.Now()
		next := n.cfg.NextStart()
		cost := time.Since(began)
		failures := n.judgeStart(ctx, &next, &seeds)
		lasting := slices.DeleteFunc(slices.Sorted(maps.Keys(failures)), func(flag string) bool { return before[flag] == nil })
		n.unfit.Store(&lasting)
		for _, flag := range lasting {
			if !slices.Contains(reported, flag) {
				n.log.Warn("a setting would fail at the next start, or for a new node", "setting", flag, "error", failures[flag])
			}
		}
		before = failures
		reported = lasting
		pause := tryStartEvery
		if len(failures) > 0 {
			pause = retryStartEvery
		}
		select {
		case <-ctx.Done():
			return nil
		case <-asked:
		case <-time.After(max(pause, min(startCostShare*cost, slowestStart))):
		}
	}
}

// judgeStart adds the failures that only a running member can find.
func (n *network) judgeStart(ctx context.Context, next *NextStart, seeds *seedWatch) map[string]error {
	failures := next.Failures
	cfg := &next.Config
	if failures["--config"] != nil { // the other settings may be defaults
		return failures
	}
	if err := n.checkDataDir(cfg); err != nil {
		failures[health.SettingDataDir] = err
	}
	if err := n.checkListeners(cfg); err != nil {
		failures["--config"] = err
	}
	if failures["--cluster"] == nil && !next.ClusterUnread && !cfg.Cluster.Secret.Equal(n.secret.current()) {
		failures[health.SettingSecret] = errors.New("the cluster file lacks the secret in force")
	}
	if !next.Supervised && seeds.lost(ctx, n, cfg.Discovery) {
		failures[health.SettingSeeds] = errors.New("no seed leads to a member")
	}
	return failures
}

// checkDataDir returns an error if a start wouldn't find the node's data, as after a volume was unmounted or moved.
func (n *network) checkDataDir(next *Config) error {
	d, err := datadir.Peek(next.DataDir, n.cfg.Cluster.Hash.String())
	if err != nil {
		return err
	}
	if d == nil {
		return fmt.Errorf("%s is missing or empty, so the node would start without its data", next.DataDir)
	}
	return next.checkBackend(d)
}

// checkListeners returns an error if a changed setting names an IP address that this host lacks.
func (n *network) checkListeners(next *Config) error {
	inUse := []string{n.cfg.Listen.Peer, n.cfg.Listen.Gossip, n.cfg.API.Listen}
	for _, address := range []string{next.Listen.Peer, next.Listen.Gossip, next.API.Listen} {
		parsed, err := netip.ParseAddrPort(address)
		ip := parsed.Addr()
		if err != nil || slices.Contains(inUse, address) || ip.IsUnspecified() || ip.IsLoopback() {
			continue
		}
		isOwn := func(own net.Addr) bool {
			network, isIP := own.(*net.IPNet)
			return isIP && network.IP.Equal(ip.AsSlice())
		}
		if all, err := net.InterfaceAddrs(); err == nil && !slices.ContainsFunc(all, isOwn) {
			return fmt.Errorf("the node can't listen on %s, since this host doesn't have that address", address)
		}
	}
	return nil
}
