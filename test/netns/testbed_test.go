//go:build linux && netns

package netns_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/netns"
)

// testbed is a cluster of the nodes n1 to n5, whose links can be broken.
type testbed interface {
	// do carries out a command of exonode chaos, such as "isolate n1". Faults are in force when it returns.
	do(ctx context.Context, command string) error
	// join starts the node n6, and returns without waiting for it.
	join(ctx context.Context) error
	// dial connects to a node's API, as the application. It is safe for concurrent use.
	dial(ctx context.Context, node string) (net.Conn, error)
}

// founders are the nodes with which a testbed starts.
var founders = []string{"n1", "n2", "n3", "n4", "n5"}

// joiner is the node that testbed.join adds.
const joiner = "n6"

// labTestbed is a chaos lab, which the program's own commands control.
type labTestbed struct {
	t   *testing.T
	dir string
	// apis has the nodes' addresses by name.
	apis map[string]string
}

func newLabTestbed(ctx context.Context, t *testing.T) testbed {
	dir, err := os.MkdirTemp("", "lab") // the path of t.TempDir is too long for the lab's socket
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	l := &labTestbed{t: t, dir: dir}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := l.do(ctx, "down"); err != nil {
			t.Error(err)
		}
	})
	must(t, l.do(ctx, "up --nodes "+strconv.Itoa(len(founders))))
	l.apis, err = l.addresses()
	must(t, err)
	return l
}

func (l *labTestbed) command(ctx context.Context, command string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, append([]string{"chaos", "--dir", l.dir}, strings.Fields(command)...)...)
	cmd.Env = lab.Environment()
	return cmd
}

func (l *labTestbed) do(ctx context.Context, command string) error {
	if out, err := l.command(ctx, command).CombinedOutput(); err != nil {
		return fmt.Errorf("exonode chaos %s: %w: %s", command, err, out)
	}
	return nil
}

// join runs the command in the background, since it only returns once the node votes.
func (l *labTestbed) join(ctx context.Context) error {
	cmd := l.command(ctx, "join")
	if err := cmd.Start(); err != nil {
		return err
	}
	l.t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended by itself
		_ = cmd.Wait()
	})
	eventually(ctx, l.t, "the lab lists "+joiner, func(context.Context) error {
		apis, err := l.addresses()
		if err != nil {
			return err
		}
		if apis[joiner] == "" {
			return errors.New("it does not")
		}
		l.apis = apis
		return nil
	})
	return nil
}

// addresses returns the addresses of the nodes' APIs by name. It reads the lab's file, since exonode chaos status
// can take over a second while a node joins. A measurement of that node's catch-up would then begin late.
func (l *labTestbed) addresses() (map[string]string, error) {
	text, err := os.ReadFile(filepath.Join(l.dir, "lab.json"))
	if err != nil {
		return nil, err
	}
	var nodes []lab.Node
	if err := json.Unmarshal(text, &nodes); err != nil {
		return nil, fmt.Errorf("read the lab's nodes: %w", err)
	}
	apis := make(map[string]string)
	for _, n := range nodes {
		apis[n.Name] = n.API
	}
	return apis, nil
}

func (l *labTestbed) dial(ctx context.Context, node string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, "tcp", l.apis[node])
}

// kernelTestbed runs each node, and the application, in a network namespace. The nodes inject no faults. It
// interprets the commands itself, so that it doesn't share a mistake with package chaos.
type kernelTestbed struct {
	c     *cluster
	hosts map[string]*netns.Host // includes the application's
	nodes map[string]*nodeAt
	// detours and throttled are the faults that heal must undo, besides the rules of nftables.
	detours   map[link]*netns.Detour
	throttled []*netns.Host
}

// app is the name of the application in commands.
const app = "app"

// link is one direction between two hosts.
type link struct{ from, to string }

func newKernelTestbed(ctx context.Context, t *testing.T) testbed {
	k := &kernelTestbed{
		c:       newCluster(ctx, t, newNet(ctx, t)),
		hosts:   make(map[string]*netns.Host),
		nodes:   make(map[string]*nodeAt),
		detours: make(map[link]*netns.Detour),
	}
	t.Cleanup(func() {
		if err := k.closeDetours(); err != nil {
			t.Error(err)
		}
	})
	for i, name := range slices.Concat(founders, []string{joiner, app}) {
		h := k.c.host(ctx, i+1)
		must(t, h.SendSingleSegments(ctx))
		must(t, h.Nft(ctx, "add table ip lab; add chain ip lab input { type filter hook input priority 0; }"))
		k.hosts[name] = h
	}
	for _, name := range founders {
		k.serve(name, len(founders))
	}
	return k
}

