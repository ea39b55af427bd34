//go:build linux

package damage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/processes"
)

const (
	// patience limits every wait. It is for busy machines.
	patience = 2 * time.Minute
	// webhookAddr is free in every namespace.
	webhookAddr = "127.0.0.1:7000"
	// In the lab's directory, forwardDir gets the forwarded events, and archiveDir is the nodes' archive.
	forwardDir, archiveDir = "forwarded", "archive"
)

const policy = `environment: development
protect:
  - {what: app.deploy, approvals: 1, by: sre}
teams: {sre: [ann, bob]}
kinds:
  order.*: {risk: low}
`

// cluster is a lab in the network namespace of a job.
type cluster struct {
	*lab.Lab
	t *testing.T
	// client gives up soon, since nodes may never answer. Callers retry with await.
	client *client.Client
	truth  truth
	// closing makes the nodes that start close a segment every second.
	closing bool

	mu       sync.Mutex // guards notified
	notified []string   // the bodies that the webhook has received
}

// openCluster creates a lab in the job's directory, or continues the one that is there. It starts no node.
func openCluster(t *testing.T, j job, f family) *cluster {
	c := &cluster{t: t}
	listener, err := net.Listen("tcp", webhookAddr)
	must(t, err)
	webhook := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a partial body matches nothing
		c.mu.Lock()
		defer c.mu.Unlock()
		c.notified = append(c.notified, string(body))
	})}
	go webhook.Serve(listener)
	t.Cleanup(func() { _ = webhook.Close() })

	sink, forward, secret := filepath.Join(j.Dir, forwardDir), filepath.Join(j.Dir, "forward.yaml"), filepath.Join(j.Dir, "webhook.secret")
	must(t, errors.Join(
		os.MkdirAll(sink, 0o700),
		os.MkdirAll(filepath.Join(j.Dir, archiveDir), 0o700),
		os.WriteFile(forward, fmt.Appendf(nil, "sink:\n  directory: %q\n  filter: {kind: %s}\n", sink, forwardedKind), 0o600),
		os.WriteFile(secret, []byte("whsec_"+strings.Repeat("abcd", 8)), 0o600),
	))
	c.Lab = processes.New(t, lab.Config{
		Binary: j.Binary, Dir: j.Dir, Nodes: f.Nodes, BasePort: 7100, Policy: []byte(policy), Principals: true, Tokens: true,
		Args: []string{
			"--raft-log", f.Backend, "--snapshot-logs", "200", "--forward", forward,
			"--webhook-url", "http://" + webhookAddr, "--webhook-secret-file", secret,
			"--timing", "lan", // idle nodes cost less, and busy machines cause fewer elections
		},
		NodeArgs: func(lab.Node) (args []string) {
			if f.Archive {
				args = append(args, "--archive", filepath.Join(j.Dir, archiveDir), "--local-window", "1B")
			}
			if c.closing {
				args = append(args, "--segment-age", "1s")
			}
			return args
		},
	})
	t.Cleanup(c.end)
	cfg := c.OwnConfig()
	cfg.RetryFor = 5 * time.Second
	c.client, err = client.New(cfg)
	must(t, err)
	return c
}

// end kills the nodes, and checks their logs.
func (c *cluster) end() {
	if c.client != nil {
		_ = c.client.Close() // nothing is in flight
	}
	for _, name := range c.running() {
		_ = c.Kill(name) // it may just have ended
	}
	for _, name := range c.names() {
		log := c.log(name)
		for _, sign := range []string{"\npanic: ", "\nfatal error: ", "panic serving"} {
			if i := strings.Index(log, sign); i >= 0 {
				c.t.Errorf("%s panicked: %.2000s", name, log[i:])
			}
		}
		if c.t.Failed() {
			lines := slices.DeleteFunc(strings.Split(log, "\n"), func(line string) bool {
				return strings.Contains(line, "level=INFO") || strings.Contains(line, "retired secret")
			})
			c.t.Logf("the last warnings of %s:\n%.3000s", name, strings.Join(lines[max(0, len(lines)-8):], "\n"))
		}
	}
}

func (c *cluster) log(name string) string {
	b, _ := os.ReadFile(c.LogFile(name)) // a node that never started has none
	return string(b)
}

func (c *cluster) names() (names []string) {
	for _, n := range c.Nodes() {
		names = append(names, n.Name)
	}
	return names
}

func (c *cluster) running() []string {
	return slices.DeleteFunc(c.names(), func(name string) bool { return !c.Running(name) })
}

func (c *cluster) start(names ...string) {
	for _, name := range names {
		must(c.t, c.Start(name))
	}
}

// on reads from one node.
func (c *cluster) on(name string) client.Reader {
	n, err := c.Node(name)
	must(c.t, err)
	r, err := c.client.On(n.API)
	must(c.t, err)
	return r
}

func (c *cluster) status(name string) (client.Status, error) {
	if !c.Running(name) {
		return client.Status{}, fmt.Errorf("%s is not running", name)
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
	defer cancel()
	s, err := c.on(name).Status(ctx)
	if err != nil {
		err = fmt.Errorf("status of %s: %w", name, err)
	}
	return s, err
}

// poll calls try until it succeeds, and returns its last error if the limit passes first.
func poll(limit time.Duration, try func() error) error {
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(limit); ; <-tick.C {
		if err := try(); err == nil || time.Now().After(deadline) {
			return err
		}
	}
}

// await is poll for something that must happen.
func (c *cluster) await(what string, try func() error) {
	c.t.Helper()
	if err := poll(patience, try); err != nil {
		c.t.Fatalf("waiting for %s: %v", what, err)
	}
}

// lead tries once to make a node the leader.
func (c *cluster) lead(name string) error {
	s, err := c.status(name)
	if err != nil || s.State == "Leader" {
		return err
	}
	if err := c.client.Transfer(c.t.Context(), s.NodeID); err != nil {
		return err
	}
	if s, err = c.status(name); err == nil && s.State != "Leader" {
		err = fmt.Errorf("%s is a %s", name, s.State)
	}
	return err
}

// final returns nil if a final checkpoint on every running node covers all acknowledged events.
func (c *cluster) final() error {
	for _, name := range c.running() {
		s, err := c.status(name)
		if err != nil {
			return err
		}
		if size := c.truth.acknowledged(); s.Checkpoint.Size < size || s.Head.Size < size {
			return fmt.Errorf("%s has %d of %d entries, and the checkpoint %+v", name, s.Head.Size, size, s.Checkpoint)
		}
	}
	return nil
}

// notify opens a request, and waits until the webhook hears of it.
func (c *cluster) notify(subject string) {
	c.t.Helper()
	c.await("the webhook's message about "+subject, func() error {
		c.mu.Lock()
		heard := slices.ContainsFunc(c.notified, func(body string) bool { return strings.Contains(body, subject) })
		c.mu.Unlock()
		if heard {
			return nil
		}
		_, err := c.client.Append(c.t.Context(), deployment(subject))
		return fmt.Errorf("nothing has arrived, and the event's outcome is: %w", err)
	})
}
