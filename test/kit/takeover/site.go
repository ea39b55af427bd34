//go:build unix

package takeover

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/processes"
)

// sites runs the commands of one trial, in a directory of its own.
type sites struct {
	t      *testing.T
	ctx    context.Context
	binary string
	dir    string
}

// place has the addresses of one node.
type place struct{ name, api, peer, gossip string }

func (s *sites) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// newPlace picks free ports. Each place has a loopback address of its own, so no other trial or connection takes them.
func (s *sites) newPlace(name string) place {
	host := fmt.Sprintf("127.%d.%d.%d", 1+os.Getpid()%250, 1+os.Getpid()/250%250, 1+places.Add(1)%250)
	var addresses [3]string
	for i := range addresses {
		l, err := net.Listen("tcp", host+":0")
		s.must(err)
		defer l.Close()
		addresses[i] = l.Addr().String()
	}
	return place{name, addresses[0], addresses[1], addresses[2]}
}

func (s *sites) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.ctx, s.binary, args...)
	cmd.Dir = s.dir
	cmd.Env = append(lab.Environment(), "HOME="+s.dir)
	return cmd
}

func (s *sites) run(args ...string) {
	s.t.Helper()
	if out, err := s.command(args...).CombinedOutput(); err != nil {
		s.t.Fatalf("exonode %v: %v\n%s", args, err, out)
	}
}

// start starts a process that ends with the test. A failed test shows the end of its log.
func (s *sites) start(name string, cmd *exec.Cmd) *exec.Cmd {
	s.t.Helper()
	path := filepath.Join(s.dir, name+".log")
	log, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	s.must(err)
	defer log.Close()
	cmd.Stderr = log
	s.must(cmd.Start())
	s.t.Cleanup(func() {
		kill(cmd)
		if s.t.Failed() {
			s.t.Logf("%s:\n%s", name, processes.Tail(path, 15))
		}
	})
	return cmd
}

func kill(cmd *exec.Cmd) {
	_ = cmd.Process.Kill() // it may have ended
	_ = cmd.Wait()
}

// serve starts a node, and waits until it is ready.
func (s *sites) serve(p place, flags ...string) *exec.Cmd {
	s.t.Helper()
	host, _, _ := net.SplitHostPort(p.api)
	args := []string{
		"serve", "--name", p.name, "--data-dir", p.name, "--cluster", "cluster.json", "--advertise", host,
		"--api-listen", p.api, "--peer-listen", p.peer, "--gossip-listen", p.gossip,
	}
	node := s.start(p.name, s.command(append(args, flags...)...))
	s.run("ready", "--wait", "--timeout", "2m", "--addr", p.api)
	return node
}

func (s *sites) client(p place) *client.Client {
	return processes.Client(s.t, client.Config{Addresses: []string{p.api}, RetryFor: patience})
}

// size returns the number of a node's entries.
func (s *sites) size(c *client.Client) uint64 {
	s.t.Helper()
	head, err := c.At(client.Stale).Head(s.ctx)
	s.must(err)
	return head.Size
}

// await waits until a check passes.
func (s *sites) await(check func() error) {
	s.t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	limit := time.After(patience / 2)
	for err := check(); err != nil; err = check() {
		select {
		case <-tick.C:
		case <-limit:
			s.t.Fatal(err)
		}
	}
}

// awaitSize waits until a node has at least some entries.
func (s *sites) awaitSize(c *client.Client, size uint64) {
	s.t.Helper()
	s.await(func() error {
		if has := s.size(c); has < size {
			return fmt.Errorf("the node has %d entries, want %d", has, size)
		}
		return nil
	})
}
