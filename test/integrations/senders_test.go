package integrations_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	cloudevents "github.com/cloudevents/sdk-go/v2"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlplog/otlploggrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlplog/otlploghttp"
	"go.opentelemetry.io/otel/log"
	sdklog "go.opentelemetry.io/otel/sdk/log"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
)

// recipeOf returns the first block in a language of a page in docs.
func recipeOf(t *testing.T, guide, language string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/" + guide)
	must(t, err)
	_, block, found := strings.Cut(string(page), "```"+language+"\n")
	if !found {
		t.Fatalf("%s has no %s block", guide, language)
	}
	block, _, _ = strings.Cut(block, "```")
	return block
}

// TestGoRecipesAreRun checks that this file has the page's Go code, apart from its indentation.
func TestGoRecipesAreRun(t *testing.T) {
	source, err := os.ReadFile("senders_test.go")
	must(t, err)
	flat := func(text string) string { return strings.ReplaceAll(text, "\t", "") }
	for _, guide := range []string{"connect/opentelemetry.md", "apps/cloudevents.md"} {
		if !strings.Contains(flat(string(source)), flat(recipeOf(t, guide, "go"))) {
			t.Errorf("the Go code under %s differs from the code that is tested", guide)
		}
	}
}

func emitOrder(ctx context.Context, exporter sdklog.Exporter) error {
	provider := sdklog.NewLoggerProvider(sdklog.WithProcessor(sdklog.NewBatchProcessor(exporter)))
	var record log.Record
	record.SetEventName("order.paid")
	record.AddAttributes(attribute.Int("amount", 250), attribute.String("exonode.subject", "order/7"))
	provider.Logger("checkout").Emit(ctx, record)
	return provider.Shutdown(ctx)
}

func sendCloudEvent(ctx context.Context, address, token string, event cloudevents.Event) error {
	sender, err := cloudevents.NewClientHTTP(cloudevents.WithTarget(address+"/v1/events"), cloudevents.WithHeader("Authorization", "Bearer "+token))
	if err != nil {
		return err
	}
	if result := sender.Send(ctx, event); !cloudevents.IsACK(result) {
		return result
	}
	return nil
}

// repeating exports every batch twice, as an exporter does when an answer is lost. It adds two
// records without an event name, whose kind the cluster doesn't know.
type repeating struct {
	sdklog.Exporter
	t *testing.T
}

func (r repeating) Export(ctx context.Context, records []sdklog.Record) error {
	records = append([]sdklog.Record{{}, {}}, records...)
	for range 2 {
		if err := r.Exporter.Export(ctx, records); err == nil || !strings.Contains(err.Error(), "2 logs rejected") {
			r.t.Errorf("want a partial success, got %v", err)
		}
	}
	return nil
}

// TestSenders runs the sections on patterns, OpenTelemetry and CloudEvents against one production cluster.
func TestSenders(t *testing.T) {
	r := &recipes{t: t, dir: t.TempDir()}
	r.write("policy.yaml", recipeOf(t, "apps/kinds-by-pattern.md", "yaml")) // an amendment would take a day
	n := startReceiver(r)
	c, address, token := n.client, n.Addrs()[0], strings.TrimSpace(r.read("credentials/submitter.token"))
	// The senders trust the cluster's authority as they would a public one.
	system := http.DefaultTransport
	http.DefaultTransport = &http.Transport{TLSClientConfig: n.OwnConfig().TLS}
	defer func() { http.DefaultTransport = system }()
	t.Setenv("OTEL_EXPORTER_OTLP_CERTIFICATE", n.Access().CA)
	entries := func(t *testing.T, kind string) (list []string) {
		for e, err := range c.List(t.Context(), client.ListQuery{}) {
			must(t, err)
			if h := e.Header; h.Kind == kind {
				list = append(list, fmt.Sprintf("%s %s %s %s", h.Workspace, h.Source, h.Subject, e.Envelope.Payload))
			}
		}
		return list
	}

	if out := n.govern(recipeOf(t, "apps/kinds-by-pattern.md", "sh")); !strings.Contains(out, "gate     tool.execute") {
		t.Errorf("order.paid lacks the pattern's gate:\n%s", out)
	}

	t.Run("OpenTelemetry", func(t *testing.T) {
		script := strings.ReplaceAll(recipeOf(t, "connect/opentelemetry.md", "sh"), "http://127.0.0.1:7482", "https://"+address)
		for line := range strings.Lines(r.run("EXONODE_TOKEN=" + token + "\n" + script + "env | grep ^OTEL_")) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			t.Setenv(name, value)
		}
		overHTTP, err := otlploghttp.New(t.Context())
		must(t, err)
		overGRPC, err := otlploggrpc.New(t.Context())
		must(t, err)
		for i, exporter := range []sdklog.Exporter{overHTTP, overGRPC} {
			must(t, emitOrder(t.Context(), repeating{exporter, t}))
			if got := entries(t, "order.paid"); len(got) != i+1 || !strings.HasPrefix(got[i], `sales shop order/7 {"amount":250,`) {
				t.Fatalf("after %T, the entries are %q", exporter, got)
			}
		}
		await(t, "the record of rejected records", func() bool {
			return strings.Contains(strings.Join(entries(t, "auth.decision"), ""), `"otlp"`)
		})
	})

	t.Run("CloudEvents", func(t *testing.T) {
		event := func(id string) cloudevents.Event {
			e := cloudevents.NewEvent()
			e.SetID(id)
			e.SetSource("shop")
			e.SetType("order.sent")
			e.SetSubject(id)
			e.SetTime(time.Unix(1e9, 0)) // otherwise the SDK sets a new one when it sends the event again
			must(t, e.SetData(cloudevents.ApplicationJSON, map[string]int{"parcels": 2}))
			return e
		}
		ctx, url := t.Context(), "https://"+address
		must(t, sendCloudEvent(ctx, url, token, event("binary")))
		must(t, sendCloudEvent(cloudevents.WithEncodingStructured(ctx), url, token, event("structured")))
		req, err := cloudevents.NewHTTPRequestFromEvents(ctx, url+"/v1/events", []cloudevents.Event{event("structured"), event("batch")})
		must(t, err)
		req.Header.Set("Authorization", "Bearer "+token)
		res, err := http.DefaultClient.Do(req)
		must(t, err)
		must(t, res.Body.Close())
		const want = `[default shop binary {"parcels":2} default shop structured {"parcels":2} default shop batch {"parcels":2}]`
		if got := fmt.Sprint(entries(t, "order.sent")); res.StatusCode != http.StatusOK || got != want {
			t.Errorf("the batch got %s, and the entries are %s", res.Status, got)
		}
	})

	for amount, want := range map[string]api.Code{"1000": "", "1001": api.Escalated} {
		_, err := c.Append(t.Context(), chain.Event{Source: "test", ID: amount, Kind: "refund.card", Payload: []byte(`{"amount":` + amount + "}")})
		if (err == nil) != (want == "") || err != nil && api.CodeOf(err) != want {
			t.Errorf("a refund of %s: %v, want %q", amount, err, want)
		}
	}
	r.run("exonode verify")
}
