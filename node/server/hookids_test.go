package server_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// nodeWithSecret is a node of a cluster with another secret.
type nodeWithSecret struct {
	*servertest.Node
	secret string
}

func (n nodeWithSecret) HookSecret() []byte { return []byte(n.secret) }

// entriesAfter sends a body twice to the hook of a new cluster, and returns its entries. If signing is "", the hook has no signature.
func entriesAfter(t *testing.T, spec mapping.Spec, clusterSecret, signing, body string) []chain.Event {
	t.Helper()
	m, err := mapping.New(spec, nil)
	if err != nil {
		t.Fatal(err)
	}
	hook := server.Hook{Mapping: m, Workspace: "default", Source: "hook"}
	headers := map[string]string{"Idempotency-Key": "d1"}
	if signing != "" {
		if hook.Signature, err = server.NewSignature("X-Hmac", nodeapi.Secret(signing)); err != nil {
			t.Fatal(err)
		}
		mac := hmac.New(sha256.New, []byte(signing))
		mac.Write([]byte(body))
		headers["X-Hmac"] = hex.EncodeToString(mac.Sum(nil))
	}
	node := servertest.New()
	r := start(t, func(c *server.Config) {
		c.Node = nodeWithSecret{node, clusterSecret}
		c.Hooks = map[string]server.Hook{"h": hook}
	})
	for range 2 {
		if res, text := r.do(t, "POST", "/v1/hooks/h", headers, strings.NewReader(body)); res.StatusCode != 200 {
			t.Fatalf("status %d: %s", res.StatusCode, text)
		}
	}
	return intakeRig{t: t, node: node}.entries()
}

func idsAfter(t *testing.T, spec mapping.Spec, clusterSecret, signing, body string) (ids []string) {
	t.Helper()
	for _, e := range entriesAfter(t, spec, clusterSecret, signing, body) {
		ids = append(ids, e.ID)
	}
	return ids
}

// TestHookIDsConfirmNoGuess checks that nobody can compute an ID from its record without a secret, and that a
// redelivery is still a duplicate.
func TestHookIDsConfirmNoGuess(t *testing.T) {
	const record = `{"patient":"zoe","result":"positive"}`
	const signing = "the sender's signing secret"
	looksHashed := regexp.MustCompile(`[0-9a-f]{16}`)
	for name, test := range map[string]struct {
		spec    mapping.Spec
		body    string
		entries int
	}{
		"no id-from":           {mapping.Spec{Kind: "lab.result"}, record, 1},
		"two equal records":    {mapping.Spec{Kind: "lab.result"}, record + "\n" + record, 2},
		"its digest":           {mapping.Spec{Kind: "lab.result", IDFrom: "{.id|digest}"}, record, 1},
		"its place":            {mapping.Spec{Kind: "lab.result", IDFrom: "{.id|place}"}, record, 1},
		"a line of syslog":     {mapping.Spec{Builtin: "syslog"}, "<38>1 2026-01-31T12:00:00Z web sshd 7 - - Accepted password for zoe", 1},
		"an unreadable record": {mapping.Spec{Kind: "lab.result", IDFrom: ".id"}, record + "\n" + record, 2},
	} {
		ids := idsAfter(t, test.spec, "one secret", "", test.body)
		if len(ids) != test.entries || slices.ContainsFunc(ids, looksHashed.MatchString) {
			t.Errorf("%s: the IDs are %q, want %d keyed ones", name, ids, test.entries)
			continue
		}
		if again := idsAfter(t, test.spec, "one secret", "", test.body); !slices.Equal(again, ids) {
			t.Errorf("%s: another node gives %q instead of %q", name, again, ids)
		}
		if guess := idsAfter(t, test.spec, "another secret", "", test.body); guess[0] == ids[0] {
			t.Errorf("%s: the ID %s doesn't depend on the cluster's secret", name, ids[0])
		}
		signed := idsAfter(t, test.spec, "one secret", signing, test.body)
		if replayed := idsAfter(t, test.spec, "another secret", signing, test.body); !slices.Equal(replayed, signed) {
			t.Errorf("%s: after a rotation of the cluster's secret, a signed replay gets %q instead of %q", name, replayed, signed)
		}
		if guess := idsAfter(t, test.spec, "one secret", "another signing secret", test.body); guess[0] == signed[0] {
			t.Errorf("%s: the ID %s doesn't depend on the signing secret", name, signed[0])
		}
	}
	if ids := idsAfter(t, mapping.Spec{Kind: "lab.result", IDFrom: "{.patient|digest}"}, "one secret", "", record); !slices.Equal(ids, []string{"zoe"}) {
		t.Errorf("an ID from a field becomes %q", ids)
	}
}

// TestBuiltInHooksShowNoHash sends a sample of each built-in mapping to a hook.
func TestBuiltInHooksShowNoHash(t *testing.T) {
	for _, name := range mapping.Builtins() {
		samples, err := os.ReadFile("../../api/mapping/testdata/" + name + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		_, rest, _ := strings.Cut(string(samples), "=== ")
		_, rest, _ = strings.Cut(rest, "\n")
		body, _, _ := strings.Cut(rest, "\n--> ")
		entries := entriesAfter(t, mapping.Spec{Builtin: name, TimeZone: "UTC"}, "one secret", "", body)
		if len(entries) == 0 {
			t.Errorf("%s: nothing was recorded", name)
		}
		for _, e := range entries {
			if strings.Contains(e.ID, mapping.Digest(e.Payload)) || strings.Contains(e.ID, mapping.Digest([]byte(body))[:16]) {
				t.Errorf("%s: the ID %s has a plain hash", name, e.ID)
			}
		}
	}
}

// TestRedeliveryFindsAPlainID checks a delivery that an earlier release has recorded.
func TestRedeliveryFindsAPlainID(t *testing.T) {
	const record = `{"patient":"zoe"}`
	plainID := mapping.Digest([]byte(record))
	hooks := make(map[string]server.Hook)
	for name, idFrom := range map[string]string{"before": "header:X-Id", "after": "digest"} {
		m, err := mapping.New(mapping.Spec{Kind: "lab.result", IDFrom: idFrom}, nil)
		if err != nil {
			t.Fatal(err)
		}
		hooks[name] = server.Hook{Mapping: m, Workspace: "default", Source: "hook"}
	}
	r := start(t, func(c *server.Config) { c.Hooks = hooks })
	for _, name := range []string{"before", "after"} {
		if res, text := r.do(t, "POST", "/v1/hooks/"+name, map[string]string{"X-Id": plainID}, strings.NewReader(record)); res.StatusCode != 200 {
			t.Fatalf("%s: status %d: %s", name, res.StatusCode, text)
		}
	}
	if entries := (intakeRig{t: t, node: r.node}).entries(); len(entries) != 1 || entries[0].ID != plainID {
		t.Errorf("the entries are %v, want only the first", entries)
	}
}
