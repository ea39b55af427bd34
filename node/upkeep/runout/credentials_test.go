package runout

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
)

var lives = []time.Duration{time.Minute, time.Hour, 30 * day, 90 * day, 3650 * day}

// The healthy side: the old token is in use up to the last moment before its last quarter, and is never revoked.
func TestTokenReplacedInTimeNeverShows(t *testing.T) {
	for _, life := range lives {
		for _, nextIsUsed := range []bool{true, false} {
			w := newWorld(t)
			step := life / 100
			current := w.issue("shop", life)
			for range 74 {
				w.pass(step)
				w.use(current)
				w.shows()
			}
			next := w.issue("shop", life)
			for range 74 {
				w.pass(step)
				if nextIsUsed {
					w.use(next)
				}
				w.shows()
			}
		}
	}
}

func TestTokenShowsInItsLastQuarter(t *testing.T) {
	for _, life := range lives {
		w := newWorld(t)
		id := w.issue("shop", life)
		w.issue("olga", life) // nobody uses this one
		w.use(id)
		lead := min(life/4, 30*day)
		w.pass(life - lead - time.Second)
		w.shows()
		w.pass(time.Second)
		item := w.shows("token shop")[0]
		w.says(item, id, "expires at", "`exonode token replace "+id+" --ttl ", "approved", "`exonode token revoke "+id+"`")
		if !item.Expires.Equal(beginning.Add(life)) {
			t.Errorf("it expires at %v", item.Expires)
		}
		w.pass(lead)
		w.says(w.shows("token shop")[0], "expired at", "`exonode token issue shop --ttl ", "once it is valid")
		w.pass(7*day + time.Second)
		w.shows()
	}
}

func TestSuccessorMustTakeOver(t *testing.T) {
	w := newWorld(t)
	old := w.issue("shop", 90*day)
	w.use(old)
	w.pass(70 * day)
	w.says(w.shows("token shop")[0], "--ttl 90d")
	next := w.issue("shop", 90*day)
	w.pass(day)
	w.says(w.shows("token shop")[0], "Put token "+next) // nobody has put the new one in place

	w.use(next) // someone tries it, but the application goes on with the old one
	w.pass(time.Hour)
	w.use(old)
	w.pass(time.Hour)
	w.shows("token shop")

	w.use(w.issue("shop", 90*day))
	w.pass(time.Second)
	w.use(old) // a program that switches compares the two
	w.pass(time.Minute)
	w.shows()
}

func TestHandOverIsForGood(t *testing.T) {
	w := newWorld(t)
	w.use(w.issue("shop", 100*time.Hour))
	var current string
	for range 200 { // shorter tokens replace it, and each other
		w.pass(30 * time.Minute)
		current = w.issue("shop", time.Hour)
		w.use(current)
		w.shows()
	}
	w.pass(50 * time.Minute)
	w.says(w.shows("token shop")[0], current)
	w.revoke(current) // the service is retired
	w.shows()
}

func TestAnotherJobsTokenIsNoSuccessor(t *testing.T) {
	w := newWorld(t)
	issue := func(id, name string, ttl time.Duration) {
		w.act("ann", catalog.AuthTokenIssue{TokenID: id, AgentID: "shop", CredentialName: name, TTLSecs: int64(ttl / time.Second), TokenHash: strings.Repeat("0", 64)})
	}
	issue("monthly00", "monthly report", 90*day)
	w.use("monthly00")
	issue("other0000", "till", 400*day)
	w.pass(80 * day)
	w.says(w.shows("token shop")[0], "monthly00")
}

func TestTokensOfThoseWhoLeftDontShow(t *testing.T) {
	w := newWorld(t)
	w.use(w.issue("shop", 90*day))
	w.use(w.issue("nobody", 90*day))
	w.pass(80 * day)
	w.shows("token shop")
	w.act("bob", catalog.AuthSuspend{Principal: "shop"})
	w.shows()
}

