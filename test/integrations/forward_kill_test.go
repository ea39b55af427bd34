package integrations_test

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/kills"
)

// TestKillForwarder kills the leader, which is the forwarder, while entries flow to the destinations of
// docs/connect/forward.md. It kills tail each time too, and sometimes restarts rsyslog. Orderly changes of leader
// come first.
func TestKillForwarder(t *testing.T) {
	t.Parallel()
	r := prepare(t, "forward.md")
	// The link stands for a directory per node: after each kill, it leads to an empty one.
	r.write("forward.yaml", r.read("forward.yaml")+"local: {directory: local, filter: {kind: order.*}}\n")
	relink := func(n int) { r.run(fmt.Sprintf("mkdir local%04d; ln -s local%04[1]d link; mv -T link local", n)) }
	relink(0)
	c := kills.Start(t, "--forward", filepath.Join(r.dir, "forward.yaml"))
	r.use(c.Binary, c.Addrs()...)
	stopSyslog := r.start("rsyslog", "rsyslogd")
	order := func(ctx context.Context, id string) error {
		_, err := c.Client.Append(ctx, chain.Event{Source: "shop", ID: id, Kind: "order.paid", Payload: []byte(`{"amount":101}`), ContentType: "application/json"})
		return err
	}
	posted := func() int {
		r.mu.Lock()
		defer r.mu.Unlock()
		return len(r.posted)
	}
	stop, stopped := make(chan struct{}), make(chan error, 1)
	go func() {
		for n := 0; ; n++ {
			select {
			case <-stop:
				stopped <- order(t.Context(), "last")
				return
			default:
			}
			if err := order(t.Context(), fmt.Sprint(n)); err != nil {
				stopped <- err
				return
			}
		}
	}()
	flow := func(entries int) {
		goal := posted() + entries
		await(t, "entries at the webhook", func() bool { return posted() >= goal || len(stopped) > 0 })
		if len(stopped) > 0 {
			t.Fatal(<-stopped)
		}
	}
	leader := func() (name string, term uint64) {
		await(t, "a leader", func() bool {
			must(t, c.WaitReady(t.Context()))
			status, err := c.Client.Status(t.Context())
			must(t, err)
			for _, m := range status.Members {
				if m.NodeID == status.Leader {
					name, term = m.Name, status.Term
				}
			}
			return name != ""
		})
		return name, term
	}
	changes := 2 + *kills.Kills/10
	_, first := leader()
	var stops uint64
	for n := range changes {
		flow(50)
		if n%2 == 0 {
			if c.Client.Transfer(t.Context(), "") == nil {
				stops++
			}
			continue
		}
		name, _ := leader()
		must(t, c.Stop(t.Context(), name))
		must(t, c.Start(name))
		stops++
	}
	flow(50)
	if _, term := leader(); term == first+stops { // a busy machine can cause further elections
		text := r.read("siem.jsonl")
		lines := parseLines(t, text[:strings.LastIndex(text, "\n")+1])
		if repeats := len(lines) - len(distinct(lines)) + r.repeated(); repeats > 0 {
			t.Errorf("%d orderly changes of leader repeated %d entries", stops, repeats)
		}
		t.Logf("checked %d orderly changes of leader", stops)
	}

	for life := range *kills.Kills {
		stopTail := r.start("tail", "exonode tail")
		c.Revive()
		flow(10 + life*37%200)
		if life%5 == 2 {
			stopSyslog(syscall.SIGTERM)
			stopSyslog = r.start("rsyslog", "rsyslogd")
		}
		c.KillLeader()
		stopTail(os.Kill)
		relink(life + 1)
	}
	c.Revive()
	r.start("tail", "exonode tail")
	close(stop)
	must(t, <-stopped)

	var all, orders []chain.Hash // up to the last order
	for e, err := range c.Client.List(t.Context(), client.ListQuery{}) {
		must(t, err)
		all = append(all, e.Hash)
		if e.Header.Kind == "order.paid" {
			orders = append(orders, e.Hash)
		}
		if e.Header.ID == "last" {
			break
		}
	}
	for n := posted(); n < len(orders); n = posted() { // the webhook is the slowest, and may need minutes
		await(t, "progress at the webhook", func() bool { return posted() > n })
	}
	for _, d := range []struct {
		name    string
		read    func() string
		want    []chain.Hash
		repeats bool // the page allows them
	}{
		{"archive", func() string { return r.read("archive/*.jsonl") }, orders, false},
		{"webhook", r.webhook, orders, false},
		{"local", r.local, orders, true},
		{"syslog", func() string { return r.read("siem.jsonl") }, all, true},
		{"syslog's database", r.database, all, false},
		{"tail", func() string { return r.read("orders.jsonl") }, orders, false},
	} {
		var lines []received
		var got []chain.Hash
		await(t, "all entries at "+d.name, func() bool {
			text := d.read()
			if !strings.Contains(text, `"id":"last"`) {
				return false
			}
			lines = parseLines(t, text[:strings.LastIndex(text, "\n")+1])
			got = distinct(lines)
			return len(got) >= len(d.want) && slices.Contains(got, d.want[len(d.want)-1])
		})
		repeats := len(lines) - len(got)
		t.Logf("%s: %d entries, %d repeats", d.name, len(got), repeats)
		if strings.HasPrefix(d.name, "syslog") { // it also gets the nodes' later entries, and rsyslog's threads can reorder lines
			slices.SortFunc(lines, func(a, b received) int { return cmp.Compare(a.Sequence, b.Sequence) })
			got = distinct(lines)[:len(d.want)]
		}
		if !slices.Equal(got, d.want) || repeats > 0 && !d.repeats {
			same := 0
			for same < len(d.want) && got[same] == d.want[same] {
				same++
			}
			t.Errorf("%s has %d repeats, and agrees with the first %d of the chain's %d entries", d.name, repeats, same, len(d.want))
		}
	}
	t.Logf("%d kills of the leader and of tail; the webhook ignored %d repeats", *kills.Kills, r.repeated())
	if _, term := leader(); uint64(r.repeated()) > term-first {
		t.Errorf("%d terms repeated %d requests", term-first, r.repeated())
	}
}

// distinct returns the hashes of entries without repeats.
func distinct(entries []received) (hashes []chain.Hash) {
	seen := make(map[chain.Hash]bool)
	for _, e := range entries {
		if !seen[e.Hash] {
			seen[e.Hash], hashes = true, append(hashes, e.Hash)
		}
	}
	return hashes
}

func (r *recipes) repeated() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.repeats
}

// local returns the complete lines of all nodes' directories.
func (r *recipes) local() (text string) {
	names, _ := fs.Glob(os.DirFS(r.dir), "local?*/*.jsonl")
	for _, name := range names {
		lines := r.read(name)
		text += lines[:strings.LastIndex(lines, "\n")+1]
	}
	return text
}
