package s3_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"math/rand/v2"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/test/kit/residue"
	"github.com/exonode/exonode/test/s3"
)

const (
	// kept is more than the number of newest entries that a node never evicts.
	kept = 4200
	// secret is in the payloads that the load redacts, and in no others.
	secret = "top-secret"
)

// archived is a cluster that archives to a bucket with locks, and evicts all that it may.
type archived struct {
	*cluster
	server *s3.Server
	bucket string
	// hosts has each node's name by its endpoint, so that a request shows who sent it.
	hosts map[string]string

	mu sync.Mutex // guards the fields below
	// payloads has the acknowledged events by sequence. A redacted one is "".
	payloads map[uint64]string
	sent     int
}

func startArchived(t *testing.T, s *s3.Server, bucket string, nodes int, changes ...func(*lab.Config)) *archived {
	a := &archived{server: s, bucket: bucket, hosts: map[string]string{}, payloads: map[uint64]string{}}
	target, err := url.Parse(s.URL)
	must(t, err)
	endpoints := map[string]string{}
	for i := range nodes + 1 { // one more may join
		proxy := httputil.NewSingleHostReverseProxy(target)
		proxy.ErrorLog = log.New(io.Discard, "", 0)
		front, name := httptest.NewServer(proxy), fmt.Sprint("n", i+1)
		t.Cleanup(func() { front.CloseClientConnections(); front.Close() })
		endpoints[name], a.hosts[front.Listener.Addr().String()] = front.URL, name
	}
	cfg := lab.Config{
		Nodes: nodes, Chaos: true,
		// A short log makes a new node catch up by entries.
		Args: append([]string{"--snapshot-logs", "200", "--timing", "lan"}, tierArgs...),
		NodeArgs: func(n lab.Node) []string {
			return []string{"--archive", a.location() + "?endpoint=" + endpoints[n.Name]}
		},
	}
	for _, change := range changes {
		change(&cfg)
	}
	a.cluster = startCluster(t, cfg)
	return a
}

var tierArgs = []string{"--local-window", "1s", "--archive-lock", "1h", "--segment-age", "2s"}

func (a *archived) location() string { return "s3://" + a.bucket + "/chain" }

func (a *archived) running() (names []string) {
	for _, n := range a.Nodes() {
		if a.Running(n.Name) {
			names = append(names, n.Name)
		}
	}
	return names
}

func (a *archived) start(name string) {
	a.t.Helper()
	must(a.t, a.Start(name))
	ctx, cancel := context.WithTimeout(a.t.Context(), 2*time.Minute)
	defer cancel()
	must(a.t, a.WaitReady(ctx, name))
}

func (a *archived) addr(name string) string {
	n, err := a.Node(name)
	must(a.t, err)
	return n.API
}

// on returns a client of one node, which soon gives up.
func (a *archived) on(name string) *client.Client {
	c, err := client.New(client.Config{Addresses: []string{a.addr(name)}, RetryFor: 5 * time.Second})
	must(a.t, err)
	a.t.Cleanup(func() { _ = c.Close() })
	return c
}

// withRole returns a running node that is a Leader or a Follower.
func (a *archived) withRole(role string) (found string) {
	await(a.t, func() error {
		for _, name := range a.running() {
			if s, err := a.on(name).Status(a.t.Context()); err == nil && s.State == role {
				found = name
				return nil
			}
		}
		return fmt.Errorf("no node is a %s", role)
	})
	return found
}

// write appends events whose payloads have a text, and returns the last one's sequence.
func (a *archived) write(count int, text string) (last uint64, err error) {
	var events []chain.Event
	a.mu.Lock()
	for range count {
		a.sent++
		payload := fmt.Appendf(nil, `{"order":%d,"note":"%s"}`, a.sent, text)
		events = append(events, chain.Event{Source: "shop", ID: strconv.Itoa(a.sent), Kind: "order.paid", Subject: text, ContentType: "application/json", Payload: payload})
		if strings.Contains(text, secret) { // headers stay
			events[len(events)-1].Subject = "private"
		}
	}
	a.mu.Unlock()
	results := a.client.AppendBatch(context.Background(), events)
	a.mu.Lock()
	defer a.mu.Unlock()
	for i, r := range results {
		if r.Err != nil {
			return 0, r.Err
		}
		last, a.payloads[r.Ack.Sequence] = r.Ack.Sequence, string(events[i].Payload)
	}
	return last, nil
}

