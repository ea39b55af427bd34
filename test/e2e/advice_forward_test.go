package e2e

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/faults"
)

// forwarding is a cluster in which each node has its own file of destinations.
type forwarding struct {
	*cluster
	dir string
}

func startForwarding(t *testing.T, cfg lab.Config, destinations string) *forwarding {
	t.Helper()
	f := &forwarding{dir: t.TempDir()}
	must(t, os.WriteFile(filepath.Join(f.dir, "secret"), []byte(strings.Repeat("c2VjcmV0", 6)), 0o600))
	cfg.NodeArgs = func(n lab.Node) []string { return []string{"--forward", filepath.Join(f.dir, n.Name+".yaml")} }
	f.cluster = newCluster(t, cfg)
	for _, n := range f.Nodes() {
		f.edit(n.Name, destinations)
	}
	must(t, f.StartAll(f.ctx))
	f.identify()
	return f
}

// edit replaces a node's destinations.
func (f *forwarding) edit(name, destinations string) {
	f.t.Helper()
	path := filepath.Join(f.dir, name+".yaml")
	must(f.t, os.WriteFile(path+".new", []byte(destinations), 0o600))
	must(f.t, os.Rename(path+".new", path))
}

// startReceiver starts a receiver of webhooks that fails until it is repaired.
func startReceiver(t *testing.T) (url string, repair func()) {
	var works atomic.Bool
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !works.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(s.Close)
	return s.URL, func() { works.Store(true) }
}

func TestAdviceForwardFailing(t *testing.T) {
	t.Parallel()
	url, repair := startReceiver(t)
	f := startForwarding(t, lab.Config{Nodes: 1}, fmt.Sprintf("siem: {webhook: %q, secret-file: secret}", url))
	a := f.advice(health.CodeForwardFailing)
	a.says("Check that " + url + " accepts entries")
	repair()
	a.resolved()
}

func TestAdviceForwardLagging(t *testing.T) {
	t.Parallel()
	slow := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-time.After(500 * time.Millisecond):
		case <-r.Context().Done():
		}
	}))
	t.Cleanup(slow.Close)
	settings := fmt.Sprintf("webhook: %q, secret-file: secret", slow.URL)
	f := startForwarding(t, lab.Config{Nodes: 1}, "siem: {"+settings+"}")
	f.pump("load", 2000, 10)
	a := f.advice(health.CodeForwardLagging)
	a.says("narrow its filter")
	f.edit("n1", "siem: {"+settings+", filter: {kind: app.advice.*}}")
	a.resolved()
}

func TestAdviceForwardTooLarge(t *testing.T) {
	t.Parallel()
	f := startForwarding(t, lab.Config{Nodes: 1}, "copy: {directory: ., max-size: 1024, filter: {source: large}}")
	f.pump("large", 1, 3000)
	a := f.advice(health.CodeForwardTooLarge)
	a.says("rename the destination")
	size := regexp.MustCompile(`set max-size to at least (\d+)`).FindStringSubmatch(a.Remedy)[1]
	f.edit("n1", "again: {directory: ., max-size: "+size+", filter: {source: large}}")
	f.await("the whole entry", func(context.Context) (bool, error) {
		files, err := filepath.Glob(filepath.Join(f.dir, "again*.jsonl"))
		return len(files) > 0 && len(contents(t, files[0])) > 3000, err
	})
	a.resolved()
}

func TestAdviceForwardSkipped(t *testing.T) {
	t.Parallel()
	var corrected, arrived atomic.Bool
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.ContentLength < 3000:
		case corrected.Load():
			arrived.Store(true)
		default:
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		}
	}))
	t.Cleanup(receiver.Close)
	settings := fmt.Sprintf("{http: %q, format: json, filter: {source: large}}", receiver.URL)
	f := startForwarding(t, lab.Config{Nodes: 1}, "siem: "+settings)
	f.pump("large", 1, 3000)
	a := f.advice(health.CodeForwardSkipped)
	a.says("The log of n1", "correct the receiver", "rename the destination")
	f.logged("n1", "skipped an entry")
	corrected.Store(true)
	f.edit("n1", "again: "+settings)
	f.await("the whole entry", func(context.Context) (bool, error) { return arrived.Load(), nil })
	a.resolved()
}

func TestAdviceForwardUndecided(t *testing.T) {
	t.Parallel()
	f := startForwarding(t, lab.Config{Nodes: 1}, "copy: {directory: ., filter: {source: shop, where: data.amount > 100}}")
	event := testEvent("shop", 0)
	event.Kind = "shop.quote"
	event.Payload = []byte(`{"amount":"on request"}`)
	ack, err := f.client.Append(f.ctx, event)
	must(t, err)
	a := f.advice(health.CodeForwardUndecided)
	a.says(fmt.Sprintf("exonode get %d", ack.Sequence), "change its filter", "rename the destination")
	f.edit("n1", "again: {directory: ., filter: {source: shop}}")
	f.await("the entry", func(context.Context) (bool, error) {
		files, err := filepath.Glob(filepath.Join(f.dir, "again*.jsonl"))
		return len(files) > 0 && strings.Contains(string(contents(t, files[0])), "on request"), err
	})
	a.resolved()
}

