package stories

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/sim"
)

const workspaceRate = 5

func startWithRate(t *sim.T) *sim.Node {
	n := t.AddCluster(1)[0]
	n.Config.API.WorkspaceRate = workspaceRate
	t.Start(n)
	t.Await(n.Ready)
	return n
}

func eventsOf(workspace string, count int) (events []chain.Event) {
	for range count {
		events = append(events, chain.Event{Workspace: workspace, Source: "story", ID: rand.Text(), Kind: "app.step", Payload: []byte(`{}`)})
	}
	return events
}

func inOrder(t *sim.T, results []client.Result) {
	t.Helper()
	for _, r := range results {
		if r.Err != nil {
			t.Error(r.Err)
			return
		}
	}
	if !slices.IsSortedFunc(results, func(a, b client.Result) int { return cmp.Compare(a.Ack.Sequence, b.Ack.Sequence) }) {
		t.Error("the events have changed their order")
	}
}

// One client has three workspaces above the rate, for longer than it would wait for a silent node.
func TestRateDelaysOnlyItsWorkspace(t *testing.T) {
	for _, protocol := range []string{"framed", "stream", "batches"} {
		t.Run(protocol, func(t *testing.T) {
			sim.Test(t, func(t *sim.T) {
				const seconds = 12
				const count = seconds * workspaceRate
				t.ConnectClients()
				cfg := client.Config{Addresses: []string{startWithRate(t).Config.API.Listen}, RetryFor: 5 * time.Second}
				if protocol != "framed" {
					transport := &http.Transport{DialContext: t.Dial, Protocols: new(http.Protocols)}
					transport.Protocols.SetUnencryptedHTTP2(protocol == "stream")
					transport.Protocols.SetHTTP1(protocol == "batches")
					cfg.Transport = transport
				}
				c, err := client.New(cfg)
				t.Must(err)
				defer c.Close()
				var senders sync.WaitGroup
				defer senders.Wait()
				appendOne := func(workspace string) {
					if _, err := c.Append(t.Context(), eventsOf(workspace, 1)[0]); err != nil {
						t.Errorf("%s: %v", workspace, err)
					}
				}
				began := time.Now()
				keptRate := func(workspace string) {
					appendOne(workspace) // a batch may have passed at once
					if took := time.Since(began).Seconds(); took < seconds-2 || took > seconds+2 {
						t.Errorf("%s has taken %.1f s, want about %d", workspace, took, seconds)
					}
				}
				senders.Go(func() {
					inOrder(t, c.AppendBatch(t.Context(), eventsOf("batch", count)))
					keptRate("batch")
				})
				senders.Go(func() {
					for range count {
						appendOne("loop")
					}
					keptRate("loop")
				})
				for range count + 20 {
					senders.Go(func() { appendOne("burst") })
				}
				for range seconds {
					time.Sleep(time.Second)
					asked := time.Now()
					appendOne("quiet")
					inOrder(t, c.AppendBatch(t.Context(), eventsOf("quiet-batch", 2)))
					if took := time.Since(asked); took > 100*time.Millisecond {
						t.Errorf("the quiet workspaces have waited %v", took)
					}
				}
			})
		})
	}
}

// More streams wait than a node lets wait at once, and one sender gives up.
func TestStreamsAboveTheRate(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		n := startWithRate(t)
		var senders sync.WaitGroup
		defer senders.Wait()
		for range 25 {
			c := clientOf(t, n)
			senders.Go(func() { inOrder(t, c.AppendBatch(t.Context(), eventsOf("busy", 4))) })
		}
		c := clientOf(t, n)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		c.AppendBatch(ctx, eventsOf("impatient", 100))

		asked := time.Now()
		inOrder(t, c.AppendBatch(t.Context(), eventsOf("quiet", 2)))
		_, err := c.Append(t.Context(), eventsOf("busy", 1)[0])
		if took := time.Since(asked); err != nil || took > 100*time.Millisecond {
			t.Errorf("another workspace's batch and a separate call have taken %v: %v", took, err)
		}
	})
}