func (a *archived) add(count int, text string) uint64 {
	a.t.Helper()
	last, err := a.write(count, text)
	must(a.t, err)
	return last
}

// startLoad writes up to 250 events per second until stop is called. With redacts, it also writes a secret every two
// seconds, and redacts one of the last ten. stop returns those that are left.
func (a *archived) startLoad(redacts bool) (stop func() []uint64) {
	var (
		wg      sync.WaitGroup
		secrets []uint64
	)
	ctx, cancel := context.WithCancel(context.Background())
	wg.Go(func() {
		random := rand.New(rand.NewPCG(1, 1))
		for i, tick := 0, time.Tick(100*time.Millisecond); ctx.Err() == nil; i++ {
			<-tick
			_, err := a.write(25, "load")
			if err == nil && redacts && i%20 == 0 {
				var seq uint64
				seq, err = a.write(1, secret)
				secrets = append(secrets, seq)
			}
			if err == nil && len(secrets) == 10 {
				k := random.IntN(len(secrets))
				_, err = a.client.Redact(context.Background(), "a test", secrets[k])
				a.forget(secrets[k])
				secrets = slices.Delete(secrets, k, k+1)
			}
			if err != nil {
				a.t.Errorf("the load has failed: %v", err)
				return
			}
		}
	})
	stop = func() []uint64 { cancel(); wg.Wait(); return secrets }
	a.t.Cleanup(func() { stop() })
	return stop
}

func (a *archived) forget(seq uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.payloads[seq] = ""
}

// redact runs the command until it has an exit status, and says some words.
func (a *archived) redact(status int, words string, seqs ...uint64) {
	a.t.Helper()
	args := []string{"redact", "--reason", "a test", "--yes", "--wait", "5s"}
	for _, seq := range seqs {
		args = append(args, fmt.Sprint(seq))
		a.forget(seq)
	}
	await(a.t, func() error {
		cmd := a.command(args...)
		if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != status || !strings.Contains(string(out), words) {
			return fmt.Errorf("redact: status %d, want %d and %q:\n%s", cmd.ProcessState.ExitCode(), status, words, out)
		}
		return nil
	})
}

// files returns the names of a node's files of entries.
func (a *archived) files(name string) []string {
	names, _ := fs.Glob(os.DirFS(filepath.Join(a.DataDir(name), "ledger", "entries")), "*") // the pattern is valid
	return names
}

// covers reports whether the name of a file or object has a range with an entry, and a suffix.
func covers(name string, seq uint64, suffix string) bool {
	base := filepath.Base(name)
	r, ok := segments.ParseRange(base[:min(len(base), 33)])
	return ok && r.From <= seq && seq < r.To && strings.HasSuffix(name, suffix)
}

// awaitStub waits until all running nodes have checked the archive's copy of an entry. With evicted, it also waits
// until they have deleted their own.
func (a *archived) awaitStub(seq uint64, evicted bool) {
	a.t.Helper()
	await(a.t, func() error {
		for _, name := range a.running() {
			files := a.files(name)
			has := func(suffix string) bool {
				return slices.ContainsFunc(files, func(file string) bool { return covers(file, seq, suffix) })
			}
			plain := slices.ContainsFunc(files, func(file string) bool {
				return strings.HasSuffix(file, ".data") && file <= fmt.Sprintf("%016d.data", seq)
			})
			if !has(".archived") || evicted && (plain || has(".payloads")) {
				return fmt.Errorf("%s has not archived or evicted entry %d: %q", name, seq, files)
			}
		}
		return nil
	})
}

