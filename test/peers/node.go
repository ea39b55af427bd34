package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/timing/wait"
)

const (
	// A node is idle if it uses at most idleTicks of processor time in a second. A tick is 10 ms. The limit allows for
	// the scrub after each start, which takes a tenth of a core for a long time.
	idleTicks = 25
	// stuckAfter is the number of idle seconds without progress after which a node is unlikely to finish its work.
	stuckAfter = 180
)

// node is a cluster of one Exonode process that answers questions.
type node struct {
	processes
	binary, dir    string
	addr, peerAddr string
	client         *client.Client
}

// restart starts the node, after stopping it if it runs. Close must follow, even after an error.
func (n *node) restart(ctx context.Context, args ...string) error {
	if err := n.Close(); err != nil {
		return err
	}
	if err := n.launch(append([]string{"--cluster", n.clusterFile(), "--name", "n1", "--bootstrap-expect", "1"}, args...)); err != nil {
		return err
	}
	return n.awaitFor(ctx, 5*patience, func(ctx context.Context) error { return get(ctx, "http://"+n.addr+"/readyz", nil) })
}

func (n *node) clusterFile() string { return filepath.Join(n.dir, "cluster.json") }

// launch starts the process, and doesn't wait for it.
func (n *node) launch(args []string) error {
	addrs, err := n.addrs(3)
	if err != nil {
		return err
	}
	n.addr = addrs[0]
	n.peerAddr = addrs[1]
	n.stop = syscall.SIGTERM
	err = n.run(n.dir, n.binary, append([]string{
		"serve", "--data-dir", filepath.Join(n.dir, "data"), "--timing", "loopback", "--advertise", "127.0.0.1",
		"--api-listen", n.addr, "--peer-listen", n.peerAddr, "--gossip-listen", addrs[2],
	}, args...)...)
	if err != nil {
		return err
	}
	n.client, err = client.New(client.Config{Addresses: []string{n.addr}, RetryFor: 10 * patience, Stall: patience})
	return err
}

// Close stops the node, if it runs.
func (n *node) Close() (err error) {
	if n.client != nil {
		err = n.client.Close()
	}
	err = errors.Join(err, n.processes.Close())
	*n = node{processes: processes{env: n.env}, binary: n.binary, dir: n.dir}
	return err
}

// create creates the directory and the cluster file.
func (n *node) create() error {
	if err := os.Mkdir(n.dir, 0o700); err != nil {
		return err
	}
	create := n.command(n.binary, "init", "--name", "questions", "--environment", "development", "--out", n.clusterFile())
	if out, err := create.CombinedOutput(); err != nil {
		return fmt.Errorf("exonode init: %w\n%s", err, out)
	}
	return nil
}

// load creates the cluster, and submits count events. A segment ends after 95% of them, so that
// the node can evict that share of a short chain too.
func (n *node) load(ctx context.Context, event func(int) chain.Event, count int) error {
	if err := n.create(); err != nil {
		return err
	}
	next := 0
	for _, end := range []int{count * 95 / 100, count} {
		if err := n.restart(ctx); err != nil {
			return err
		}
		_, err := n.client.Pump(ctx, func(yield func(chain.Event, error) bool) {
			for ; next < end; next++ {
				if !yield(event(next), nil) {
					return
				}
			}
		}, client.PumpOptions{Window: 8192})
		if err != nil {
			return fmt.Errorf("submit events: %w", err)
		}
		if err := n.restart(ctx, "--segment-age", "1s"); err != nil {
			return err
		}
		if _, err := n.settle(ctx, func(u *api.DiskUsage) bool { return u.Plain.Entries < 100 }); err != nil {
			return fmt.Errorf("compress: %w", err)
		}
	}
	return n.Close()
}

