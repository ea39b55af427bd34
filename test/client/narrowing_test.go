package client_test

import (
	"context"
	"io"
	"iter"
	"reflect"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/clienttest"
)

// selector makes a call with a filter. It returns the workspaces of the events that the call has selected.
type selector func(c *client.Client, f chain.Filter, all bool) (string, error)

// customers are the workspaces of fillCustomers. Each has one event more than all before it, so a count tells which were selected.
var customers = map[string]int{"acme": 1, "default": 2, "globex": 4}

const everyone = "acme default globex"

// fillCustomers returns a node with events of several customers, and the size of its chain.
func fillCustomers(t *testing.T) (*clienttest.Node, uint64) {
	n := clienttest.Start(t)
	var size uint64
	for workspace, count := range customers {
		for range count {
			ack, err := n.Client().Append(t.Context(), chain.Event{Workspace: workspace, Kind: "clinic.chart", Subject: "patient/17", Payload: []byte("1")})
			if err != nil {
				t.Fatal(err)
			}
			size = ack.Sequence + 1
		}
	}
	return n, size
}

func configured(t *testing.T, n *clienttest.Node, workspace string) *client.Client {
	c, err := client.New(client.Config{Addresses: []string{n.Addr()}, Workspace: workspace, Source: "urn:test"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// ownersOf returns the customers who have a number of events together.
func ownersOf(count int) string {
	var owners []string
	for _, workspace := range strings.Fields(everyone) {
		if count&customers[workspace] != 0 {
			owners = append(owners, workspace)
		}
	}
	return strings.Join(owners, " ")
}

func ownersIn(entries iter.Seq2[client.Entry, error]) (string, error) {
	count := 0
	for _, err := range entries {
		if err != nil {
			return "", err
		}
		count++
	}
	return ownersOf(count), nil
}

// selectors returns the methods that a configured workspace narrows. size ends a watch.
func selectors(t *testing.T, size uint64) map[string]selector {
	return map[string]selector{
		"List": func(c *client.Client, f chain.Filter, all bool) (string, error) {
			return ownersIn(c.List(t.Context(), client.ListQuery{Filter: f, AllWorkspaces: all}))
		},
		"Watch": func(c *client.Client, f chain.Filter, all bool) (string, error) {
			return ownersIn(watchUpTo(t, c, client.WatchQuery{Filter: f, AllWorkspaces: all}, size))
		},
		"Extract": func(c *client.Client, f chain.Filter, all bool) (string, error) {
			body, err := c.Extract(t.Context(), client.ExtractQuery{Filter: f, AllWorkspaces: all})
			if err != nil {
				return "", err
			}
			defer body.Close()
			text, err := io.ReadAll(body)
			_, entries, _ := strings.Cut(string(text), "\n")
			return ownersOf(strings.Count(entries, `"kind":"clinic.chart"`)), err
		},
		"PreviewErasure": func(c *client.Client, f chain.Filter, all bool) (string, error) {
			e, err := c.PreviewErasure(t.Context(), api.ErasureRequest{Selection: api.Selection(f, 0, 0), AllWorkspaces: all})
			return ownersOf(e.ToErase), err
		},
	}
}

// watchUpTo is like Watch, but ends once it has passed the first size entries.
func watchUpTo(t *testing.T, c *client.Client, q client.WatchQuery, size uint64) iter.Seq2[client.Entry, error] {
	return func(yield func(client.Entry, error) bool) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		q.Progress = func(next uint64) {
			if next >= size {
				stop()
			}
		}
		for e, err := range c.Watch(ctx, q) {
			if ctx.Err() != nil || !yield(e, err) {
				return
			}
		}
	}
}

func TestConfiguredWorkspaceNarrows(t *testing.T) {
	t.Parallel()
	n, size := fillCustomers(t)
	const refused = "refused"
	for name, selected := range selectors(t, size) {
		for _, c := range []struct {
			configured string
			filter     chain.Filter
			all        bool
			want       string
		}{
			{"", chain.Filter{}, false, everyone},
			{"acme", chain.Filter{}, false, "acme"},
			{"default", chain.Filter{}, false, "default"},
			{"acme", chain.Filter{Workspace: "globex"}, false, "globex"},
			{"acme", chain.Filter{}, true, everyone},
			{"acme", chain.Filter{Workspace: "acme"}, true, refused},
			{"acme", chain.Filter{Kind: "chain.redact"}, false, refused},
			{"acme", chain.Filter{Kind: "governance.*"}, false, refused},
			{"acme", chain.Filter{Verdict: chain.Deny}, false, refused},
			{"acme", chain.Filter{Verdict: chain.Escalate}, false, refused},
			{"acme", chain.Filter{Kind: "governance.call"}, false, ""},
			{"acme", chain.Filter{Kind: "chain.redact", Workspace: "system"}, false, ""},
		} {
			c.filter.Subject = "patient/17"
			got, err := selected(configured(t, n, c.configured), c.filter, c.all)
			if e := api.AsError(err); err != nil && e.Code == api.BadField && e.Field == "workspace" {
				got = refused
			} else if err != nil && api.CodeOf(err) != api.NotFound {
				got = err.Error()
			}
			if got != c.want {
				t.Errorf("%s with %+v: got %q", name, c, got)
			}
		}
	}
}

func TestEraseKeepsToConfiguredWorkspace(t *testing.T) {
	t.Parallel()
	n, _ := fillCustomers(t)
	acme := configured(t, n, "acme")
	for _, empty := range []map[string]string{nil, {}, {"workspace": "", "subject": "patient/17"}} {
		if _, err := acme.Erase(t.Context(), api.ErasureRequest{Selection: empty, Reason: "ticket 1"}); api.CodeOf(err) != api.BadField {
			t.Errorf("selection %v: got %v, want a refusal", empty, err)
		}
	}
	selection := map[string]string{"subject": "patient/17"}
	e, err := acme.Erase(t.Context(), api.ErasureRequest{Selection: selection, Reason: "ticket 1"})
	if err != nil || ownersOf(e.Entries) != "acme" || len(selection) != 1 {
		t.Errorf("erased %d entries (%v), and the selection is now %v", e.Entries, err, selection)
	}
}

func TestCallsBySequenceAreNotNarrowed(t *testing.T) {
	t.Parallel()
	n, size := fillCustomers(t)
	other := configured(t, n, "initech")
	for _, seq := range []uint64{0, size - 1} {
		if _, err := other.Get(t.Context(), seq); err != nil {
			t.Errorf("entry %d: %v", seq, err)
		}
	}
	if e, err := other.PreviewErasure(t.Context(), api.ErasureRequest{Sequences: []uint64{size - 1}}); err != nil || e.ToErase != 1 {
		t.Errorf("the preview has %d entries (%v)", e.ToErase, err)
	}
}

// holders returns the methods that place or preview a hold.
func holders(t *testing.T) map[string]func(c *client.Client, workspace string, all bool) error {
	hold := func(workspace string, all bool) client.Hold {
		return client.Hold{Workspace: workspace, Reason: "case 7", AllWorkspaces: all}
	}
	request := func(workspace string, all bool) client.HoldRequest {
		selection := api.Selection(chain.Filter{Workspace: workspace, Subject: "patient/17"}, 0, 0)
		return client.HoldRequest{Selection: selection, Reason: "case 7", AllWorkspaces: all}
	}
	return map[string]func(*client.Client, string, bool) error{
		"AddHold": func(c *client.Client, workspace string, all bool) error {
			_, _, err := c.AddHold(t.Context(), hold(workspace, all))
			return err
		},
		"AddCountedHold": func(c *client.Client, workspace string, all bool) error {
			_, _, err := c.AddCountedHold(t.Context(), hold(workspace, all))
			return err
		},
		"PlaceHold": func(c *client.Client, workspace string, all bool) error {
			_, err := c.PlaceHold(t.Context(), request(workspace, all))
			return err
		},
		"PreviewHold": func(c *client.Client, workspace string, all bool) error {
			_, err := c.PreviewHold(t.Context(), request(workspace, all))
			return err
		},
	}
}

func TestHoldDemandsChoice(t *testing.T) {
	t.Parallel()
	n, _ := fillCustomers(t)
	for name, hold := range holders(t) {
		for _, c := range []struct {
			configured, named string
			all               bool
			want              api.Code
		}{
			{"acme", "", false, api.BadField},
			{"acme", "acme", true, api.BadField},
			{"acme", "globex", false, ""},
			{"acme", "", true, ""},
			{"", "", false, ""},
		} {
			err := hold(configured(t, n, c.configured), c.named, c.all)
			if (err == nil) != (c.want == "") || err != nil && api.CodeOf(err) != c.want {
				t.Errorf("%s with %+v: %v", name, c, err)
			}
		}
	}
}

// TestEverySelectionIsTested finds the methods that take a filter or a selection, and that the tests above don't call.
func TestEverySelectionIsTested(t *testing.T) {
	found := 0
	for method := range reflect.TypeFor[*client.Client]().Methods() {
		for argument := range method.Type.Ins() {
			if !selects(argument) {
				continue
			}
			found++
			if selectors(t, 0)[method.Name] == nil && holders(t)[method.Name] == nil && method.Name != "Erase" {
				t.Errorf("%s takes a %v, so it must apply Config.Workspace, and be tested here", method.Name, argument)
			}
		}
	}
	if want := len(selectors(t, 0)) + len(holders(t)) + 1; found != want {
		t.Errorf("found %d methods, want %d", found, want)
	}
}

// selects reports whether an argument selects entries.
func selects(argument reflect.Type) bool {
	if argument.Kind() != reflect.Struct {
		return false
	}
	for _, name := range []string{"Filter", "Selection", "AllWorkspaces"} {
		if _, ok := argument.FieldByName(name); ok {
			return true
		}
	}
	return argument == reflect.TypeFor[chain.Filter]()
}
