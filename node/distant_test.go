package node_test

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/test/sim"
)

const (
	// roundTrip is how long each read of a distant bucket takes.
	roundTrip = 100 * time.Millisecond
	// spacing puts entries three blocks apart, so that each needs requests of its own.
	spacing = 768
)

// TestQuestionsWaitForFewRoundTrips asks about scattered entries in a distant archive, each time with an empty cache. All times are
// those of a bubble.
func TestQuestionsWaitForFewRoundTrips(t *testing.T) {
	t.Parallel()
	count := 250
	if testing.Short() {
		count = 10
	}
	limit := min(30, count-2)
	page := fmt.Sprint("subject=plain&limit=", limit)
	sim.Test(t, func(t *sim.T) {
		n := scatteredNode(t, count)
		named, _ := json.Marshal(n.plain) // numbers always marshal
		preview := func(request string) func() int {
			return func() int { return n.erasure("POST /v1/erasure-preview", request).ToErase }
		}
		for _, test := range []struct {
			name string
			ask  func() int
			// want is the number of entries in the answer. The limits on requests and trips are per 1 and per 50 of them.
			want, requests, trips int
		}{
			{"a page", func() int { return len(n.page(page).Entries) }, limit, 2, 3},
			{"a page in reverse", func() int { return len(n.page(page + "&reverse").Entries) }, limit, 2, 3},
			{"a payload search", func() int { return n.listed("subject=plain&text=needle") }, count, 2, 3},
			{"an extract", func() int { return n.extracted("subject=plain&steps=false") }, count, 2, 3}, // steps add entry 0
			{"a preview by subject", preview(`{"selection":{"subject":"plain"}}`), count, 1, 3},
			// A second search, of headers, counts what the text leaves of the subject.
			{"a preview by text", preview(`{"selection":{"subject":"plain","text":"needle"}}`), count, 3, 3},
			{"a preview by sequences", preview(fmt.Sprintf(`{"sequences":%s}`, named)), count, 1, 3},
			{"a preview of events with causes", preview(`{"selection":{"subject":"caused"}}`), count, 2, 4},
			{"a preview of requests", preview(`{"selection":{"subject":"asks"}}`), n.requests, 2, 4},
		} {
			if testing.Short() && !slices.Contains([]string{"a page", "a payload search"}, test.name) {
				continue
			}
			n.restart()
			began := time.Now()
			got := test.ask()
			trips := int(time.Since(began) / roundTrip)
			synctest.Wait() // for planned downloads
			requests := int(n.distant.reads.Load())
			t.Logf("%s: %d entries, %d requests, %d trips", test.name, got, requests, trips)
			if got != test.want || requests > test.requests*test.want || trips > test.trips*(1+test.want/50) {
				t.Errorf("%s is wrong or slow; want %d entries", test.name, test.want)
			}
		}

		// The archiver reads whole objects afterwards, so requests say nothing here.
		n.restart()
		began := time.Now()
		e := n.erasure("POST /v1/erasures", `{"selection":{"subject":"plain"},"reason":"test"}`)
		trips := int(time.Since(began) / roundTrip)
		t.Logf("an erasure: %d trips", trips)
		if e.State != api.ErasureDone || e.Erased != count || trips > 4*(1+count/50) {
			t.Errorf("after %d trips, the erasure is %+v", trips, e)
		}
	})
}

// TestExtractIsNeverSilent checks that an extract sends something while it waits for the archive.
func TestExtractIsNeverSilent(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		n := evictedNode(t)
		began := time.Now()
		conn := n.send("root", "GET /v1/extract", "/v1/extract?workspace=default", stays)
		defer conn.Close()
		buffer := make([]byte, 4096)
		for err := error(nil); err == nil; {
			asked := time.Now()
			_, err = conn.Read(buffer)
			if silence := time.Since(asked); silence >= 10*time.Second {
				t.Errorf("the response was silent for %v", silence)
			}
		}
		if !n.bucket.release() || time.Since(began) < 10*time.Second {
			t.Error("the extract didn't wait for the archive")
		}
	})
}

// distantNode is a node whose archive is far away.
type distantNode struct {
	*hangingNode
	distant *distantBucket
	// plain has the events with that subject, and requests is the number of requests with the subject "asks".
	plain    []uint64
	requests int
}

