// Package chaostest runs a cluster of Exonode processes in a test, breaks it, and checks what it
// holds afterwards. It needs Linux or macOS.
//
//	func TestOrdersSurviveAPartition(t *testing.T) {
//		lab := chaostest.Start(t, chaostest.Config{})
//		shop := NewShop(lab.ClientConfig())
//		lab.Partition("app,n2,n3", "n1")
//		id := shop.Order(t, "4711")
//		lab.Judge(id)
//	}
//
// The nodes run the first program that exists of these:
//
//  1. Config.Binary
//  2. the one that the environment variable EXONODE_BINARY names
//  3. the module's tool, after `go get -tool github.com/exonode/exonode/cmd/exonode`. Go builds and
//     caches it, in the version of go.mod.
//  4. exonode in PATH
//
// For tests without faults, package clienttest is faster.
package chaostest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
)

// Config configures a lab. The zero value starts three nodes that accept any kind of event from anyone.
type Config struct {
	// Nodes is the number of nodes, which are named n1, n2, ...
	Nodes int
	// Policy is the text of a policy file. The cluster then has principals, and callers without a
	// token are the operator.
	Policy []byte
	// Principals requires a token for every request, and TLS serves the API with TLS.
	Principals, TLS bool
	// Binary is the exonode program.
	Binary string
}

// Lab is a running cluster. Its methods fail the test if they can't do their work, so call them on
// the test's goroutine.
type Lab struct {
	t      testing.TB
	lab    *lab.Lab
	remote *chaos.Remote
	stop   func()
}

// patience limits how long the lab may take for anything.
const patience = 2 * time.Minute

// Start starts a cluster, and waits until it serves. It stops when the test ends. If the test has
// failed, the nodes' logs and data stay, and the test's log says where.
func Start(t testing.TB, cfg Config) *Lab {
	t.Helper()
	binary, err := findBinary(cfg.Binary)
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp("", "exonode-") // the path of t.TempDir can be too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the lab's logs and data are in %s", dir)
		} else if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	if err := chaos.Reachable(dir); err != nil {
		t.Fatalf("%v: set TMPDIR to a shorter path", err)
	}
	l := &Lab{t: t, remote: chaos.Attach(dir)}
	l.must("create the lab", func(ctx context.Context) error {
		l.lab, err = lab.New(ctx, lab.Config{
			Binary: binary, Nodes: cfg.Nodes, Dir: dir, Chaos: true, TLS: cfg.TLS,
			Policy: cfg.Policy, Principals: cfg.Principals || cfg.Policy != nil, Tokens: cfg.Principals,
		})
		return err
	})
	ctx, cancel := context.WithCancel(context.Background()) // the test's cleanups may still need the cluster
	ready := make(chan struct{})
	ended := make(chan error, 1)
	go func() { // joined below, or by stop
		ended <- chaos.Supervise(ctx, l.lab, chaos.Hooks{Ready: func() error {
			close(ready)
			return nil
		}})
	}()
	select {
	case <-ready:
	case err := <-ended:
		cancel()
		t.Fatalf("start the lab: %v", err)
	}
	l.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("stop the lab: %v", err)
		}
	})
	t.Cleanup(l.stop)
	return l
}

// tool is the package of the exonode program.
const tool = "github.com/exonode/exonode/cmd/exonode"

// builtTool returns the path of the module's tool in Go's cache.
var builtTool = sync.OnceValues(func() (string, error) {
	out, err := exec.Command("go", "tool", "-n", tool).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = errors.New(strings.TrimSpace(string(exit.Stderr)))
	}
	return strings.TrimSpace(string(out)), err
})

func findBinary(named string) (string, error) {
	named = cmp.Or(named, os.Getenv("EXONODE_BINARY"))
	if named != "" {
		return exec.LookPath(named)
	}
	path, toolErr := builtTool()
	if toolErr == nil {
		return path, nil
	}
	path, err := exec.LookPath("exonode")
	if err != nil {
		return "", fmt.Errorf("found no exonode program: set EXONODE_BINARY, or run `go get -tool %s` if go.mod points at a clone (%w)", tool, toolErr)
	}
	return path, nil
}

// try calls f with a time limit.
func try(f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return f(ctx)
}

// must calls f, and ends the test if it returns an error.
func (l *Lab) must(what string, f func(context.Context) error) {
	l.t.Helper()
	if err := try(f); err != nil {
		l.t.Fatalf("%s: %v", what, err)
	}
}

// ClientConfig returns the addresses of all nodes in order, with the TLS configuration and the
// operator's token if the lab needs them.
func (l *Lab) ClientConfig() client.Config { return l.lab.AppConfig() }

// Dir returns the lab's directory, for `exonode chaos --dir`. The principals' tokens and keys are in
// its folder credentials, and the authority for TLS is api-ca.pem.
func (l *Lab) Dir() string { return l.lab.Dir() }

// Do carries out an action in the words that follow `exonode chaos`, such as "kill leader" or
// "slow app n1 200ms for 5s".
func (l *Lab) Do(action string) {
	l.t.Helper()
	var text string
	l.must(action, func(ctx context.Context) error {
		a, err := chaos.ParseAction(action)
		if err != nil {
			return err
		}
		text, err = l.remote.Do(ctx, a)
		return err
	})
	l.t.Log(text)
}

// Partition cuts groups off from each other, such as "n1" and "n2,n3". The name app stands for all
// clients. Links of those in no group stay as they are.
func (l *Lab) Partition(groups ...string) {
	l.t.Helper()
	words := []string{"partition"}
	for _, g := range groups {
		words = append(words, strings.Join(strings.Fields(strings.ReplaceAll(g, ",", " ")), ","))
	}
	l.Do(strings.Join(words, " "))
}

// Heal undoes all faults, and waits until all nodes answer.
func (l *Lab) Heal() {
	l.t.Helper()
	l.Do("heal")
}

// Leader waits until one of the nodes leads and the others follow it, and returns its name. Without
// names, it waits for all running nodes.
func (l *Lab) Leader(among ...string) (name string) {
	l.t.Helper()
	if len(among) == 0 {
		among = []string{chaos.All}
	}
	l.must("wait for a leader", func(ctx context.Context) (err error) {
		name, err = l.remote.Leads(ctx, strings.Split(strings.Join(among, ","), ","))
		return err
	})
	return name
}

// Judge heals the cluster. It then marks the test as failed unless all members hold the same chain,
// each copy verifies, and the chain has exactly one event with each of the acknowledged IDs.
func (l *Lab) Judge(acknowledged ...string) {
	l.t.Helper()
	l.Heal()
	if err := try(func(ctx context.Context) error {
		s, err := l.remote.Status(ctx)
		if err != nil {
			return err
		}
		return chaos.Judge(ctx, l.lab, s.Members(), acknowledged)
	}); err != nil {
		l.t.Errorf("the cluster fails the checks:\n%v", err)
	}
}

// Stop stops the cluster before the test ends. It may be called twice.
func (l *Lab) Stop() { l.stop() }
