package s3_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/s3"
)

// TestOutageOfTheArchive kills all nodes while their bucket hangs, and checks that they do everything that doesn't
// need an archived entry. Each step has less time than one read of the bucket takes to fail.
func TestOutageOfTheArchive(t *testing.T) {
	s := s3.Start(t)
	c := startCluster(t, lab.Config{Nodes: 3, Args: []string{"--archive", "s3://" + s.NewBucket(s3.Versioned), "--local-window", "1KB", "--segment-age", "1s"}})
	event := func(id int) chain.Event {
		return chain.Event{Source: "shop", ID: fmt.Sprint(id), Kind: "order.paid", ContentType: "application/json", Payload: []byte(`{}`)}
	}
	next := 0
	grow := func(ctx context.Context, n int) (last uint64, err error) {
		events := make([]chain.Event, n)
		for i := range events {
			events[i], next = event(next), next+1
		}
		for _, r := range c.client.AppendBatch(ctx, events) {
			last, err = max(last, r.Ack.Sequence), cmp.Or(err, r.Err)
		}
		return last, err
	}
	usages := func(check func(*api.DiskUsage) bool) error {
		status, err := c.client.ClusterStatus(t.Context())
		for _, m := range status.Members {
			if m.Storage == nil || m.Storage.Usage == nil || !check(m.Storage.Usage) {
				return fmt.Errorf("%s reports %+v", m.Name, m.Storage)
			}
		}
		return err
	}
	old, err := grow(t.Context(), 600)
	must(t, err)
	_, err = c.client.Redact(t.Context(), "before the outage", old)
	must(t, err)
	await(t, func() error {
		_, err := grow(t.Context(), 500)
		return cmp.Or(err, usages(func(u *api.DiskUsage) bool { return u.Archived.Entries > old+1000 }))
	})
	c.says(0, "entries only in the archive", "status", "--details")

	s.Inject(s3.Hang)
	promptly := func(what string, step func(context.Context) error) {
		t.Helper()
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), outageStep)
		defer cancel()
		if err := step(ctx); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		t.Logf("%s took %v", what, time.Since(began).Round(time.Millisecond))
	}
	for _, n := range c.Nodes() {
		must(t, c.Kill(n.Name))
	}
	promptly("a start", c.StartAll)
	retried := make(chan error, 1)
	go func() {
		ack, err := c.client.Append(t.Context(), event(0))
		if err == nil && !ack.Duplicate {
			err = fmt.Errorf("the retry was appended as entry %d", ack.Sequence)
		}
		retried <- err
	}()
	var last uint64
	promptly("a new leader", func(ctx context.Context) error { return c.client.Transfer(ctx, "") })
	promptly("new events", func(ctx context.Context) (err error) { last, err = grow(ctx, 600); return err })
	promptly("a receipt", func(ctx context.Context) error { _, err := c.client.Receipt(ctx, last, true); return err })
	promptly("a redaction", func(ctx context.Context) error { _, err := c.client.Redact(ctx, "during the outage", last); return err })
	for _, path := range []string{"/metrics", "/v1/health", "/v1/entries?limit=5&reverse=true"} {
		promptly(path, func(ctx context.Context) error { return answers(ctx, http.StatusOK, "GET", c.Addrs()[0]+path, "") })
	}
	s.Inject(s3.Down) // a bucket that hangs is only reported after two minutes
	await(t, func() error {
		return usages(func(u *api.DiskUsage) bool { return len(u.Archive.Problems) > 0 })
	})
	c.says(4, "the archive is unavailable", "status")
	for _, addr := range c.Addrs() {
		must(t, answers(t.Context(), http.StatusServiceUnavailable, "POST", addr+"/v1/events",
			`{"specversion":"1.0","source":"shop","id":"1","type":"order.paid","data":{}}`))
	}

	s.Inject(nil)
	must(t, <-retried)
	await(t, func() error {
		return usages(func(u *api.DiskUsage) bool { return len(u.Archive.Problems) == 0 })
	})
	c.says(0, "", "verify")

	// The bucket may be lost with the other nodes.
	s.Inject(s3.Down)
	for _, n := range c.Nodes() {
		must(t, c.Kill(n.Name))
	}
	c.says(0, "", "cluster", "recover", "--data-dir", c.DataDir("n1"), "--yes")
}

const outageStep = 9 * time.Second

// answers returns an error unless a request gets a status.
func answers(ctx context.Context, status int, method, target, event string) error {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+target, strings.NewReader(event))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/cloudevents+json")
	r, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	body, _ := io.ReadAll(r.Body)
	if r.StatusCode != status {
		return fmt.Errorf("%s %s: status %d, want %d: %s", method, target, r.StatusCode, status, body)
	}
	return nil
}
