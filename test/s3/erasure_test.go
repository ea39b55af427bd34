package s3_test

import (
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/s3"
)

var erased = flag.Int("erased", 100_000, "number of entries that TestLargeErasure erases")

// TestLargeErasure erases one subject's entries, most of them evicted, with one command and one approval. The leader is
// killed twice meanwhile.
func TestLargeErasure(t *testing.T) {
	s := s3.Start(t)
	a := startArchived(t, s, s.NewBucket(s3.Locked), 3, func(cfg *lab.Config) {
		cfg.Principals = true
		cfg.Policy = []byte("environment: development\noverrides: [{kind: chain.redact, at_least: escalate}]\n")
	})
	var last uint64
	for left := *erased; left > 0; left -= 200 {
		last = a.add(min(left, 200), secret)
		a.add(100, "other")
	}
	a.awaitStub(last, false)
	a.add(kept, "new")
	a.awaitStub(last, true)
	a.add(100, secret) // these are still local
	count := *erased + 100
	if len(a.copies(secret)) == 0 {
		t.Fatal("the search finds no secret")
	}
	// The voters check each redaction against a hold.
	a.says(0, "added", "hold", "add", "--workspace", "trials", "--reason", "another case")

	began := time.Now()
	a.says(6, "requires approval", "redact", "--subject", "private", "--reason", "request 7", "--yes")
	requests, err := a.client.Requests(t.Context())
	must(t, err)
	if len(requests) != 1 || requests[0].Subject != fmt.Sprint(count, " entries") {
		t.Fatalf("the requests are %+v", requests)
	}
	request, approver := requests[0].Sequence, filepath.Join(a.Credentials(), "approver")
	t.Logf("the request is open after %v", time.Since(began))
	a.says(0, "", "request", "approve", fmt.Sprint(request), "--yes", "--token-file", approver+".token", "--key-file", approver+".key")

	began = time.Now()
	for _, share := range []int{count / 4, count / 2} {
		leader := a.withRole("Leader")
		await(t, func() error {
			if head, err := a.on(leader).Head(t.Context()); err != nil || head.Size < request+uint64(share) {
				return fmt.Errorf("the erasure has not reached %d entries: %+v, %w", share, head, err)
			}
			return nil
		})
		must(t, a.Kill(leader))
		for range a.client.List(t.Context(), client.ListQuery{Filter: chain.Filter{Kind: "chain.erase.end"}, From: request}) {
			t.Fatal("the erasure has ended before the leader was killed, or the cluster doesn't answer")
		}
		a.start(leader)
	}
	a.says(0, "erased the payloads of", "redact", "--erasure", fmt.Sprint(request), "--wait", "20m")
	t.Logf("the erasure is complete after %v", time.Since(began))

	a.checkGone(secret)
	for seq, payload := range a.payloads {
		if strings.Contains(payload, secret) {
			a.forget(seq)
		}
	}
	for _, name := range a.running() {
		a.checkEntries(name)
	}
	redactions := 0
	for _, err := range a.client.List(t.Context(), client.ListQuery{Filter: chain.Filter{Kind: chain.RedactKind}, PageSize: 1000}) {
		must(t, err)
		redactions++
	}
	if redactions != count {
		t.Errorf("%d redactions for %d entries", redactions, count)
	}
	began = time.Now()
	a.checkUndamaged()
	t.Logf("the three nodes verify in %v", time.Since(began))
}
