//go:build linux && netns

package netns_test

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/test/netns"
)

// checked is the result of exonode check.
type checked struct {
	t        *testing.T
	status   int
	Findings []finding
}

type finding struct{ Check, Result, Message, Remedy string }

// checks runs exonode check for a new node.
func (c *cluster) checks(ctx context.Context, h *netns.Host, args ...string) checked {
	c.t.Helper()
	cmd, err := c.net.Exec(ctx, h.Name(), append([]string{program, "check", "-o", "json", "--cluster", c.file, "--data-dir", filepath.Join(c.dir, "new")}, args...)...)
	must(c.t, err)
	out, err := cmd.Output()
	result := checked{t: c.t, status: cmd.ProcessState.ExitCode()}
	if json.Unmarshal(out, &result) != nil {
		c.t.Fatalf("exonode check: %v: %s", err, out)
	}
	return result
}

// has expects a finding whose message and remedy contain the words.
func (c checked) has(check, result string, words ...string) checked {
	c.t.Helper()
	if !slices.ContainsFunc(c.Findings, func(f finding) bool {
		return f.Check == check && f.Result == result && !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(f.Message+f.Remedy, w) })
	}) {
		c.t.Errorf("no finding %q is %s with %q: %+v", check, result, words, c.Findings)
	}
	return c
}

// fails expects exit status 1, or else one of the two for a node that can start: the disk may cause a warning.
func (c checked) fails(want bool) {
	c.t.Helper()
	if want && c.status != 1 || !want && c.status != 0 && c.status != 4 {
		c.t.Errorf("exit status %d: %+v", c.status, c.Findings)
	}
}

// TestCheck runs exonode check on hosts that find the cluster, and on hosts with each reason not to.
func TestCheck(t *testing.T) {
	ctx := bounded(t, 2*time.Minute)
	c := newCluster(ctx, t, newNet(ctx, t))
	good := c.walled(ctx, 2)
	c.checks(ctx, good, forming...).has("discovery", "ok", "normal for the first node").has("peers", "ok").fails(false)
	c.checks(ctx, good, "--mdns").has("discovery", "warning", "no node", "set --seeds").has("peers", "failed", "no cluster to join").fails(true)

	first := c.node(c.walled(ctx, 1), "--mdns", "--bootstrap-expect", "1")
	awaitReady(ctx, t, first)
	c.checks(ctx, good, "--mdns").has("discovery", "ok", "finds 1 node").has("peers", "ok", "10.77.0.1:7480 (n1)", "mDNS").has("clock", "ok", "differs").fails(false)
	c.checks(ctx, good, "--seeds", first.peer(), "--peer-listen", "127.0.0.1:7480").has("listen", "warning", "only on loopback").fails(false)
	newCluster(ctx, t, c.net).checks(ctx, good, "--mdns").has("discovery", "warning", "other clusters", "same cluster file").fails(true)

	no5353 := c.host(ctx, 3)
	must(t, no5353.Firewall(ctx, netns.Port{Protocol: "tcp", Number: peerPort}))
	c.checks(ctx, no5353, forming...).has("discovery", "warning", "drops UDP 5353", "this host's firewall").fails(false)
	c.checks(ctx, no5353, "--mdns", "--seeds", first.peer()).has("discovery", "warning", "drops UDP 5353").has("peers", "ok", "(n1)").fails(false)

	// Only incoming packets are dropped here, so that sending succeeds.
	deaf := c.host(ctx, 4)
	must(t, deaf.Drop(ctx, "-p", "udp"))
	c.checks(ctx, deaf, "--mdns").has("discovery", "warning", "drops UDP 5353").fails(true)
	c.node(deaf, "--mdns").says(ctx, t, 0, "level=WARN", "does not hear its own queries", "5353")

	no7480 := c.host(ctx, 5)
	must(t, no7480.Drop(ctx, "-p", "tcp"))
	c.checks(ctx, no7480, "--mdns").has("peers", "warning", "10.77.0.1:7480", "open TCP port 7480").fails(true)

	plain, server := c.host(ctx, 6), c.host(ctx, 53)
	must(t, plain.NoMulticast(ctx))
	must(t, plain.UseDNS(server.Addr()))
	serveDNS(ctx, t, server, map[string][]*netns.Host{"nodes.example.": {first.host}})
	c.checks(ctx, plain, "--mdns", "--seeds", "nodes.example,other.example,"+server.At(peerPort)).
		has("discovery", "warning", "no network interface supports multicast").
		has("peers", "ok", "10.77.0.1:7480 (n1)", "found by nodes.example").
		has("peers", "warning", "other.example", "DNS settings").
		has("peers", "warning", "10.77.0.53:7480", "refused", "--peer-listen").fails(false)
}