// serve starts a node with the flags that the lab gives its nodes.
func (k *kernelTestbed) serve(name string, expect int) {
	var seeds []string
	for _, other := range except(founders, name) {
		seeds = append(seeds, k.hosts[other].At(peerPort))
	}
	h := k.hosts[name]
	k.nodes[name] = k.c.node(h,
		"--peer-listen", h.At(peerPort), "--gossip-listen", h.At(gossipPort), "--api-listen", h.At(apiPort), "--api-insecure",
		"--seeds", strings.Join(seeds, ","), "--bootstrap-expect", strconv.Itoa(expect),
		"--timing", "loopback", "--log-level", "info")
}

func (k *kernelTestbed) join(context.Context) error {
	k.serve(joiner, 0)
	return nil
}

func (k *kernelTestbed) dial(ctx context.Context, node string) (net.Conn, error) {
	return k.hosts[app].DialContext(ctx, "tcp", k.hosts[node].At(apiPort))
}

func (k *kernelTestbed) do(ctx context.Context, command string) error {
	words := strings.Fields(command)
	verb := words[0]
	args := words[1:]
	switch verb {
	case "heal":
		return k.heal(ctx)
	case "kill":
		k.nodes[args[0]].kill()
		return nil
	case "start":
		k.nodes[args[0]].restart()
		return nil
	case "isolate", "partition":
		return k.filter(ctx, linksBetween(args), "drop")
	case "oneway":
		return k.filter(ctx, linksFrom(group(args[0]), group(args[1])), "drop")
	}
	amount := args[len(args)-1]
	links := linksBetween(args[:len(args)-1])
	switch verb {
	case "drop":
		return k.filter(ctx, links, "numgen random mod 100 offset 1 le "+strings.TrimSuffix(amount, "%")+" drop")
	case "slow":
		return k.slow(ctx, links, amount)
	case "throttle":
		return k.throttle(ctx, links, amount)
	}
	return fmt.Errorf("unknown command %q", command)
}

// filter applies a statement of nftables to the packets of the links, when they arrive.
func (k *kernelTestbed) filter(ctx context.Context, links []link, statement string) error {
	scripts := make(map[string]string)
	for _, l := range links {
		scripts[l.to] += fmt.Sprintf("add rule ip lab input ip saddr %s %s\n", k.hosts[l.from].Addr(), statement)
	}
	for name, script := range scripts {
		if err := k.hosts[name].Nft(ctx, script); err != nil {
			return err
		}
	}
	return nil
}

func (k *kernelTestbed) slow(ctx context.Context, links []link, amount string) error {
	delay, err := time.ParseDuration(amount)
	if err != nil {
		return err
	}
	for _, l := range links {
		if k.detours[l] == nil {
			detour, err := k.hosts[l.from].Detour(ctx, k.hosts[l.to])
			if err != nil {
				return err
			}
			k.detours[l] = detour
		}
		k.detours[l].AddDelay(delay)
	}
	return nil
}

func (k *kernelTestbed) throttle(ctx context.Context, links []link, amount string) error {
	rate, err := strconv.Atoi(amount)
	if err != nil {
		return err
	}
	receivers := make(map[string][]*netns.Host)
	for _, l := range links {
		receivers[l.from] = append(receivers[l.from], k.hosts[l.to])
	}
	for name, to := range receivers {
		if err := k.hosts[name].Throttle(ctx, rate, to...); err != nil {
			return err
		}
		k.throttled = append(k.throttled, k.hosts[name])
	}
	return nil
}

func (k *kernelTestbed) heal(ctx context.Context) error {
	errs := []error{k.closeDetours()}
	for _, h := range k.throttled {
		errs = append(errs, h.Unthrottle(ctx))
	}
	k.throttled = nil
	for _, h := range k.hosts {
		errs = append(errs, h.Nft(ctx, "flush chain ip lab input"))
	}
	return errors.Join(errs...)
}

func (k *kernelTestbed) closeDetours() error {
	var errs []error
	for _, d := range k.detours {
		errs = append(errs, d.Close())
	}
	clear(k.detours)
	return errors.Join(errs...)
}

// group returns the names that a word of a command stands for.
func group(word string) []string {
	if word == "all" {
		return slices.Concat(founders, []string{joiner})
	}
	return strings.Split(word, ",")
}

// linksBetween returns the links between groups, in both directions. A single group is paired with all nodes.
func linksBetween(words []string) []link {
	if len(words) == 1 {
		words = []string{words[0], "all"}
	}
	var links []link
	for i, from := range words {
		for j, to := range words {
			if i == j {
				continue
			}
			for _, l := range linksFrom(group(from), group(to)) {
				if !slices.Contains(links, l) {
					links = append(links, l)
				}
			}
		}
	}
	return links
}

// linksFrom returns the links from one group to another.
func linksFrom(senders, receivers []string) []link {
	var links []link
	for _, from := range senders {
		for _, to := range except(receivers, from) {
			links = append(links, link{from, to})
		}
	}
	return links
}

// except returns all names but one.
func except(names []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(other string) bool { return other == name })
}
