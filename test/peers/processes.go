package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/timing/wait"
)

// patience limits the time for an election and for an answer.
const patience = time.Minute

// processes are the servers of one cluster.
type processes struct {
	ports lab.Ports
	cmds  []*exec.Cmd
	logs  []string

	env     []string            // added to the environment of each program
	account *syscall.Credential // nil is this process's
	stop    os.Signal           // nil kills the servers
}

// addrs returns n unused addresses on loopback.
func (p *processes) addrs(n int) (addrs []string, err error) {
	addrs = make([]string, n)
	for i := range addrs {
		if addrs[i], err = p.ports.Addr(); err != nil {
			return nil, err
		}
	}
	return addrs, nil
}

// command prepares a program. It gets no settings from this process's environment, except those for
// Go's runtime, which Exonode's nodes get as well. It ends if this process is killed.
func (p *processes) command(binary string, args ...string) *exec.Cmd {
	cmd := exec.Command(binary, args...)
	cmd.Env = append([]string{}, p.env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: p.account, Pdeathsig: syscall.SIGKILL}
	for _, v := range os.Environ() {
		if strings.HasPrefix(v, "GO") {
			cmd.Env = append(cmd.Env, v)
		}
	}
	return cmd
}

// run starts a server, with its log in dir.
func (p *processes) run(dir, binary string, args ...string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := p.command(binary, args...)
	cmd.Stdout = log
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		return err
	}
	p.cmds = append(p.cmds, cmd)
	p.logs = append(p.logs, log.Name())
	return nil
}

// await calls try until it succeeds. If it never does, the error includes the end of each server's log.
func (p *processes) await(ctx context.Context, try func(context.Context) error) error {
	return p.awaitFor(ctx, patience, try)
}

// awaitFor is like await, with another time limit.
func (p *processes) awaitFor(ctx context.Context, limit time.Duration, try func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		attempt, cancel := context.WithTimeout(limited, 3*time.Second)
		err := try(attempt)
		cancel()
		if err == nil {
			return nil
		}
		if wait.For(limited, 100*time.Millisecond) {
			continue
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		for _, path := range p.logs {
			log, _ := os.ReadFile(path) // it only adds to the error
			err = fmt.Errorf("%w\n%s: ...%s", err, path, log[max(0, len(log)-500):])
		}
		return err
	}
}

// PIDs implements bench.Peer.
func (p *processes) PIDs() (pids []int) {
	for _, cmd := range p.cmds {
		pids = append(pids, cmd.Process.Pid)
	}
	return pids
}

// Close implements bench.Peer. It ends the servers with the signal stop, and waits for them.
func (p *processes) Close() (err error) {
	for _, cmd := range p.cmds {
		err = errors.Join(err, cmd.Process.Signal(cmp.Or(p.stop, os.Kill)))
		_ = cmd.Wait() // it reports the kill
	}
	return errors.Join(err, p.ports.Close())
}

// sameCount returns an error unless a cluster holds exactly the acknowledged events.
func sameCount(stored, acknowledged uint64) error {
	if stored != acknowledged {
		return fmt.Errorf("%d events were acknowledged, but %d are stored", acknowledged, stored)
	}
	return nil
}
