package chaos

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"
	"testing/synctest"

	"connectrpc.com/connect"
	"github.com/google/go-cmp/cmp"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/client"
)

// configured answers who is in the cluster.
type configured struct {
	exonodev1connect.UnimplementedClusterServiceHandler
	members []*exonodev1.Member
}

func (c configured) Members(context.Context, *exonodev1.MembersRequest) (*exonodev1.MembersResponse, error) {
	return &exonodev1.MembersResponse{Members: c.members}, nil
}

// TestSettle: in the end the cluster says who is a member, not what was tried, nor what a
// node said when it ended.
func TestSettle(t *testing.T) {
	l, c := running(t, 4)
	var members []*exonodev1.Member
	for name, suffrage := range map[string]exonodev1.Suffrage{"n1": exonodev1.Suffrage_SUFFRAGE_VOTER, "n2": exonodev1.Suffrage_SUFFRAGE_NONE, "n3": exonodev1.Suffrage_SUFFRAGE_VOTER} {
		members = append(members, &exonodev1.Member{NodeId: "id of " + name, Suffrage: suffrage})
	}
	told := &configured{}
	_, handler := exonodev1connect.NewClusterServiceHandler(told, connect.WithReadMaxBytes(1<<20))
	inBubble(t, c, apis{l.Nodes()[0].API: handler}, func(t *testing.T) {
		if err := c.settle(t.Context()); !errors.Is(err, errNoLeader) {
			t.Errorf("a node that has just started knows nobody: %v", err)
		}
		members[0].Leader = true
		told.members = members
		c.gone["n3"] = true // its removal was begun, and did not come to pass
		if err := c.settle(t.Context()); err != nil {
			t.Fatal(err)
		}
		names, _ := c.Members()
		if diff := cmp.Diff([]string{"n1", "n3"}, names); diff != "" {
			t.Error(diff)
		}
	})
}

// apis is a transport that calls the handlers of nodes, by address. All other addresses refuse connections.
type apis map[string]http.Handler

func (a apis) RoundTrip(r *http.Request) (*http.Response, error) {
	defer r.Body.Close()
	if a[r.URL.Host] == nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	w := httptest.NewRecorder()
	a[r.URL.Host].ServeHTTP(w, r)
	return w.Result(), nil
}

// inBubble runs f in virtual time, while the controller asks these nodes. Its short timeouts then cost nothing, and
// only expire for a node that doesn't answer. f must not start or stop nodes, or send them faults.
func inBubble(t *testing.T, c *Controller, nodes apis, f func(*testing.T)) {
	t.Helper()
	defer func(admin *client.Client) { c.admin = admin }(c.admin)
	synctest.Test(t, func(t *testing.T) {
		cfg := c.config()
		cfg.Transport = nodes
		var err error
		if c.admin, err = client.New(cfg); err != nil {
			t.Fatal(err)
		}
		defer c.admin.Close()
		f(t)
	})
}
