package stories

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"reflect"
	"strings"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/sim"
)

// This file has the steps that stories share. They use a node's API, as an application or an operator does.

// clientOf returns a client of one node, which is closed when the story ends.
func clientOf(t *sim.T, n *sim.Node) *client.Client {
	t.Helper()
	transport := &http.Transport{DialContext: t.Dial, Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	c, err := client.New(client.Config{Addresses: []string{n.Config.API.Listen}, Transport: transport, RetryFor: time.Minute})
	t.Must(err)
	t.Cleanup(func() { t.Must(c.Close()) })
	return c
}

// submit has a node acknowledge some events, one by one. It returns the last one's sequence.
func submit(t *sim.T, n *sim.Node, count int) (last uint64) {
	t.Helper()
	c := clientOf(t, n)
	defer c.Close()
	for range count {
		event := chain.Event{Source: "story", ID: rand.Text(), Kind: "app.step", ContentType: "application/json", Payload: []byte(`{"n":1}`)}
		ack, err := c.Append(t.Context(), event)
		t.Must(err)
		last = ack.Sequence
	}
	return last
}

// final waits until a node has a final checkpoint that covers an entry.
func final(t *sim.T, n *sim.Node, sequence uint64) (note *checkpoint.Note) {
	t.Helper()
	c := clientOf(t, n)
	t.Await(func() (err error) {
		note, err = c.Checkpoint(t.Context(), sequence+1)
		return err
	})
	return note
}

// entries returns a node's entries of one kind, or all of them for "".
func entries(t *sim.T, n *sim.Node, kind string) (all []chain.Record) {
	t.Helper()
	for e, err := range clientOf(t, n).At(client.Linearizable).List(t.Context(), client.ListQuery{Filter: chain.Filter{Kind: kind}}) {
		t.Must(err)
		all = append(all, chain.Record{Sequence: e.Sequence, Header: bytes.Clone(e.Record.Header), Envelope: bytes.Clone(e.Record.Envelope)})
	}
	return all
}

// sameChain checks that b has all the entries of a, byte for byte.
func sameChain(t *sim.T, a, b *sim.Node) {
	t.Helper()
	want := entries(t, a, "")
	got := entries(t, b, "")
	if len(got) < len(want) || !reflect.DeepEqual(got[:len(want)], want) {
		t.Errorf("the %d entries of %s don't begin with the %d of %s", len(got), b.Config.Name, len(want), a.Config.Name)
	}
}

// lead makes a node the leader.
func lead(t *sim.T, n *sim.Node) {
	t.Helper()
	leadThrough(t, clientOf(t, n), n)
}

// leadThrough is lead with a client of that node.
func leadThrough(t *sim.T, c *client.Client, n *sim.Node) {
	t.Helper()
	t.Await(func() error {
		status, err := c.Status(t.Context())
		if err != nil || status.State == "Leader" {
			return err
		}
		err = c.Transfer(t.Context(), status.NodeID)
		return fmt.Errorf("%s doesn't lead; the transfer has returned %v", n.Config.Name, err)
	})
}

// awaitKeys waits until each node has the log's key, and the entries with the keys and names of all.
func awaitKeys(t *sim.T, nodes []*sim.Node) {
	t.Helper()
	for _, n := range nodes {
		c := clientOf(t, n)
		t.Await(func() error {
			policy, err := c.TrustPolicy(t.Context())
			if err != nil {
				return err
			}
			keys, _ := filepath.Glob(filepath.Join(n.Config.DataDir, "keys", "log-*.key")) // the pattern is valid
			if len(keys) == 0 || len(policy.Groups) != len(nodes)+1 {
				return fmt.Errorf("%s has the log keys %q, and the policy\n%v", n.Config.Name, keys, policy)
			}
			return nil
		})
	}
}

// statusSays waits until a node's answer gives a state and some texts, as `exonode status` judges it. It returns the report.
func statusSays(t *sim.T, n *sim.Node, state health.State, texts ...string) (said string) {
	t.Helper()
	c := clientOf(t, n)
	t.Await(func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		_, answer, err := c.ClusterAnswer(ctx)
		if err != nil {
			return err
		}
		report := health.Judge([]health.Answer{{Address: n.Config.API.Listen, Status: answer}})
		said = report.Summary
		for _, p := range report.Problems {
			said += "\n" + p.Text + ". " + p.Remedy
		}
		if report.State != state {
			return fmt.Errorf("the cluster is %s, and not %s: %s", report.State, state, said)
		}
		return lacking(said, texts)
	})
	return said
}

// logged waits until a node has logged some texts.
func logged(t *sim.T, n *sim.Node, texts ...string) {
	t.Helper()
	t.Await(func() error { return lacking(n.Log(), texts) })
}

func lacking(whole string, texts []string) error {
	for _, text := range texts {
		if !strings.Contains(whole, text) {
			return fmt.Errorf("%q is missing from:\n%.2000s", text, whole)
		}
	}
	return nil
}

// request calls a route, such as "GET /readyz".
func request(t *sim.T, n *sim.Node, route string) (status int, body string, err error) {
	method, path, _ := strings.Cut(route, " ")
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+n.Config.API.Listen+path, nil)
	t.Must(err)
	transport := &http.Transport{DialContext: t.Dial, DisableKeepAlives: true}
	res, err := transport.RoundTrip(req)
	if err != nil {
		return 0, "", err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	return res.StatusCode, string(text), err
}

// These metrics say why a node serves only its status.
const (
	barred = "exonode_barred"
	forked = "exonode_forked"
)

// shows returns an error unless a metric of a node is 1.
func shows(t *sim.T, n *sim.Node, metric string) error {
	_, body, err := request(t, n, "GET /metrics")
	if err == nil && !strings.Contains(body, "\n"+metric+" 1\n") {
		return fmt.Errorf("%s doesn't show %s", n.Config.Name, metric)
	}
	return err
}

// fenced waits until a node is barred or forked, and checks that it refuses reads and writes.
func fenced(t *sim.T, n *sim.Node, metric string) {
	t.Helper()
	t.Await(func() error { return shows(t, n, metric) })
	for _, route := range []string{"GET /readyz", "GET /v1/entries", "GET /v1/entries/1/receipt", "POST /v1/events"} {
		status, body, err := request(t, n, route)
		t.Must(err)
		if status != http.StatusServiceUnavailable || !strings.Contains(body, "has stopped serving") {
			t.Errorf("%s answers %s with %d: %s", n.Config.Name, route, status, body)
		}
	}
}
