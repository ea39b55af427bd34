package node_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
)

// TestRedactionOfRequest checks that a request's event doesn't commit while the redaction of
// the request waits for approval. If the redaction is approved, no copy of the payload is left.
// If it is rejected, the approved event commits.
func TestRedactionOfRequest(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		cluster := newCluster(t, gates.Development,
			gates.Override{Kind: catalog.KindChainRedact, AtLeast: chain.Escalate}, gates.Override{Kind: "tool.register", AtLeast: chain.Escalate})
		n := startCluster(t, gates.Development, 1, func(c *node.Config) { c.Cluster = cluster })[0]
		for _, approve := range []bool{true, false} {
			secret := rand.Text()
			e := event(fmt.Sprint("redacted-", approve), 0)
			e.Kind, e.Payload = "tool.register", fmt.Appendf(nil, `{"tool_name":%q}`, secret)
			_, err := n.append(ctx, e)
			if api.CodeOf(err) != api.Escalated {
				t.Fatal(err)
			}
			request := api.AsError(err).Sequence
			_, err = n.Redact(ctx, local, []uint64{request}, "a test")
			if api.CodeOf(err) != api.Escalated {
				t.Fatal(err)
			}
			redaction := api.AsError(err).Sequence
			if _, decided, err := n.Decide(ctx, local, nodeapi.Decision{Request: request, Approve: true}); err != nil || decided {
				t.Fatalf("decided %t, %v", decided, err)
			}
			if d := n.requests(); len(d) != 2 || d[0].State != "stayed" {
				t.Fatalf("%+v", d)
			}
			if _, _, err := n.Decide(ctx, local, nodeapi.Decision{Request: redaction, Approve: approve, Reason: "a test"}); err != nil {
				t.Fatal(err)
			}
			if !approve {
				for api.CodeOf(err) == api.Escalated { // until the leader has committed it
					size := n.View().Head().Size
					if _, err = n.append(ctx, e); api.CodeOf(err) == api.Escalated {
						err = cmp.Or(n.AwaitSize(ctx, size+1), err)
					}
				}
				if err != nil {
					t.Errorf("the redaction was rejected, but the event does not commit: %v", err)
				}
				continue
			}
			done, err := n.Redact(ctx, local, []uint64{request}, "a test")
			if err != nil || len(done) != 1 {
				t.Fatalf("%+v, %v", done, err)
			}
			if m := n.purged(t, ctx, done[0].Sequence); m.Problem != "" || inFiles(t, n.cfg.DataDir, []byte(secret)) {
				t.Errorf("the payload is still on the disk, and %+v", m)
			}
		}
	})
}

// TestRedactAnywhere redacts entries and adds a hold through a follower.
func TestRedactAnywhere(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		nodes := startCluster(t, gates.Staging, severalNodes(), nil)
		leader := leader(t, ctx, nodes)
		n := nodes[0]
		if n == leader {
			n = nodes[1]
		}
		var seqs []uint64
		for i := range 3 {
			seq, err := n.append(ctx, event("anywhere", i))
			if err != nil {
				t.Fatal(err)
			}
			seqs = append(seqs, seq)
		}
		hold := catalog.ChainHold{HoldID: "case", Kind: "hnsw.insert", Reason: "r"}
		held, err := n.AddHold(ctx, local, hold)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := leader.AddHold(ctx, local, hold); err != nil || again != held {
			t.Errorf("the same hold again is entry %d, %v, want %d", again, err, held)
		}
		want := func(what string, code api.Code, seqs ...uint64) {
			t.Helper()
			if done, err := n.Redact(ctx, local, seqs, "a test"); api.CodeOf(err) != code {
				t.Errorf("%s: %+v, %v, want %s", what, done, err, code)
			}
		}
		want("held", api.Held, seqs[0])
		want("of workspace system", api.Precondition, held)
		want("not there", api.NotFound, 1<<40)
		if _, err := n.ReleaseHold(ctx, local, "case", "over"); err != nil {
			t.Fatal(err)
		}
		if _, err := n.AddHold(ctx, local, hold); api.CodeOf(err) != api.Conflict {
			t.Errorf("a hold under a used id: %v", err)
		}
		want("one of several", api.Precondition, seqs[0], held)
		if rec, err := n.Record(ctx, seqs[0]); err != nil || rec.Envelope == nil {
			t.Errorf("entry %d went with a request that was refused (%v)", seqs[0], err)
		}
		done, err := n.Redact(ctx, local, append(seqs, seqs[0]), "a test")
		if err != nil || len(done) != 3 {
			t.Fatalf("%+v, %v", done, err)
		}
		for _, r := range done {
			if rec, err := n.Record(ctx, r.Target); err != nil || rec.Envelope != nil {
				t.Errorf("entry %d is there after its redaction (%v)", r.Target, err)
			}
		}
		if again, err := leader.Redact(ctx, local, seqs[2:], "another reason"); err != nil || again[0] != done[2] {
			t.Errorf("redacted again: %+v, %v, want %+v", again, err, done[2])
		}
		sameChains(t, ctx, nodes)
	})
}

