//go:build unix

// Package sites runs single nodes and commands as an operator would, for tests that lose a site and then recover or
// restore it. For a cluster that only needs to run, use package processes.
package sites

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/processes"
)

// Patience limits each wait. It only guards against a hang.
const Patience = 2 * time.Minute

// hosts counts the loopback addresses.
var hosts atomic.Int32

// Sites runs the commands of one test, in a directory of its own. A failure ends the test.
type Sites struct {
	// Dir is the working directory of all commands.
	Dir string
	// Token is the file with the operator's token, or "" for an open cluster. It is relative to Dir.
	Token string

	t      *testing.T
	binary string
}

// New returns an empty directory's Sites.
func New(t *testing.T) *Sites {
	return &Sites{Dir: t.TempDir(), t: t, binary: processes.Binary(t)}
}

// Place has the addresses of one node. Name is also its data directory.
type Place struct{ Name, Host, API, Peer, Gossip string }

// Must fails the test on an error.
func (s *Sites) Must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// NewPlace picks free ports. Each place has a loopback address of its own, so no other test or connection takes them.
func (s *Sites) NewPlace(name string) Place {
	host := fmt.Sprintf("127.%d.%d.%d", 1+os.Getpid()%250, 1+os.Getpid()/250%250, 1+hosts.Add(1)%250)
	var addresses [3]string
	for i := range addresses {
		l, err := net.Listen("tcp", host+":0")
		s.Must(err)
		defer l.Close()
		addresses[i] = l.Addr().String()
	}
	return Place{name, host, addresses[0], addresses[1], addresses[2]}
}

// Command returns a command of exonode, which sees none of the user's settings.
func (s *Sites) Command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), s.binary, args...)
	cmd.Dir = s.Dir
	cmd.Env = append(lab.Environment(), "HOME="+s.Dir)
	if s.Token != "" {
		cmd.Env = append(cmd.Env, "EXONODE_TOKEN_FILE="+s.Token)
	}
	return cmd
}

// Run runs a command of exonode, which must succeed.
func (s *Sites) Run(args ...string) {
	s.t.Helper()
	if out, err := s.Command(args...).CombinedOutput(); err != nil {
		s.t.Fatalf("exonode %v: %v\n%s", args, err, out)
	}
}

// Log returns the path of the file that has the standard error of the processes with this name.
func (s *Sites) Log(name string) string { return filepath.Join(s.Dir, name+".log") }

// Start starts a process that ends with the test. A failed test shows the end of its log.
func (s *Sites) Start(name string, cmd *exec.Cmd) *exec.Cmd {
	s.t.Helper()
	log, err := os.OpenFile(s.Log(name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	s.Must(err)
	defer log.Close()
	cmd.Stderr = log
	s.Must(cmd.Start())
	s.t.Cleanup(func() {
		Kill(cmd)
		if s.t.Failed() {
			s.t.Logf("%s:\n%s", name, processes.Tail(s.Log(name), 15))
		}
	})
	return cmd
}

// Kill kills a process, and waits for its end.
func Kill(cmd *exec.Cmd) {
	_ = cmd.Process.Kill() // it may have ended
	_ = cmd.Wait()
}

// Launch starts a node.
func (s *Sites) Launch(p Place, flags ...string) *exec.Cmd {
	s.t.Helper()
	args := []string{
		"serve", "--name", p.Name, "--data-dir", p.Name, "--cluster", "cluster.json", "--advertise", p.Host,
		"--api-listen", p.API, "--peer-listen", p.Peer, "--gossip-listen", p.Gossip,
	}
	return s.Start(p.Name, s.Command(append(args, flags...)...))
}

// Serve starts a node, and waits until it is ready.
func (s *Sites) Serve(p Place, flags ...string) *exec.Cmd {
	s.t.Helper()
	node := s.Launch(p, flags...)
	s.Run("ready", "--wait", "--timeout", Patience.String(), "--addr", p.API)
	return node
}

// Client returns the operator's client for one node.
func (s *Sites) Client(p Place) *client.Client {
	s.t.Helper()
	cfg := client.Config{Addresses: []string{p.API}, RetryFor: Patience}
	if s.Token != "" {
		token, err := os.ReadFile(filepath.Join(s.Dir, s.Token))
		s.Must(err)
		cfg.Token = func(context.Context) (string, error) { return strings.TrimSpace(string(token)), nil }
	}
	return processes.Client(s.t, cfg)
}

// Size returns the number of a node's entries.
func (s *Sites) Size(c *client.Client) uint64 {
	s.t.Helper()
	head, err := c.At(client.Stale).Head(s.t.Context())
	s.Must(err)
	return head.Size
}

// Await waits until a check passes. It checks less often as time passes, to spare the processor.
func (s *Sites) Await(check func() error) {
	s.t.Helper()
	began := time.Now()
	limit := time.After(Patience)
	for err := check(); err != nil; err = check() {
		select {
		case <-time.After(max(100*time.Millisecond, time.Since(began)/20)):
		case <-limit:
			s.t.Fatal(err)
		}
	}
}

// AwaitSize waits until a node has at least some entries.
func (s *Sites) AwaitSize(c *client.Client, size uint64) {
	s.t.Helper()
	s.Await(func() error {
		if has := s.Size(c); has < size {
			return fmt.Errorf("the node has %d entries, want %d", has, size)
		}
		return nil
	})
}