func TestAdviceForwardFraming(t *testing.T) {
	t.Parallel()
	receiver, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = receiver.Close() })
	go func() {
		for {
			conn, err := receiver.Accept()
			if err != nil {
				return
			}
			go func() {
				_, _ = io.Copy(io.Discard, conn) // until the node closes it
				_ = conn.Close()
			}()
		}
	}()
	target := fmt.Sprintf("syslog: 'tcp://%s'", receiver.Addr())
	f := startForwarding(t, lab.Config{Nodes: 1}, "siem: {"+target+"}")
	a := f.advice(health.CodeForwardFraming)
	a.says("If entries arrive, set `framing: octets`")
	f.edit("n1", "siem: {"+target+", framing: octets}")
	a.resolved()
}

func TestAdviceForwardFiles(t *testing.T) {
	t.Parallel()
	const shared = "copy: {directory: .}"
	f := startForwarding(t, lab.Config{}, shared)
	f.lead("n1")
	f.edit("n3", "copy: {directory: ., payloads: false}")
	a := f.advice(health.CodeForwardDiffers)
	a.says("n3", "Give all nodes the same --forward file")
	f.edit("n3", shared)
	a.resolved()

	f.edit("n2", "copy: {directory: ., batch: 0}")
	a = f.advice(health.CodeFileUnusable)
	a.says("n2", `Its log has the reason, after "failed to use a replaced file"`, "Correct the file")
	f.logged("n2", "failed to use a replaced file")
	f.edit("n2", shared)
	a.resolved()

	f.edit("n2", "# Managed by a template")
	a = f.advice(health.CodeFileUnusable)
	a.says("n2", "Correct the file", "write {}")
	f.edit("n2", shared)
	a.resolved()
}

// TestAdviceUnreachableAPI cuts the operator off from the address that the leader announces. A proxy still reaches it.
func TestAdviceUnreachableAPI(t *testing.T) {
	t.Parallel()
	f := startForwarding(t, lab.Config{Chaos: true}, "copy: {directory: .}")
	f.lead("n1")
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: f.addr("n1")})
		r.Out.Header.Set(faults.SpareHeader, "1")
	}})
	t.Cleanup(proxy.Close)
	f.faulty("n1", faults.Plan{Links: map[string]faults.Link{faults.App: {Reset: true}}})

	a := f.advice(health.CodeForwardUnknown, f.addr("n2"))
	a.says("add its API address to --addr")
	a.addrs = append(a.addrs, proxy.URL)
	a.resolved()

	a = f.advice(health.CodeAPIUnreachable, f.addr("n2"))
	a.says("n1 is running", "port")
	f.endFaults()
	a.resolved()
}

func TestAdviceWebhookFailing(t *testing.T) {
	t.Parallel()
	url, repair := startReceiver(t)
	c := startCluster(t, lab.Config{
		Nodes: 1, Args: []string{"--webhook-url", url, "--webhook-format", "text"},
		Policy: []byte("environment: development\noverrides: [{kind: chain.redact, at_least: escalate}]"),
	})
	c.request(c.cli(6, "n1", "redact", fmt.Sprint(c.appendOne("secret").Sequence), "--reason", "a test", "--yes"))
	a := c.advice(health.CodeWebhookFailing)
	a.says("Look in the receiver's log")
	c.contains(a.run("exonode request list"), "redact")
	repair()
	a.resolved()
}

func TestAdviceSourceUnreadable(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1})
	log := filepath.Join(t.TempDir(), "door.log")
	write := func(format string, from, to int) {
		file, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		must(t, err)
		for i := from; i < to; i++ {
			_, err := fmt.Fprintf(file, format, i)
			must(t, err)
		}
		must(t, file.Close())
	}
	follow := func(args ...string) (stop func()) {
		state := filepath.Join(t.TempDir(), "door.state")
		cmd := (&advice{c: c}).shell(append([]string{"submit", "--raw", "--file", log, "--mapping", "syslog", "--source", "door", "--follow", "--resume", state}, args...)...)
		must(t, cmd.Start())
		return func() {
			_ = cmd.Process.Signal(os.Interrupt) // Wait shows whether it has ended
			_ = cmd.Wait()
		}
	}
	const withoutZone = "Mar  4 10:00:00 web1 cron: line %d\n"
	write("2026-03-04T10:00:00Z web1 cron: line %d\n", 0, 1)
	stop := follow()
	c.await("the first line", func(ctx context.Context) (bool, error) {
		for _, err := range c.client.List(ctx, client.ListQuery{Filter: testFilter("door")}) {
			return err == nil, err
		}
		return false, nil
	})
	write(withoutZone, 1, 5)
	a := c.advice(health.CodeSourceUnreadable)
	a.says("the time has no time zone", "time-zone", "`submit --follow`", "a new --resume file")
	stop()
	defer follow("--time-zone", "UTC")()
	write(withoutZone, 5, 15)
	a.resolved()
}