// scatteredNode returns a node that has evicted count events with the subject "plain", as many with the subject "caused",
// and some requests for approval.
func scatteredNode(t *sim.T, count int) *distantNode {
	n := &distantNode{hangingNode: evictedNode(t), distant: new(distantBucket), requests: min(count, 40)}
	n.cfg.Platform.Ledger = func(o *ledger.Options) {
		o.OpenBucket = func(location string) (_ bucket.Bucket, err error) {
			n.distant.Bucket, err = bucket.Open(location)
			return n.distant, err
		}
	}
	n.restart()
	root, err := n.Identify("exo_roottoken_" + evictedSecret)
	if err != nil {
		t.Fatal(err)
	}
	random := rand.NewChaCha8([32]byte{})
	noise := func() string {
		var b [96]byte
		_, _ = random.Read(b[:]) // it never fails
		return hex.EncodeToString(b[:])
	}
	submit := func(change func([]chain.Event)) (first uint64) {
		events := make([]chain.Event, spacing)
		for i := range events {
			// Small blocks would be so close that one request gets many.
			events[i] = event("scattered", 0)
			events[i].ID = noise()
			events[i].Payload = fmt.Appendf(nil, `{"id":%q}`, noise())
		}
		change(events)
		pending, err := n.Submit(t.Context(), root, events)
		if err != nil {
			t.Fatal(err)
		}
		acks, err := pending.Wait(t.Context())
		if err != nil || acks[0].Err != nil {
			t.Fatal(err, acks[0])
		}
		return acks[0].Sequence
	}
	for i := range count {
		first := submit(func(events []chain.Event) {
			events[0].Subject = "plain"
			events[0].Kind = "test.note"
			events[0].Payload = []byte(`{"text":"needle"}`)
			events[1].Subject = "caused"
			events[1].Causes = []uint64{n.View().Head().Size - spacing/2}
			if i < n.requests {
				events[2].Subject = "asks"
				events[2].Kind = "test.ask"
				events[2].Payload = []byte("{}")
			}
		})
		n.plain = append(n.plain, first)
	}
	<-time.After(2 * n.cfg.Storage.Tiers.SegmentAge)
	for range 1 + 4096/spacing { // a node keeps that many of the newest entries
		submit(func([]chain.Event) {})
	}
	<-time.After(5 * time.Minute) // for the eviction
	return n
}

// restart empties the node's cache, and resets the count of reads.
func (n *distantNode) restart() {
	n.stop()
	n.testNode = n.again()
	n.ready(n.t, n.t.Context())
	// The entries of the start fill a segment. The node reads that back when it archives it, which must not count.
	<-time.After(n.cfg.Storage.Tiers.SegmentAge + 20*time.Second)
	synctest.Wait()
	n.distant.reads.Store(0)
}

// body returns the answer to a request that must succeed.
func (n *distantNode) body(route, input string) string {
	a := n.call("root", route, input, stays)
	if a.status >= http.StatusMultipleChoices {
		n.t.Fatalf("%s %s: %v", route, input, a)
	}
	return a.body
}

func (n *distantNode) decode(route, input string, into any) {
	if err := json.Unmarshal([]byte(n.body(route, input)), into); err != nil {
		n.t.Fatal(err)
	}
}

func (n *distantNode) erasure(route, request string) (e api.Erasure) {
	n.decode(route, request, &e)
	return e
}

type listedPage struct {
	Entries []json.RawMessage
	Next    string `json:"next_page_token"`
}

func (n *distantNode) page(query string) (p listedPage) {
	n.decode("GET /v1/entries", "/v1/entries?"+query, &p)
	return p
}

// listed returns the number of entries on all pages.
func (n *distantNode) listed(query string) int {
	p := n.page(query)
	count := len(p.Entries)
	for p.Next != "" {
		p = n.page(query + "&page_token=" + url.QueryEscape(p.Next))
		count += len(p.Entries)
	}
	return count
}

// extracted returns the number of entries in an extract, which must be valid.
func (n *distantNode) extracted(query string) int {
	report, err := extract.Verify(strings.NewReader(n.body("GET /v1/extract", "/v1/extract?"+query)), extract.Options{})
	if err != nil {
		n.t.Fatal(err)
	}
	return int(report.Entries)
}

// distantBucket delays and counts the reads of entries.
type distantBucket struct {
	bucket.Bucket
	reads atomic.Int64
}

func (b *distantBucket) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	if slices.Contains([]string{".headers", ".payloads"}, path.Ext(name)) {
		b.reads.Add(1)
		if !wait.For(ctx, roundTrip) {
			return nil, ctx.Err()
		}
	}
	return b.Bucket.Get(ctx, name, offset, length)
}