// TestRedactApproved checks the redaction of an approved event. One copy is beside its request,
// the other in the event's own entry. Whichever one the caller names, both must go, and sending
// the event again must not bring the payload back to the disk.
func TestRedactApproved(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		cluster := newCluster(t, gates.Development, gates.Override{Kind: "tool.register", AtLeast: chain.Escalate})
		n := startCluster(t, gates.Development, 1, func(c *node.Config) { c.Cluster = cluster })[0]
		approved := func(id string) (e chain.Event, secret string, request, sealed uint64) {
			t.Helper()
			secret = rand.Text()
			e = event("approved", 0)
			e.ID, e.Kind, e.Payload, e.DeclaredEffect = id, "tool.register", fmt.Appendf(nil, `{"tool_name":%q}`, secret), &chain.Effect{6000}
			_, err := n.append(ctx, e)
			if api.CodeOf(err) != api.Escalated {
				t.Fatal(err)
			}
			request = api.AsError(err).Sequence
			if _, decided, err := n.Decide(ctx, local, nodeapi.Decision{Request: request, Approve: true}); err != nil || !decided {
				t.Fatalf("decided %t, %v", decided, err)
			}
			if sealed, err = n.append(ctx, e); err != nil {
				t.Fatal(err)
			}
			return e, secret, request, sealed
		}
		for _, name := range []string{"request", "event"} {
			e, secret, request, sealed := approved(name)
			target := map[string]uint64{"request": request, "event": sealed}[name]
			done, err := n.Redact(ctx, local, []uint64{target}, "a test")
			if err != nil || len(done) != 2 || done[0].Target != target || done[0].Target+done[1].Target != request+sealed {
				t.Fatalf("%s: %+v, %v, want both of %d and %d", name, done, err, request, sealed)
			}
			if again, err := n.Redact(ctx, local, []uint64{target}, "a test"); err != nil || fmt.Sprint(again) != fmt.Sprint(done) {
				t.Errorf("%s again: %+v, %v, want %+v", name, again, err, done)
			}
			if m := n.purged(t, ctx, max(done[0].Sequence, done[1].Sequence)); m.Problem != "" || inFiles(t, n.cfg.DataDir, []byte(secret)) {
				t.Errorf("%s: the payload is on the disk still, and %+v", name, m)
			}
			if _, err := n.append(ctx, e); api.CodeOf(err) != api.NotComparable || inFiles(t, n.cfg.DataDir, []byte(secret)) {
				t.Errorf("%s: sent again it is on the disk, or %v", name, err)
			}
		}
	})
}

// TestRedactionWaits checks that redactions require approval in production. An approved event
// has two copies to redact, which share one request.
func TestRedactionWaits(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		n := startCluster(t, gates.Production, 1, nil)[0]
		e := event("approved", 0)
		e.Kind, e.Payload, e.DeclaredEffect = "tool.register", []byte(`{"tool_name":"t"}`), &chain.Effect{6000}
		decide := func(request uint64) {
			t.Helper()
			if _, decided, err := n.Decide(ctx, local, nodeapi.Decision{Request: request, Approve: true}); err != nil || !decided {
				t.Fatalf("request %d: decided %t, %v", request, decided, err)
			}
		}
		_, err := n.append(ctx, e)
		if api.CodeOf(err) != api.Escalated {
			t.Fatal(err)
		}
		request := api.AsError(err).Sequence
		decide(request)
		sealed, err := n.append(ctx, e)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 { // the second call finds the request waiting
			_, err = n.Redact(ctx, local, []uint64{sealed}, "a test")
			docket := n.requests()
			if len(docket) != 1 || api.CodeOf(err) != api.Escalated {
				t.Fatalf("%+v, %v", docket, err)
			}
			for _, r := range docket {
				if !strings.Contains(err.Error(), fmt.Sprint(r.Sequence)) {
					t.Errorf("%q does not name request %d", err, r.Sequence)
				}
			}
			if rec, err := n.Record(ctx, sealed); err != nil || rec.Envelope == nil {
				t.Fatalf("entry %d is redacted before anybody approved it (%v)", sealed, err)
			}
		}
		docket := n.requests()
		for _, r := range docket {
			decide(r.Sequence)
		}
		if done, err := n.Redact(ctx, local, []uint64{sealed}, "a test"); err != nil || len(done) != 2 {
			t.Errorf("%+v, %v", done, err)
		}
		for _, seq := range []uint64{request, sealed} {
			if rec, err := n.Record(ctx, seq); err != nil || rec.Beside != nil || seq == sealed && rec.Envelope != nil {
				t.Errorf("entry %d still has what was redacted (%v)", seq, err)
			}
		}
	})
}