// object returns the current version of the object with a suffix that has an entry.
func (a *archived) object(seq uint64, suffix string) (found s3.Version, err error) {
	for _, v := range a.server.Versions(a.bucket) {
		if v.Current && covers(v.Key, seq, suffix) {
			return v, nil
		}
	}
	return found, fmt.Errorf("no object %s has entry %d", suffix, seq)
}

// awaitProblem waits until a node reports a kind of problem with some words, and checks that status prints them.
func (a *archived) awaitProblem(kind, words string) {
	a.t.Helper()
	await(a.t, func() error {
		all, err := a.problems()
		if !slices.ContainsFunc(all, func(p api.ArchiveProblem) bool { return p.Kind == kind && strings.Contains(p.Text, words) }) {
			return fmt.Errorf("no problem %q with %q, but %v (%w)", kind, words, all, err)
		}
		if out, _ := a.command("status").CombinedOutput(); !strings.Contains(string(out), words) {
			return fmt.Errorf("status doesn't say %q:\n%s", words, out)
		}
		return nil
	})
}

// awaitWell waits until no node reports a problem, and new entries are archived.
func (a *archived) awaitWell() {
	a.t.Helper()
	a.awaitStub(a.add(1, "well"), false)
	await(a.t, func() error {
		all, err := a.problems()
		if len(all) > 0 {
			return fmt.Errorf("problems remain: %v", all)
		}
		return err
	})
}

func (a *archived) problems() (all []api.ArchiveProblem, err error) {
	for _, name := range a.running() {
		node, err := a.client.On(a.addr(name))
		must(a.t, err)
		s, err := node.Status(a.t.Context())
		if err != nil || s.Storage == nil || s.Storage.Usage == nil || s.Storage.Usage.Archive == nil {
			return all, errors.Join(err, fmt.Errorf("%s says nothing about its archive", name))
		}
		all = append(all, s.Storage.Usage.Archive.Problems...)
	}
	return all, nil
}

// checkEntries checks that a node serves every acknowledged event once, with its payload unless that is redacted.
// No load may run.
func (a *archived) checkEntries(name string) {
	a.t.Helper()
	found := 0
	for e, err := range a.on(name).List(a.t.Context(), client.ListQuery{Filter: chain.Filter{Source: "shop"}, PageSize: 1000}) {
		must(a.t, err)
		have := ""
		if e.Envelope != nil {
			have = string(e.Envelope.Payload)
		}
		if want, ok := a.payloads[e.Sequence]; !ok || have != want {
			a.t.Fatalf("entry %d of %s has the payload %q, want %q", e.Sequence, name, have, want)
		}
		found++
	}
	if found != len(a.payloads) {
		a.t.Fatalf("%s has %d of %d events", name, found, len(a.payloads))
	}
}

// copies returns the files of the running nodes and the versions of objects that have a text.
func (a *archived) copies(text string) (found []string) {
	for _, name := range a.running() {
		file, err := residue.Find(a.DataDir(name), text)
		must(a.t, err)
		if file != "" {
			found = append(found, file)
		}
	}
	for _, v := range a.server.Versions(a.bucket) {
		if residue.Contains(v.Data, text) {
			found = append(found, v.Key+" in version "+v.ID)
		}
	}
	return found
}

func (a *archived) checkGone(text string) {
	a.t.Helper()
	if found := a.copies(text); len(found) > 0 {
		a.t.Fatalf("a redacted payload is still in %q", found)
	}
}

// checkUndamaged checks that no node has repaired itself, and verifies their directories. It stops the nodes.
func (a *archived) checkUndamaged() {
	a.t.Helper()
	for e, err := range a.client.List(a.t.Context(), client.ListQuery{Filter: chain.Filter{Workspace: "system", Kind: "cluster.repair"}}) {
		must(a.t, err)
		a.t.Errorf("a node has taken its files for damaged: %s", e.Envelope.Payload)
	}
	for _, name := range a.running() {
		must(a.t, a.Stop(a.t.Context(), name))
	}
	for _, n := range a.Nodes() {
		a.says(0, "", "verify", "--data-dir", a.DataDir(n.Name))
	}
}
