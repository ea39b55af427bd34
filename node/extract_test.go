package node_test

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/test/sim"
)

// pausingWriter calls a function once the first line of a response is written.
type pausingWriter struct {
	*httptest.ResponseRecorder
	pause func()
}

func (w *pausingWriter) Flush() {
	if pause := w.pause; pause != nil {
		w.pause = nil
		pause()
	}
}

// TestExtractWhileChainChanges erases payloads, and revokes a role, after an extract has got its first checkpoint.
func TestExtractWhileChainChanges(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		n, handler := extractNode(t)
		serve := func(who, method, target, body string, pause func()) (text string) {
			r := httptest.NewRequestWithContext(t.Context(), method, "http://127.0.0.1"+target, strings.NewReader(body))
			r.Header = http.Header{"Authorization": {"Bearer exo_" + who + "token_" + evictedSecret}, "Content-Type": {"application/json"}}
			w := &pausingWriter{httptest.NewRecorder(), pause}
			defer func() {
				text = w.Body.String()
				if recover() != nil {
					text += "aborted"
				}
			}()
			handler.ServeHTTP(w, r)
			if w.Code != http.StatusOK {
				t.Errorf("%s: %s", target, w.Body)
			}
			return ""
		}
		submit := func(id int) uint64 {
			root, _ := n.Identify("exo_roottoken_" + evictedSecret)
			pending, err := n.Submit(t.Context(), root, []chain.Event{event("s", id)})
			if err != nil {
				t.Fatal(err)
			}
			acks, err := pending.Wait(t.Context())
			if err != nil || acks[0].Err != nil {
				t.Fatal(err, acks)
			}
			return acks[0].Sequence
		}
		check := func(who string, pause func(), want string) {
			t.Helper()
			text := serve(who, "GET", "/v1/extract?workspace=default&complete=false", "", pause)
			r, err := extract.Verify(strings.NewReader(text), extract.Options{})
			if err != nil {
				t.Fatalf("%v\n%s", err, text)
			}
			a := r.Absent
			got := fmt.Sprintf("%d %d {%d %d %d %d %v %v}", r.Entries, r.Explanations, a.Redacted, a.Expired, a.Lost, a.Withheld, a.Unexplained, a.ErasureReasons)
			if got != want {
				t.Errorf("%s got %s, want %s", who, got, want)
			}
		}
		first, second := submit(1), submit(2)
		submit(3)
		check("ann", func() {
			for _, seq := range []uint64{second, first} {
				serve("root", "POST", "/exonode.v1.RedactionService/Redact", fmt.Sprintf(`{"sequences":[%d],"reason":"test"}`, seq), nil)
			}
		}, "3 2 {2 0 0 0 [] [test]}")
		submit(4)
		check("root", func() { <-time.After(5 * time.Minute) }, "4 3 {2 2 0 0 [] [test]}")
		check("ann", nil, "4 3 {2 2 0 0 [] [test]}")

		text := serve("ann", "GET", "/v1/extract?workspace=default", "", func() {
			serve("root", "POST", "/exonode.v1.AccessService/Revoke", `{"principal":"ann","role":"reader","scope":"workspace=default"}`, nil)
			<-time.After(time.Minute)
		})
		if !strings.Contains(text, "\n"+`{"error":{"code":"unauthorized"`) || !strings.HasSuffix(text, "aborted") || strings.Contains(text, `"header"`) {
			t.Errorf("after the loss of the role:\n%s", text)
		}
	})
}

// extractNode returns a node in a bubble, and its API. Payloads expire after a minute, and ann reads the workspace default.
func extractNode(t *sim.T) (*testNode, http.Handler) {
	return retainingNode(t, "{what: '*', for: 1m}")
}

// retainingNode is like extractNode, with other retention rules.
func retainingNode(t *sim.T, rules string) (*testNode, http.Handler) {
	policy, err := policyfile.Parse([]byte("environment: development\nretain: [" + rules + "]"))
	if err != nil {
		t.Fatal(err)
	}
	open := newCluster(t, gates.Development)
	g := open.Genesis
	g.Policy = policy.Encode()
	for _, role := range []string{"auditor", "operator", "submitter", "legislator"} {
		g.Grants = append(g.Grants, json.RawMessage(`{"principal":"root","role":"`+role+`"}`))
	}
	g.Grants = append(g.Grants, json.RawMessage(`{"principal":"ann","role":"reader","scope":"workspace=default"}`))
	for _, who := range []string{"root", "ann"} {
		hash := gates.TokenHash(who+"token", evictedSecret)
		g.Tokens = append(g.Tokens, fmt.Appendf(nil, `{"id":"%stoken","principal":"%[1]s","hash":"%s"}`, who, hex.EncodeToString(hash[:])))
	}
	cfg := config(t, clusterOf(t, open.Secret, g), t.TempDir(), "n1")
	cfg.Checkpoints.Interval = time.Second
	n := start(t, cfg)
	n.ready(t, t.Context())
	<-time.After(5 * time.Second) // for the newest rules
	return n, n.APIHandler()
}