func TestProbesDontUseTheRate(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		c := clientOf(t, startWithRate(t))
		probes := eventsOf("import", 10*workspaceRate)
		for i := range probes {
			probes[i].Causes = []uint64{intake.ProbeCause}
		}
		began := time.Now()
		for _, result := range c.AppendBatch(t.Context(), probes) {
			if api.CodeOf(result.Err) != api.BadField {
				t.Fatalf("a probe got %+v", result)
			}
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("the probes have taken %v", took)
		}
	})
}

func TestRateOnEveryRoute(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		n := startWithRate(t)
		transport := &http.Transport{DialContext: t.Dial, DisableKeepAlives: true}
		post := func(path, contentType, body string, partial bool) (status int, answer string) {
			body = strings.ReplaceAll(body, "ID", rand.Text())
			req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+n.Config.API.Listen+path, strings.NewReader(body))
			t.Must(err)
			req.Header.Set("Content-Type", "application/"+contentType)
			req.Header.Set(api.PartialHeader, fmt.Sprint(partial))
			res, err := transport.RoundTrip(req)
			t.Must(err)
			defer res.Body.Close()
			text, err := io.ReadAll(res.Body)
			t.Must(err)
			return res.StatusCode, string(text)
		}
		const (
			cloudEvent = `{"specversion":"1.0","type":"app.step","source":"story","id":"ID","data":{}}`
			event      = `{"kind":"app.step","source":"story","id":"ID","text":"{}"}`
			record     = `{"eventName":"app.step","timeUnixNano":"1","body":{"stringValue":"ID"}}`
		)
		for _, route := range [][3]string{
			{"/v1/events", "cloudevents+json", cloudEvent},
			{"/v1/logs", "json", `{"resourceLogs":[{"scopeLogs":[{"logRecords":[` + record + `]}]}]}`},
			{"/exonode.v1.LedgerService/Append", "json", `{"event":` + event + `}`},
			{"/exonode.v1.LedgerService/AppendBatch", "json", `{"events":[` + event + `]}`},
			{"/v1/events", "cloudevents-batch+json", "[" + cloudEvent + "]"},
		} {
			refusal := http.StatusTooManyRequests
			if route[0] == "/v1/logs" {
				refusal = http.StatusServiceUnavailable // as for every error that an exporter should retry
			}
			time.Sleep(2 * time.Second)
			for i := range 2 * workspaceRate {
				status, answer := post(route[0], route[1], route[2], false)
				mustPass := i < workspaceRate
				mustWait := i == 2*workspaceRate-1
				waits := status == refusal && strings.Contains(answer, "--workspace-rate")
				if mustPass && status/100 != 2 || mustWait && !waits {
					t.Errorf("%s, request %d: %d %s", route[0], i, status, answer)
				}
			}
		}
		mixed := "[" + cloudEvent + `,{"workspace":"quiet",` + cloudEvent[1:] + "]"
		for partial, want := range map[bool]int{false: http.StatusTooManyRequests, true: http.StatusMultiStatus} {
			status, answer := post("/v1/events", "cloudevents-batch+json", mixed, partial)
			if status != want || !strings.Contains(answer, "workspace_rate") || strings.Contains(answer, `"hash"`) != partial {
				t.Errorf("two workspaces, partial %t: %d %s", partial, status, answer)
			}
		}
		logged(t, n, "exceeds --workspace-rate")
	})
}

// The stream's first message has one workspace, so the second moves it to another line.
func TestStreamKeepsItsOrderAcrossWorkspaces(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		nodes := t.StartCluster(2)
		lead(t, nodes[0])
		c := clientOf(t, nodes[1])
		inOrder(t, c.AppendBatch(t.Context(), slices.Concat(eventsOf("first", 1024), eventsOf("second", 2))))
		_, status, err := c.ClusterAnswer(t.Context())
		t.Must(err)
		if got := status.GetBusiestWorkspaces(); len(got) != 2 || got[0].GetWorkspace() != "first" || got[0].GetEvents() != 1024 {
			t.Errorf("the follower names these as the busiest: %v", got)
		}
	})
}