// settle waits until the node is idle, and done holds, unless that is nil.
func (n *node) settle(ctx context.Context, done func(*api.DiskUsage) bool) (*api.DiskUsage, error) {
	var usage string
	for idle := 0; idle < stuckAfter; idle++ {
		before := n.ticks()
		if !wait.For(ctx, time.Second) {
			return nil, ctx.Err()
		}
		busy := n.ticks()-before > idleTicks
		s, err := n.client.Status(ctx)
		switch {
		case err != nil:
			return nil, err
		case s.Storage == nil || s.Storage.Usage == nil:
		case busy || s.Storage.Unindexed > 0:
			idle = 0
		case done == nil || done(s.Storage.Usage):
			return s.Storage.Usage, nil
		default:
			if text, _ := json.Marshal(s.Storage.Usage); string(text) != usage { // it can't fail
				usage = string(text)
				idle = 0
			}
		}
	}
	return nil, fmt.Errorf("the node has stopped working before it was done: its disk has %s", usage)
}

// ticks returns the node's processor time, or 0 if it has ended; see proc_pid_stat(5).
func (n *node) ticks() (sum int) {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.PIDs()[0]))
	afterName := stat[strings.LastIndexByte(string(stat), ')')+1:]
	if fields := strings.Fields(string(afterName)); len(fields) > 12 {
		for _, field := range fields[11:13] { // utime and stime
			ticks, _ := strconv.Atoi(field)
			sum += ticks
		}
	}
	return sum
}

// peakMemory returns the most bytes that the node has had resident, or 0 if it doesn't run.
func (n *node) peakMemory() int {
	if len(n.PIDs()) == 0 {
		return 0
	}
	return peakMemory(n.PIDs()[0])
}

// peakMemory returns the most bytes that a process has had resident; see proc_pid_status(5).
func peakMemory(pid int) int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, value, _ := strings.Cut(string(status), "VmHWM:")
	var kib int
	_, _ = fmt.Sscan(value, &kib) // a process that has ended has none
	return kib << 10
}

// ask puts a question to the node through the Go client, which follows the pages and checks each entry's hashes.
func (n *node) ask(ctx context.Context, q question) (a answer, _ error) {
	if q.perDay {
		return n.countPerDay(ctx, q)
	}
	list := client.ListQuery{Filter: q.Filter, PageSize: 1000}
	if q.newest {
		list.Reverse = true
		list.PageSize = pageSize
	}
	if q.ip != "" {
		list.Where = fmt.Sprintf("data.ip == %q", q.ip)
	}
	for e, err := range n.client.List(ctx, list) {
		if err != nil {
			return a, err
		}
		if e.Envelope == nil {
			return a, fmt.Errorf("entry %d has no payload", e.Sequence)
		}
		h := &e.Header
		a.entries = append(a.entries, entry{
			sequence:  int64(e.Sequence),
			time:      time.Unix(0, h.EventTime()),
			id:        h.ID,
			workspace: h.Workspace,
			source:    h.Source,
			kind:      h.Kind,
			subject:   h.Subject,
			actor:     h.Actor(),
			payload:   e.Envelope.Payload,
		})
		if q.newest && len(a.entries) == pageSize {
			break
		}
	}
	return a, nil
}

// countPerDay asks for histograms until they are complete. For a month, no bucket is longer than a day.
func (n *node) countPerDay(ctx context.Context, q question) (a answer, _ error) {
	text := func(t int64) []string { return []string{time.Unix(0, t).UTC().Format(time.RFC3339)} }
	params := url.Values{"clock": {"event"}, "event_time_from": text(q.EventTimeFrom), "event_time_to": text(q.EventTimeTo)}
	for {
		var histogram struct {
			Buckets []struct {
				Start time.Time
				Count int
			}
			From     uint64
			Complete bool
		}
		if err := get(ctx, "http://"+n.addr+"/v1/histogram?"+params.Encode(), &histogram); err != nil {
			return a, err
		}
		for _, b := range histogram.Buckets {
			a.count(b.Start, b.Count)
		}
		if histogram.Complete {
			return a, nil
		}
		params.Set("to", fmt.Sprint(histogram.From))
	}
}

// get requests a URL, and decodes its JSON into result, unless that is nil.
func get(ctx context.Context, url string, result any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	switch {
	case err != nil:
		return err
	case res.StatusCode != http.StatusOK:
		return fmt.Errorf("GET %s: %s: %s", url, res.Status, body)
	case result != nil:
		return json.Unmarshal(body, result)
	}
	return nil
}