// TestRedactWaiting checks that redacting a request deletes the event that waits in it, and
// that the event isn't accepted again.
func TestRedactWaiting(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		cluster := newCluster(t, gates.Development, gates.Override{Kind: "tool.register", AtLeast: chain.Escalate})
		n := startCluster(t, gates.Development, 1, func(c *node.Config) { c.Cluster = cluster })[0]
		secret := rand.Text()
		e := event("waiting", 0)
		e.Kind, e.Payload, e.DeclaredEffect = "tool.register", fmt.Appendf(nil, `{"tool_name":%q}`, secret), &chain.Effect{6000}
		_, err := n.append(ctx, e)
		if api.CodeOf(err) != api.Escalated {
			t.Fatal(err)
		}
		done, err := n.Redact(ctx, local, []uint64{api.AsError(err).Sequence}, "a test")
		if err != nil || len(done) != 1 {
			t.Fatalf("%+v, %v", done, err)
		}
		n.purged(t, ctx, done[0].Sequence)
		if d := n.requests(); len(d) != 0 {
			t.Errorf("it waits still: %+v", d)
		}
		if _, err := n.append(ctx, e); api.CodeOf(err) != api.NotComparable || inFiles(t, n.cfg.DataDir, []byte(secret)) {
			t.Errorf("sent again it is on the disk, or %v", err)
		}
	})
}

// TestRedactPermitted checks that redacting a report also deletes the command and data that its
// permit was for, even if people approved them.
func TestRedactPermitted(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		cluster := newCluster(t, gates.Development, gates.Override{Kind: "tool.deploy", AtLeast: chain.Warn}, gates.Override{Kind: "tool.register", AtLeast: chain.Escalate})
		n := startCluster(t, gates.Development, 1, func(c *node.Config) { c.Cluster = cluster })[0]
		leader(t, ctx, []*testNode{n})
		for name, kind := range map[string]string{"at once": "tool.execute", "with a warning": "tool.deploy", "approved": "tool.register"} {
			approved := name == "approved"
			command, data := rand.Text(), rand.Text()
			a := nodeapi.Authorization{
				ID: name, Workspace: "default", Source: "permitted", Kind: kind, Subject: "s", TTL: time.Hour,
				Command: []string{"run", command}, Data: fmt.Sprintf(`{"tool_name":%q}`, data),
			}
			a.ArgsHash = catalog.ArgsHash(a.Command, a.Data)
			permit, expires, err := n.Authorize(ctx, local, a)
			if approved && api.CodeOf(err) == api.Escalated {
				e := api.AsError(err)
				if _, _, err := n.Decide(ctx, local, nodeapi.Decision{Request: e.Sequence, Approve: true}); err != nil {
					t.Fatal(err)
				}
				permit, expires, err = n.Authorize(ctx, local, a)
			}
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if again, until, err := n.Authorize(ctx, local, a); err != nil || again.Sequence != permit.Sequence || until != expires {
				t.Errorf("%s: asked again: %+v, %v, want %+v", name, again, err, permit)
			}
			e := event("permitted", 0)
			e.ID, e.Kind, e.Subject, e.Causes = name, kind, a.Subject, []uint64{permit.Sequence}
			e.Payload = fmt.Appendf(nil, `{"tool":%q,"tool_name":%[1]q,"name":"n","version":"1","tree_path":"p","module_hash":"m","gate_action":"g","agent_id":"a","command":%q,"args_hash":%q}`, data, command, a.ArgsHash)
			reported, err := n.append(ctx, e)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			copies := 1
			if approved { // its command and data have an entry of their own
				copies = 2
			}
			done, err := n.Redact(ctx, local, []uint64{reported}, "a test")
			if err != nil || len(done) != copies || done[0].Kept != 0 {
				t.Fatalf("%s: %+v, %v, want %d redactions", name, done, err, copies)
			}
			for _, r := range done {
				n.purged(t, ctx, r.Sequence)
			}
			for _, secret := range []string{command, data} {
				if inFiles(t, n.cfg.DataDir, []byte(secret)) {
					t.Errorf("%s: it is on the disk", name)
				}
			}
		}
	})
}
