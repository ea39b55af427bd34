package stories

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/test/sim"
)

// problemsFor returns the problems with a code that a caller gets from one node, with their remedies.
func problemsFor(t *sim.T, k token, n *sim.Node, code health.Code) (text string) {
	t.Helper()
	c := as(t, k, n)
	defer c.Close()
	_, answer, err := c.ClusterAnswer(t.Context())
	t.Must(err)
	for _, p := range health.Judge([]health.Answer{{Status: answer}}).Problems {
		if p.Code == code {
			text += fmt.Sprintf("%s: %s. %s\n", p.Severity, p.Text, p.Remedy)
		}
	}
	return text
}

// refusal submits an event, and returns the reason of its refusal.
func refusal(t *sim.T, k token, n *sim.Node) api.Reason {
	c := as(t, k, n)
	defer c.Close()
	_, err := c.Append(t.Context(), eventsOf("default", 1)[0])
	return api.ReasonOf(err)
}

// alerting reports whether a node's metrics would fire the alert for refused events.
func alerting(t *sim.T, n *sim.Node) bool {
	_, metrics, err := request(t, n, "GET /metrics")
	t.Must(err)
	if strings.Contains(metrics, "shop") {
		t.Error("the metrics name a sender")
	}
	t.Must(lacking(metrics, []string{`exonode_undelivered_recent{outcome="refused"}`}))
	return !strings.Contains(metrics, `exonode_undelivered_recent{outcome="refused"} 0`)
}

func TestRefusedSenderIsNoticedEverywhere(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		const brief token = "brieftoken"
		nodes := startWithPeople(t, 3)
		issue(t, nodes[0], brief, "shop", 20*time.Second)
		refusal(t, "unknowntoken", nodes[0])
		refusal(t, brief, nodes[0])
		if said := problemsFor(t, olga, nodes[1], health.CodeRunningOut); said != "" || alerting(t, nodes[0]) {
			t.Errorf("a false alarm: %s", said)
		}
		t.Await(func() error {
			return lacking(problemsFor(t, olga, nodes[1], health.CodeRunningOut), []string{"notice: token brieftoken of shop expires"})
		})
		t.Await(func() error { return lacking(string(refusal(t, brief, nodes[0])), []string{"expired"}) })
		if !t.Within(5*time.Second, func() bool { return alerting(t, nodes[1]) }) {
			t.Error("another node doesn't raise the alert")
		}

		nodes[0].Crash()
		t.Must(lacking(problemsFor(t, olga, nodes[1], health.CodeEventsRefused), []string{"notice", "from shop", "brieftoken has expired"}))
		for _, code := range []health.Code{health.CodeEventsRefused, health.CodeRunningOut} {
			if said := problemsFor(t, rita, nodes[1], code); said == "" || strings.Contains(said, "shop") || strings.Contains(said, "brief") {
				t.Errorf("a reader is told %q", said)
			}
		}
		nodes[1].Stop()
		nodes[2].Stop()
		t.Start(nodes...)
		t.Must(lacking(problemsFor(t, olga, nodes[0], health.CodeEventsRefused), []string{"from shop"}))
		status, _, err := request(t, nodes[0], "GET /readyz")
		if err != nil || status != http.StatusOK {
			t.Errorf("/readyz answers %d, %v", status, err)
		}
	})
}

func TestSuspensionHidesOnlyWhatItCovers(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		const brief token = "brieftoken"
		n := startWithPeople(t, 1)[0]
		issue(t, n, brief, "shop", time.Second)
		for principal, scope := range map[string]string{"shop": "", "rita": "workspace=other"} {
			_, err := as(t, olga, n).Suspend(t.Context(), principal, scope, time.Time{})
			t.Must(err)
		}
		refusal(t, shop, n)
		t.Await(func() error { return lacking(string(refusal(t, brief, n)), []string{"expired"}) })
		refusal(t, rita, n) // she is no submitter
		said := problemsFor(t, olga, n, health.CodeEventsRefused)
		if !strings.Contains(said, "from rita") || strings.Contains(said, "shop") {
			t.Errorf("the status says %q", said)
		}
	})
}

// switched are credentials that a story replaces.
type switched struct {
	atomic.Pointer[client.Credential]
}

func (s *switched) Current() *client.Credential { return s.Load() }
func (s *switched) Renew(_ context.Context, refused *client.Credential, _ bool) bool {
	return s.Load() != refused
}

