package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/level"
)

// collectConfiguredClient calls each method of the Go client that selects entries. The client may read everything, but
// has the workspace acme.
func collectConfiguredClient(t *testing.T, c *markedCluster, h *haul) {
	ctx := t.Context()
	app := c.connect(t, "operator", "acme")
	person := map[string]string{"person": sharedPerson}
	calls := map[string]func() (any, error){
		"List":           func() (any, error) { return entriesUpToLast(app.List(ctx, client.ListQuery{})) },
		"Watch":          func() (any, error) { return entriesUpToLast(app.Watch(ctx, client.WatchQuery{})) },
		"Extract":        func() (any, error) { return wholeExtract(ctx, app) },
		"PreviewErasure": func() (any, error) { return app.PreviewErasure(ctx, api.ErasureRequest{Selection: person}) },
		"Erase":          func() (any, error) { return app.Erase(ctx, api.ErasureRequest{Selection: person, Reason: "ticket"}) },
		"PreviewHold":    func() (any, error) { return app.PreviewHold(ctx, client.HoldRequest{Selection: person}) },
		"PlaceHold":      func() (any, error) { return app.PlaceHold(ctx, client.HoldRequest{Selection: person, Reason: "case"}) },
	}
	for method := range reflect.TypeOf(app).Methods() {
		if call := calls[method.Name]; call != nil {
			result, err := call()
			h.add(method.Name, fmt.Appendf(nil, "%+v %v", result, err))
		} else if selectsEntries(method.Type) {
			t.Errorf("the method %s selects entries, so add it to this test", method.Name)
		}
	}
}

// selectsEntries reports whether a method takes a filter or a selection.
func selectsEntries(method reflect.Type) bool {
	for in := range method.Ins() {
		if in.Kind() != reflect.Struct {
			continue
		}
		_, hasFilter := in.FieldByName("Filter")
		_, hasSelection := in.FieldByName("Selection")
		if hasFilter || hasSelection {
			return true
		}
	}
	return false
}

// entriesUpToLast returns the stored bytes of some entries, up to lastKind.
func entriesUpToLast(entries iter.Seq2[client.Entry, error]) (text string, _ error) {
	for e, err := range entries {
		if err != nil {
			return text, err
		}
		text += fmt.Sprintf("%s %s %s\n", e.Record.Header, e.Record.Envelope, e.Record.Beside)
		if e.Header.Kind == lastKind {
			break
		}
	}
	return text, nil
}

func wholeExtract(ctx context.Context, app *client.Client) (string, error) {
	body, err := app.Extract(ctx, client.ExtractQuery{Steps: true})
	if err != nil {
		return "", err
	}
	defer body.Close()
	text, err := io.ReadAll(body)
	return string(text), err
}

// TestOtherClientsReachNoOtherCustomer searches what the clients for Python and JavaScript make for acme.
// TestOneCustomerNeverReachesAnother describes the cluster.
func TestOtherClientsReachNoOtherCustomer(t *testing.T) {
	level.Nightly(t, "scripts")
	c := startMarkedCluster(t)
	for program, script := range map[string]string{"python3": "customer.py", "node": "customer.mjs"} {
		t.Run(program, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), program, sure(filepath.Abs("testdata/markers/"+script)), sharedPerson, lastKind)
			cmd.Dir = t.TempDir()
			cmd.Env = append(os.Environ(),
				"EXONODE_ADDR="+c.node.APIAddr(), "EXONODE_TOKEN_FILE="+c.file("operator", ".token"),
				"PYTHONPATH="+sure(filepath.Abs("../../python")), "PYTHONDONTWRITEBYTECODE=1",
			)
			said, err := cmd.CombinedOutput()
			if err != nil {
				t.Fatalf("%v:\n%s", err, said)
			}
			h := newHaul(t)
			h.add(script, said)
			h.addFiles(script, cmd.Dir)
			h.wantOnlyOwn()
		})
	}
	if said := c.must(t, "auditor", "list --workspace private-workspace -o json"); !bytes.Contains(said, []byte("private-payload")) {
		t.Error("acme's erasure has reached the other customer")
	}
}
