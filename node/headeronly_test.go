package node_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/test/sim"
)

// TestRedactionNeedsOnlyHeader redacts an event, a call and a request after the archive has lost all payloads.
func TestRedactionNeedsOnlyHeader(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		n := evictedNode(t)
		objects, _ := filepath.Glob(n.cfg.Storage.Tiers.Archive + "/*/segments/*.payloads")
		for _, name := range objects {
			if err := os.Remove(name); err != nil {
				t.Fatal(err)
			}
		}
		n.bucket.mu.Lock()
		n.bucket.released = nil
		n.bucket.mu.Unlock()
		want := func(status int, text, route, input string) string {
			t.Helper()
			a := n.call("root", route, input, stays)
			if a.status != status || !strings.Contains(a.body, text) {
				t.Fatalf("%s %s: got %d %s, want %d with %q", route, input, a.status, a.body, status, text)
			}
			return a.body
		}
		want(http.StatusServiceUnavailable, "from the archive", "LedgerService/Get", `{"sequence":EVENT}`)
		// While any hold is in force, voters read a redaction's target before they cosign.
		want(http.StatusOK, "", "RedactionService/AddHold", `{"hold":{"id":"h","from":"2100-01-01T00:00:00Z","reason":"test"}}`)
		kinds := map[string]string{"EVENT": event("s", 0).Kind, "PENDING": catalog.KindGovernanceCall, "ASKED": catalog.KindGovernanceEscalate}
		for target, kind := range kinds {
			var answer struct {
				Redactions []struct {
					Target uint64 `json:",string"`
				}
			}
			size := n.View().Head().Size
			body := want(http.StatusOK, "", "RedactionService/Redact", `{"sequences":[`+target+`],"reason":"test"}`)
			if err := json.Unmarshal([]byte(body), &answer); err != nil || len(answer.Redactions) != 1 || n.View().Head().Size == size {
				t.Fatalf("%s: got %s, want one new redaction: %v", target, body, err)
			}
			if h, err := n.StoredHeader(t.Context(), answer.Redactions[0].Target); err != nil || h.Kind != kind {
				t.Errorf("%s: redacted an entry of kind %s, want %s: %v", target, h.Kind, kind, err)
			}
		}
		want(http.StatusOK, "", "LedgerService/GetCheckpoint", fmt.Sprintf(`{"minSize":%d}`, n.View().Head().Size))

		policy, err := policyfile.Parse([]byte(strings.Replace(evictedPolicy, "protect: [", "protect: [{what: chain.redact, by: sre}, ", 1)))
		if err != nil {
			t.Fatal(err)
		}
		want(http.StatusOK, "", "PolicyService/Amend", fmt.Sprintf(`{"id":"b","fromRevision":2,"reason":"test","policy":%q}`, policy.Encode()))
		n.call("root", "RedactionService/Redact", `{"sequences":[300],"reason":"test"}`, stays)
		var request *gates.Request
		for _, request = range n.View().Gates().Requests() { // the newest is last
		}
		body := want(http.StatusOK, "the event of entry 300", "GovernanceService/DescribeRequest", fmt.Sprintf(`{"sequence":%d}`, request.Sequence))
		if !strings.Contains(body, `"unreadable"`) {
			t.Errorf("the description doesn't say that the payload can't be read: %s", body)
		}
	})
}
