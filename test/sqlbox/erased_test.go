package sqlbox_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/bridge/sqlbox"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/test/sim"
)

// TestErasedPayloadsStayErased uses a real node. It has one erasure that the sender sees, one that it misses, and a
// kind that the recovery loses.
func TestErasedPayloadsStayErased(outer *testing.T) {
	sim.Test(outer, func(t *sim.T) {
		db := prepared(t.T, sqlite(t.T))
		n := t.StartCluster(1)[0]
		transport := &http.Transport{DialContext: t.Dial, Protocols: new(http.Protocols)}
		transport.Protocols.SetUnencryptedHTTP2(true)
		c, err := client.New(client.Config{Addresses: []string{n.Config.API.Listen}, Transport: transport, RetryFor: time.Minute})
		t.Must(err)
		defer c.Close()
		sender := sqlbox.Sender{DB: db, Client: c}
		deliver := func() {
			time.Sleep(10 * time.Second)
			_, err := sender.Deliver(t.Context())
			t.Must(err)
		}
		erase := func(subject string) {
			_, err := c.Erase(t.Context(), api.ErasureRequest{Selection: map[string]string{"subject": subject}, Reason: "ticket 7"})
			t.Must(err)
		}
		register := func(kind string) {
			_, err := c.RegisterKind(t.Context(), kind, "", "")
			t.Must(err)
		}
		visit := func(id, kind string) chain.Event {
			return chain.Event{Source: "desk", ID: id, Kind: kind, Subject: "patient/" + id, Payload: []byte(`"secret"`)}
		}
		expect := func(when string, copies, waiting int) {
			t.Helper()
			if got := count(t.T, db, "exonode_outbox_kept WHERE event LIKE '%secret%' OR event LIKE '%patient%'"); got != copies {
				t.Errorf("%s, %d copies have payloads or names, want %d", when, got, copies)
			}
			if got := count(t.T, db, "exonode_outbox"); got != waiting {
				t.Errorf("%s, the outbox has %d rows, want %d", when, got, waiting)
			}
		}

		policy, err := policyfile.Parse([]byte("environment: development\nunknown_kinds: refuse\n"))
		t.Must(err)
		_, err = c.Amend(t.Context(), client.Amendment{ID: "strict", Document: string(policy.Encode()), From: 1, Reason: "only known kinds"})
		t.Must(err)
		register("ward.chart")
		n.Stop()
		disk := n.CopyDisk()
		t.Start(n)
		t.Await(n.Ready)
		register("ward.note")
		add(t.T, db, 1, true, visit("seen", "ward.chart"), visit("missed", "ward.chart"), visit("waits", "ward.note"), visit("erased-later", "ward.note"), visit("other", "ward.chart"))
		deliver()
		erase("patient/seen")
		deliver()
		expect("after the first erasure", 4, 0)

		n.Crash()
		n.SetDisk(disk)
		_, err = node.Recover(node.RecoverConfig{DataDir: n.Config.DataDir})
		t.Must(err)
		t.Start(n)
		t.Await(n.Ready)
		erase("patient/missed")
		deliver()
		expect("after the recovery", 1, 2)
		erase("patient/erased-later")
		register("ward.note")
		deliver()
		expect("after the registration", 2, 0)

		for id, stripped := range map[string]bool{"seen": true, "missed": true, "erased-later": true, "waits": false, "other": false} {
			found, err := c.Lookup(t.Context(), chain.Key{Source: "desk", ID: id})
			t.Must(err)
			e, err := c.Get(t.Context(), found.Entry.Sequence)
			t.Must(err)
			if (len(e.Envelope.Payload) == 0) != stripped || e.Header.HasNames() == stripped {
				t.Errorf("%s has the payload %q and the subject %q", id, e.Envelope.Payload, e.Header.Subject)
			}
		}
	})
}
