package e2e

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
)

// highestPayloadLimit is the highest value of --max-payload.
const highestPayloadLimit = 4 << 20

// largestEvent returns an event with the largest payload, which can't be compressed, and long fields.
func largestEvent(kind string, k int) chain.Event {
	e := chain.Event{
		Source: strings.Repeat("s", chain.MaxSource), ID: fmt.Sprintf("%0*d", chain.MaxID, k), Kind: kind,
		Subject: strings.Repeat("s", chain.MaxSubject), ContentType: "application/octet-stream", Payload: make([]byte, highestPayloadLimit),
	}
	rand.Read(e.Payload)
	for _, name := range []string{"a", "b", "c", "d"} {
		e.Extensions = append(e.Extensions, chain.Extension{Name: name, Value: strings.Repeat("x", chain.MaxExtensionValue-len(name))})
	}
	return e
}

// TestLargestEvents takes the largest events along each path that has a limit, with the smallest queue.
func TestLargestEvents(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{
		Args:    []string{"--max-payload", fmt.Sprint(highestPayloadLimit), "--queue-bytes", "1", "--local-window", "1s"},
		Policy:  []byte("environment: development\nkinds: {test.held: {risk: medium}}\noverrides: [{kind: test.held, at_least: escalate}]"),
		Archive: true,
	})
	in := func(name string) string { return filepath.Join(c.Dir(), name) }
	c.contains(c.says(2, "serve", "--data-dir", in("unused"), "--cluster", c.ClusterFile(), "--max-payload", fmt.Sprint(highestPayloadLimit+1)), "--max-payload")

	// A follower forwards one event that needs approval, and one that doesn't.
	follower := c.follower()
	writer := c.newClient(c.index(follower))
	_, err := writer.Append(c.ctx, largestEvent("test.held", 0))
	c.cli(0, follower, "request", "approve", c.request(fmt.Sprint(err)), "--yes")
	event := largestEvent("test.large", 1)
	ack, err := writer.Append(c.ctx, event)
	must(t, err)
	sequence := fmt.Sprint(ack.Sequence)
	c.final(follower, ack.Sequence+1)
	c.cli(0, follower, "get", sequence, "-o", "json")
	c.cli(0, follower, "list", "-o", "json")
	c.cli(0, follower, "receipt", sequence, "--out", in("receipt"))
	c.cli(0, follower, "export", "--out", in("export"))
	c.says(0, "verify", "--file", in("export"))
	c.cli(0, follower, "backup", "--out", in("backup"))
	c.says(0, "restore", in("backup"), "--data-dir", in("restored"), "--cluster", in("restored.json"))

	// A node without its entries fetches them from its peers.
	c.stop(follower)
	for _, name := range c.entryFiles(follower, "*") {
		must(t, os.Remove(filepath.Join(c.DataDir(follower), "ledger", "entries", name)))
	}
	c.start(follower)

	// The archive takes them, and a backup refills it.
	c.evictSoFar("large")
	objects, err := filepath.Glob(filepath.Join(c.Archive(), "*", "segments", "*.payloads"))
	must(t, err)
	for _, object := range objects {
		if len(contents(t, object)) > highestPayloadLimit {
			must(t, os.Remove(object))
		}
	}
	c.cli(0, follower, "backup", "verify", in("backup"))
	c.cli(1, follower, "cluster", "scrub")
	c.cli(0, follower, "cluster", "refill-archive", "--from", in("backup"))
	if e, err := c.on(follower).Get(c.ctx, ack.Sequence); err != nil || !bytes.Equal(e.Envelope.Payload, event.Payload) {
		t.Errorf("entry %d lacks its payload: %v", ack.Sequence, err)
	}
	c.checkIdentical()
}

// TestFollowerMissesLargestEvents lets a follower catch up on more bytes than a frame of the transport holds. The limit
// on payloads is lower by then, so Raft puts them all into one request.
func TestFollowerMissesLargestEvents(t *testing.T) {
	t.Parallel()
	limit := highestPayloadLimit
	c := startCluster(t, lab.Config{
		Args:     []string{"--checkpoint-interval", "10m"}, // so that no small command comes in between
		NodeArgs: func(lab.Node) []string { return []string{"--max-payload", fmt.Sprint(limit)} },
	})
	c.stop("n3")
	for k := range 34 { // enough for 16 in a row, wherever a request begins
		_, err := c.client.Append(c.ctx, largestEvent("test.large", k))
		must(t, err)
	}
	limit = chain.DefaultMaxPayload
	c.stop("n1")
	c.stop("n2")
	c.start("n1", "n2", "n3")
	head, err := c.client.Head(c.ctx)
	must(t, err)
	_, err = c.on("n3").Get(c.ctx, head.Size-1)
	must(t, err)
}
