package node_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/test/sim"
)

// clinic is an open node in a bubble, on which tests compare previews with what sweeps then delete.
type clinic struct {
	*hangingNode
	events int
}

func newClinic(t *sim.T) *clinic {
	n := &hangingNode{t: t, bucket: new(hangingBucket)}
	cfg := config(t, newCluster(t, gates.Development), t.TempDir(), "n1")
	n.pipeAPI(cfg)
	n.testNode = start(t, cfg)
	n.ready(t, t.Context())
	<-time.After(5 * time.Second) // for the newest rules
	return &clinic{hangingNode: n}
}

// do calls a route, and decodes its answer into out unless that is nil.
func (c *clinic) do(out any, route, input string, args ...any) {
	c.t.Helper()
	a := c.call("local", route, fmt.Sprintf(input, args...), stays)
	if a.status >= http.StatusMultipleChoices || json.Unmarshal([]byte(a.body), &out) != nil {
		c.t.Fatalf("%s: status %d: %s", route, a.status, a.body)
	}
}

// record submits n events that happened some time ago.
func (c *clinic) record(n int, kind, subject string, ago time.Duration) {
	c.t.Helper()
	caller, err := c.Identify("")
	if err != nil {
		c.t.Fatal(err)
	}
	events := make([]chain.Event, n)
	for i := range events {
		c.events++
		events[i] = event("desk", c.events)
		events[i].Kind = kind
		events[i].Subject = subject
		events[i].ClientTime = time.Now().Add(-ago).UnixNano()
	}
	pending, err := c.Submit(c.t.Context(), caller, events)
	if err != nil {
		c.t.Fatal(err)
	}
	if acks, err := pending.Wait(c.t.Context()); err != nil || acks[0].Err != nil {
		c.t.Fatal(err, acks)
	}
}

// closeFor stops the node for a time.
func (c *clinic) closeFor(d time.Duration) {
	c.stop()
	<-time.After(d)
	c.testNode = c.again()
	c.ready(c.t, c.t.Context())
	<-time.After(20 * time.Second)
}

// payloads counts the payloads that can be read.
func (c *clinic) payloads() (n uint64) {
	for r, err := range c.Scan(c.t.Context(), chain.Filter{Source: "desk"}, 0, c.View().Head().Size, false) {
		if err != nil {
			c.t.Fatal(err)
		}
		if r.Envelope != nil {
			n++
		}
	}
	return n
}

// preview checks the counts of a preview, apart from its time.
func (c *clinic) preview(want api.PayloadCounts, input string, args ...any) (d api.Deletion) {
	c.t.Helper()
	c.do(&d, "POST /v1/deletion-preview", input, args...)
	want.Next = d.Next
	if d.PayloadCounts != want {
		c.t.Fatalf("got the preview %+v, want %+v", d, want)
	}
	return d
}

// deletes checks how many payloads a call deletes.
func (c *clinic) deletes(want uint64, route, input string, args ...any) {
	c.t.Helper()
	before := c.payloads()
	c.do(nil, route, input, args...)
	<-time.After(20 * time.Second)
	if got := before - c.payloads(); got != want {
		c.t.Fatalf("%s deleted %d payloads, want %d", route, got, want)
	}
}

// takeOffer checks that a preview has one offer, and how many payloads that erases.
func (c *clinic) takeOffer(d api.Deletion, want uint64) {
	c.t.Helper()
	if len(d.Offers) != 1 {
		c.t.Fatalf("got the offers %+v, want one", d.Offers)
	}
	request, err := json.Marshal(d.Offers[0].Erasure)
	if err != nil {
		c.t.Fatal(err)
	}
	c.deletes(want, "POST /v1/erasures", "%s", request)
}

func TestPreviewsAgreeWithWhatIsDeleted(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		const day = 24 * time.Hour
		c := newClinic(t)
		c.record(20, "login.ok", "staff/1", 0)
		c.record(1, "login.ok", "staff/2", 0)
		c.record(2, "chart.view", "patient/1", 0)
		c.record(4, "chart.view", "patient/2", 0)
		c.record(8, "bill.send", "patient/1", 0)
		c.deletes(1, "POST /v1/erasures", `{"selection":{"subject":"staff/2"},"reason":"test"}`)
		c.do(nil, "RedactionService/PlaceHold", `{"id":"charts","selection":{"kind":"chart.*"},"reason":"test"}`)
		var now api.Erasure
		c.do(&now, "POST /v1/erasure-preview", `{"selection":{"subject":"patient/1"}}`)
		c.do(nil, "RedactionService/PlaceHold", `{"id":"patient","selection":{"subject":"patient/1","to":"%d"},"reason":"test"}`, now.Size)
		c.record(1, "login.ok", "patient/1", 0)
		c.deletes(1, "POST /v1/erasures", `{"selection":{"subject":"patient/1"},"reason":"test"}`)
		c.closeFor(100 * day)
		c.record(3, "login.ok", "imported", 300*day)
		c.record(5, "bill.send", "imported", 300*day)
		c.record(7, "login.ok", "staff/1", 0)

		var draft api.RetainDraft
		c.do(&draft, "POST /v1/policy/retain", `{"what":"*","for":"3 months"}`)
		c.do(&draft, "POST /v1/policy/retain", `{"what":"bill.*","for":"7y","policy":%q}`, draft.Canonical)
		d := c.preview(api.PayloadCounts{Payloads: 20, Later: 15, Held: 14, Old: 3}, `{"policy":%q}`, draft.Policy)
		c.deletes(20, "PolicyService/Amend", `{"id":"a","fromRevision":1,"reason":"test","policy":%q}`, draft.Canonical)
		c.takeOffer(d, 3) // and not the imported bills, which * selects too

		// A longer period deletes nothing, and a loss counts only the payloads that are left.
		c.do(&draft, "POST /v1/policy/retain", `{"what":"*","for":"1 year"}`)
		c.preview(api.PayloadCounts{}, `{"policy":%q}`, draft.Canonical)
		d = c.preview(api.PayloadCounts{Payloads: c.payloads()}, `{"loss":[{"first":1,"last":%d}]}`, d.Size-1)
		if !strings.Contains(d.Notes[0], "Legal holds cover 14 payloads") {
			t.Errorf("the loss has the notes %q", d.Notes)
		}

		c.preview(api.PayloadCounts{Payloads: 4, Held: 2}, `{"release":"charts"}`)
		c.deletes(4, "RedactionService/ReleaseHold", `{"id":"charts","reason":"test"}`)
		d = c.preview(api.PayloadCounts{Payloads: 2, Later: 8}, `{"release":"patient"}`)
		c.deletes(2, "RedactionService/ReleaseHold", `{"id":"patient","reason":"test"}`)
		c.takeOffer(d, 8)

		c.closeFor(100 * day)
		var r api.Retention
		c.do(&r, "GET /v1/retention", "")
		if !r.Paused || r.Periods[0].Payloads != 7 || r.Periods[1].For != "7 years" || r.Periods[1].Next.Year() != 2007 {
			t.Errorf("got the periods %+v", r)
		}
		c.preview(api.PayloadCounts{Payloads: 7, Later: 5}, `{"resume":true}`)
		c.deletes(7, "RedactionService/ResumeExpiry", `{"reason":"test"}`)
	})
}
