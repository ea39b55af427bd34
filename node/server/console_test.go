package server_test

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/internal/timing/latency"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
)

// withMembers starts a server in a cluster whose members have all kinds of addresses.
func withMembers(t *testing.T) *rig {
	r := start(t, nil)
	r.node.SetStatus(nodeapi.Status{Members: []nodeapi.Member{
		{Suffrage: "voter", APIAddr: "127.0.0.1:7492"},
		{Suffrage: "voter", APIAddr: "n3.example:7482"},
		{Suffrage: "voter", APIAddr: "127.0.0.1:1; script-src *"},
		{Suffrage: "none", APIAddr: "127.0.0.1:7502"},
	}})
	return r
}

func TestConsoleFiles(t *testing.T) {
	r := withMembers(t)
	res, page := r.do(t, http.MethodGet, "/", map[string]string{"Accept": "text/html", "Sec-Fetch-Site": "cross-site"}, nil)
	if res.Request.URL.Path != "/ui/" || !strings.Contains(page, "<title>Exonode") {
		t.Fatalf("a browser gets %s: %s", res.Request.URL, page)
	}
	policy := res.Header.Get("Content-Security-Policy")
	for _, want := range []string{"default-src 'none'", "connect-src 'self' http://127.0.0.1:7492 http://localhost:7492;", "frame-ancestors 'none'", "trusted-types 'none'"} {
		if !strings.Contains(policy, want) {
			t.Errorf("the policy lacks %q: %s", want, policy)
		}
	}
	if res, _ := r.do(t, http.MethodGet, "/ui/", map[string]string{"If-None-Match": res.Header.Get("ETag")}, nil); res.StatusCode != http.StatusNotModified || res.Header.Get("Content-Security-Policy") != policy {
		t.Errorf("a cached page must get the current members: %s, %v", res.Status, res.Header)
	}
	for path, want := range map[string]string{"/ui/verifier/verify.wasm": "application/wasm", "/ui/app.js": "text/javascript; charset=utf-8"} {
		if res, _ := r.do(t, http.MethodGet, path, nil, nil); res.Header.Get("Content-Type") != want {
			t.Errorf("%s: %s, %v", path, res.Status, res.Header)
		}
	}
	for _, path := range []string{"/", "/ui/views", "/ui/views/", "/ui/verifier/", "/ui/%2e%2e/console.go"} {
		if res, _ := r.do(t, http.MethodGet, path, nil, nil); res.StatusCode != http.StatusNotFound {
			t.Errorf("%s: %s", path, res.Status)
		}
	}
}

// TestConsoleOrigins checks that only members' pages may call a node from another origin.
func TestConsoleOrigins(t *testing.T) {
	r := withMembers(t)
	for origin, allowed := range map[string]bool{
		"http://127.0.0.1:7492": true, "http://localhost:7492": true,
		"https://127.0.0.1:7492": false, "http://127.0.0.1:7502": false, "http://n3.example:7482": false, "http://other.example": false, "null": false,
	} {
		header := map[string]string{"Origin": origin, "Sec-Fetch-Site": "cross-site", "Content-Type": "application/json", "Access-Control-Request-Method": "POST"}
		for _, method := range []string{http.MethodOptions, http.MethodPost} {
			res, _ := r.do(t, method, "/exonode.v1.LedgerService/Head", header, strings.NewReader("{}"))
			if ok := res.StatusCode < 300; ok != allowed || (res.Header.Get("Access-Control-Allow-Origin") != "") != allowed {
				t.Errorf("%s from %s: %s, %v", method, origin, res.Status, res.Header)
			}
		}
	}
}

// TestHealth evaluates a partition, which neither side's answer shows alone.
func TestHealth(t *testing.T) {
	r := start(t, nil)
	const voter = `"suffrage": "SUFFRAGE_VOTER"`
	const alone = `{"address": "a", "status": {"nodeId": "a", "state": "Candidate", "newer": 1, "members": [
		{"nodeId": "a", ` + voter + `, "state": "Candidate"}, {"nodeId": "b", ` + voter + `}, {"nodeId": "c", ` + voter + `}]}}`
	const leader = `{"address": "b", "status": {"nodeId": "b", "leader": "b", "state": "Leader", "members": [
		{"nodeId": "a", ` + voter + `}, {"nodeId": "b", ` + voter + `, "state": "Leader"}, {"nodeId": "c", ` + voter + `, "state": "Follower"}]}}`
	for body, wants := range map[string][]string{
		"[" + alone + "]":                {`"state":"down"`, `"name":"b","votes":true,"state":"does not answer"`},
		"[" + alone + "," + leader + "]": {`"state":"degraded"`, "a runs, but is cut off", `"name":"a","votes":true,"state":"no leader"`, `"state":"leads"`, `"reaches":["b","c"]`},
		"[]":                             {"no node answered"},
		"{}":                             {`"bad_field"`},
		`[{"address": "a"}]`:             {`"bad_field"`},
	} {
		_, text := r.do(t, http.MethodPost, "/v1/health", nil, strings.NewReader(body))
		for _, want := range wants {
			if !strings.Contains(text, want) {
				t.Errorf("%s\ngives %s, without %s", body, text, want)
			}
		}
	}
}

func TestActivity(t *testing.T) {
	clock := new(stoppedClock)

	r := start(t, func(c *server.Config) {
		clock.Node, c.Node = c.Node, clock
		c.Latency = func(context.Context) map[int64]time.Duration {
			return map[int64]time.Duration{latency.Slot(clock.now) - 1: 250 * time.Millisecond}
		}
	})
	for _, id := range []string{"1", "2", "3"} {
		header := map[string]string{"ce-specversion": "1.0", "ce-type": "a.b", "ce-source": "s", "ce-id": id}
		if res, text := r.do(t, http.MethodPost, "/v1/events", header, nil); res.StatusCode != http.StatusCreated {
			t.Fatal(text)
		}
	}
	head, _ := r.node.Head(t.Context())
	for later, want := range map[time.Duration]uint64{time.Minute: head.Size, time.Hour: 0} {
		clock.now = time.Unix(0, head.Time).Add(later)
		var got struct {
			Intervals []struct {
				Entries uint64
				P99     float64 `json:"commit_p99_seconds"`
			}
		}
		_, text := r.do(t, http.MethodGet, "/v1/activity", nil, nil)
		if err := json.Unmarshal([]byte(text), &got); err != nil || len(got.Intervals) != latency.Slots {
			t.Fatal(text, err)
		}
		var sum uint64
		for _, i := range got.Intervals {
			sum += i.Entries
		}
		if sum != want || got.Intervals[latency.Slots-1].P99 != 0.25 {
			t.Errorf("%v after %d entries: %s", later, head.Size, text)
		}
	}
}

// stoppedClock is a node with a given time.
type stoppedClock struct {
	server.Node
	now time.Time
}

func (c *stoppedClock) Now() time.Time { return c.now }