func TestWatchLeavesAReplacedToken(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		const old, next token = "oldertoken", "newertoken"
		n := startWithPeople(t, 1)[0]
		issue(t, n, old, "rita", time.Minute)
		credentials := new(switched)
		credentials.Store(&client.Credential{Token: old.text()})
		watcher := connect(t, client.Config{Credentials: credentials}, n)
		defer wait.Spawn(t.Context(), func(ctx context.Context) {
			for _, err := range watcher.Watch(ctx, client.WatchQuery{Filter: chain.Filter{Workspace: "default"}}) {
				if err != nil && ctx.Err() == nil {
					t.Error(err)
				}
			}
		})()
		alarm := func() bool { return problemsFor(t, olga, n, health.CodeRunningOut) != "" }
		t.Within(10*time.Second, alarm)
		issue(t, n, next, "rita", time.Hour)
		credentials.Store(&client.Credential{Token: next.text()})
		if t.Within(time.Minute, alarm) {
			t.Error(problemsFor(t, olga, n, health.CodeRunningOut))
		}
	})
}

func TestShortGrantOfABusySubmitterShows(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		n := startWithPeople(t, 1)[0]
		_, err := as(t, olga, n).GrantFor(t.Context(), "rita", "submitter", "", 20*time.Second)
		t.Must(err)
		shows := func() bool {
			refusal(t, rita, n)
			return strings.Contains(problemsFor(t, olga, n, health.CodeRunningOut), `"submitter" of rita expires`)
		}
		if !t.Within(20*time.Second, shows) {
			t.Error("the grant ends without notice")
		}
	})
}

// The cluster clears tokens away once 500 are from one issuer.
func TestClearedTokenIdentifiesItsSender(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		const lapsed, revoked token = "lapsedtoken", "revokedtoken"
		n := startWithPeople(t, 1)[0]
		issue(t, n, lapsed, "shop", time.Second)
		issue(t, n, revoked, "shop", time.Second)
		t.Await(func() error { return lacking(string(refusal(t, revoked, n)), []string{"expired"}) })
		_, err := as(t, olga, n).RevokeToken(t.Context(), string(revoked))
		t.Must(err)
		issued := 0
		listed := func() bool {
			_, ok := n.Process().View().Gates().Token(string(lapsed))
			return ok
		}
		fill := func() bool {
			issued++
			issue(t, n, token(fmt.Sprint("filling", issued)), "rita", time.Second)
			return !listed()
		}
		for issued < 490 {
			fill()
		}
		if t.Within(5*time.Second, func() bool { return !listed() }) || fill() {
			t.Fatal("the token is gone before it is in the way")
		}
		if !t.Within(time.Minute, fill) {
			t.Fatal("the token stays")
		}

		expect := func(k token, want api.Reason) {
			t.Helper()
			t.Await(func() error { return lacking(string(refusal(t, k, n)), []string{string(want)}) })
		}
		expect(lapsed, api.CredentialExpired)
		n.Stop()
		t.Start(n)
		expect(lapsed, api.CredentialExpired)
		expect(revoked, api.CredentialUnknown)

		if _, err := as(t, rita, n).RevokeToken(t.Context(), string(lapsed)); api.CodeOf(err) != api.NotFound {
			t.Errorf("a reader revokes another's token: %v", err)
		}
		sequence, err := as(t, olga, n).RevokeToken(t.Context(), string(lapsed))
		t.Must(err)
		entry, err := as(t, olga, n).Get(t.Context(), sequence)
		t.Must(err)
		t.Must(lacking(string(entry.Envelope.Payload), []string{"olga", string(lapsed)}))
		expect(lapsed, api.CredentialUnknown)
	})
}

func TestCutOffNodeSendsANewTokenOn(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		const renewed token = "renewedtoken"
		nodes := startWithPeople(t, 3)
		heal := t.Cut(nodes[0], nodes[1:]...)
		if !t.Within(time.Minute, func() bool { return nodes[0].Ready() != nil }) {
			t.Fatal("the node that is cut off stays ready")
		}
		t.Await(nodes[1].Ready)
		issue(t, nodes[1], renewed, "shop", time.Hour)
		_, err := as(t, renewed, nodes...).Append(t.Context(), eventsOf("default", 1)[0])
		t.Must(err)
		heal()
		t.Await(nodes[0].Ready)
		if reason := refusal(t, "unknowntoken", nodes[0]); reason != api.CredentialUnknown {
			t.Errorf("a node that is up to date refuses an unknown token with %q", reason)
		}
	})
}
