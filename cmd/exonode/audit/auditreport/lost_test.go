package auditreport_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/clienttest"
	"github.com/exonode/exonode/cmd/exonode/audit/auditreport"
)

// TestLostEvent: an application sends events from a durable queue. The log refuses the second, and the
// fourth gets lost on its way. The report names both.
func TestLostEvent(t *testing.T) {
	c := clienttest.Start(t).Client()
	queue, err := c.Durable(t.TempDir(), client.DurableOptions{})
	if err != nil {
		t.Fatal(err)
	}
	event := func(id, payload string) chain.Event {
		return chain.Event{Workspace: "default", Source: "shop", ID: id, Kind: "artifact.store", Payload: []byte(payload)}
	}
	good := `{"hash":"a","size":1,"content_type":"x"}`
	if _, err := queue.Enqueue(event("one", good), event("two", `{"hash":7}`), event("three", good)); err != nil {
		t.Fatal(err)
	}
	if err := queue.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := queue.Close(); err != nil {
		t.Fatal(err)
	}
	var items []chain.Item
	for e, err := range c.List(t.Context(), client.ListQuery{Filter: chain.Filter{Kind: "artifact.store"}}) {
		if err != nil {
			t.Fatal(err)
		}
		items = chain.OutboxItems(e.Header.Extensions)
	}
	if len(items) != 1 || items[0].Number != 3 {
		t.Fatalf("the third event has numbers %v", items)
	}
	if got := exceptions(t, live(t, c), "arrival"); strings.Count(got, "\n") != 0 || !strings.Contains(got, "the log refused event two (artifact.store) of shop: ") {
		t.Errorf("got %q, want the refused event alone", got)
	}

	items[0].Number = 5
	fifth := event("five", good)
	fifth.Extensions = []chain.Extension{{Name: chain.OutboxItem, Value: items[0].String()}}
	if _, err := c.Append(t.Context(), fifth); err != nil {
		t.Fatal(err)
	}
	if got := exceptions(t, live(t, c), "arrival"); !strings.Contains(got, "event 4 of queue "+items[0].Queue+" (shop) never arrived") {
		t.Errorf("got %q, want event 4", got)
	}
}

// live is the input for a report about a cluster's chain.
func live(t *testing.T, c *client.Client) auditreport.Input {
	t.Helper()
	head, err := c.Head(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	w, err := export.NewWriter(&file, export.Binary, export.Info{ChainID: head.Chain, To: head.Size})
	if err != nil {
		t.Fatal(err)
	}
	for e, err := range c.Watch(t.Context(), client.WatchQuery{}) {
		if err != nil {
			t.Fatal(err)
		}
		if err := w.Write(&e.Record); err != nil {
			t.Fatal(err)
		}
		if e.Sequence+1 == head.Size {
			break
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	in := of(file.Bytes())
	in.To = time.Now().Add(time.Hour) // the machine's clock may be anywhere
	in.From = in.To.Add(-24 * time.Hour)
	return in
}