func TestUnknownIssueTime(t *testing.T) {
	w := newWorld(t)
	id := w.issue("shop", 100*time.Hour)
	w.times[len(w.times)-1] = time.Time{} // the archive is down
	w.use(id)
	w.pass(74 * time.Hour)
	w.shows()
	w.pass(time.Hour)
	w.shows("token shop")
}

func TestSessionShowsOnlyIfAJobStillUsesIt(t *testing.T) {
	w := newWorld(t)
	finished := w.signIn()
	running := w.signIn()
	w.pass(44 * time.Minute)
	w.use(finished)
	w.pass(2 * time.Minute)
	w.shows()
	w.use(running)
	w.says(w.shows("token job")[0], running, "--keep-running")
	w.pass(time.Hour)
	w.shows()
}

func TestClientCertificate(t *testing.T) {
	w := newWorld(t)
	id := w.register("shop", 400*day)
	present := func() {
		w.uses[id] = Use{Certificate: Period{w.now, w.now.Add(90 * day)}}
		w.use(id)
	}
	present()
	w.pass(75*day + time.Hour) // cert-manager renews now
	w.shows()
	w.pass(day)
	w.says(w.shows("client_certificate shop")[0], "Renew the certificate with the same key")
	present()
	w.shows()
	w.pass(302 * day)
	present()
	w.says(w.shows("client_certificate shop")[0], "the registration of", "`exonode token register shop FILE --ttl 400d`")
}

func TestGrants(t *testing.T) {
	for _, c := range []struct {
		role            string
		life, usedUntil time.Duration
		shows           bool
	}{
		{"auditor", 90 * day, day, true},
		{"auditor", 90 * day, -day, false},
		{"auditor", 8 * time.Hour, 7 * time.Hour, false},
		{"submitter", 8 * time.Hour, 7 * time.Hour, true},
		{"submitter", 8 * time.Hour, 5 * time.Hour, false},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			w := newWorld(t)
			id := w.issue("app", 0)
			grant := catalog.AuthGrant{Principal: "app", Role: c.role, Scope: "workspace=shop kind=order", GrantedBy: "ann", TTLSecs: int64(c.life / time.Second)}
			w.act("ann", grant)
			w.now = beginning.Add(c.usedUntil)
			w.use(id)
			w.now = beginning.Add(c.life * 9 / 10)
			if !c.shows {
				w.shows()
				return
			}
			w.says(w.shows("grant app")[0], "`exonode grant add app "+c.role+" --scope 'workspace=shop kind=order' --for ")
			w.act("ann", grant)
			w.shows()
		})
	}
}

func TestNodeCertificates(t *testing.T) {
	w := newWorld(t)
	serving := func(days time.Duration) Certificate {
		return Certificate{What: "the API's certificate", Files: "tls.crt", Period: Period{beginning, beginning.Add(days * day)}, Serves: true}
	}
	client := serving(60)
	client.Serves = false
	w.nodes = []Node{{Name: "n1", Certificates: []Certificate{serving(90)}}, {Name: "n2", Certificates: []Certificate{client, serving(92)}}}
	w.pass(44 * day)
	w.shows()
	w.pass(12 * day)
	w.shows("node_certificate n2")
	w.nodes[1].Certificates = w.nodes[1].Certificates[1:]
	w.pass(28 * day)
	w.shows("node_certificate n1", "node_certificate n2") // n2 still serves in a week
	w.pass(day)
	w.says(w.shows("node_certificate n1!", "node_certificate n2!")[0], "tls.crt", "reach no node")
	w.nodes = append(w.nodes, Node{}) // a member that hasn't reported
	w.shows("node_certificate n1", "node_certificate n2")
}

func TestRoutineRenewalRaisesNothing(t *testing.T) {
	for life, shown := range map[time.Duration]time.Duration{
		day: 6 * time.Hour, 90 * day: 14 * day, 365 * day: 14 * day, 3650 * day: 30 * day,
	} {
		w := newWorld(t)
		w.nodes = []Node{{Name: "n1", Certificates: []Certificate{{Period: Period{beginning, beginning.Add(life)}}}}}
		w.pass(life - shown - time.Second)
		w.shows()
		w.pass(time.Second)
		w.shows("node_certificate n1")
	}
}
