package lab

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
)

// AddStandby is like Add, but the node joins as a standby.
func (l *Lab) AddStandby() (Node, error) { return l.add(true) }

// TakeOver stops a standby, recovers the cluster from it, and starts it as the only voter. The lost nodes must be down.
// They lose their disks, so they join as new nodes when they are started.
func (l *Lab) TakeOver(ctx context.Context, name string, lost []string) error {
	if err := l.discard(name, lost); err != nil {
		return err
	}
	if l.Running(name) {
		if err := l.Stop(ctx, name); err != nil {
			return err
		}
	}
	cmd := exec.CommandContext(ctx, l.cfg.Binary, "cluster", "recover", "--data-dir", l.DataDir(name), "--reason", "site lost", "--yes")
	cmd.Env = Environment()
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("exonode cluster recover: %w: %s", err, bytes.TrimSpace(out))
	}
	return l.Start(name)
}

// discard removes the data of lost nodes. No node may form a cluster from now on, and the survivor is no standby.
func (l *Lab) discard(survivor string, lost []string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	nodes := slices.Clone(l.nodes)
	for i := range nodes {
		nodes[i].Joins = true
		if nodes[i].Name == survivor {
			nodes[i].Standby = false
		}
	}
	if err := l.save(nodes); err != nil {
		return err
	}
	l.nodes = nodes
	for _, name := range lost {
		if err := os.RemoveAll(l.DataDir(name)); err != nil {
			return fmt.Errorf("remove the data of %s: %w", name, err)
		}
	}
	return nil
}
