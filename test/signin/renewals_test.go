package signin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/credentials"
	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/kit/processes"
)

const (
	renewals = 20
	// Half of a session must outlast an election on a busy machine. Keycloak's ID tokens last as long.
	sessionSeconds = 16
	// lastID is the ID of each sender's last event.
	lastID = "last"
)

// sender is a program that submits an event for each ID that it gets.
type sender struct {
	submit func(id string)
	// finish returns once the program has submitted all events, and has seen them in its watch if it has one.
	finish func()
}

// TestKeycloakRenewals: the relay and the three clients share the file of one login --keep-running. They outlast 20
// renewals and an election, without an error and without losing an event.
func TestKeycloakRenewals(t *testing.T) {
	level.Nightly(t, "keycloak")
	if *keycloakURL == "" {
		t.Skip("run .ci/nightly keycloak")
	}
	r := newRealm(t, "services")
	r.client("job", object{"access.token.lifespan": fmt.Sprint(sessionSeconds)}, object{"publicClient": false, "secret": "s", "serviceAccountsEnabled": true})
	w := start(t, fmt.Sprintf("environment: staging\nsign_in:\n  - {issuer: %q, audience: job, match: {preferred_username: service-account-job}, principal: ci, ttl: %ds}\n",
		r.issuer, sessionSeconds))
	olga := w.founder(t, "olga")
	olga.ok("grant add ci reader", "")
	olga.ok("catalog register app.tick", "")
	auditor := w.follower(t, "credentials/olga.token")

	rotate := func() {
		project(t, filepath.Join(w.dir, "projected"), grant(t, r.issuer, url.Values{"client_id": {"job"}, "client_secret": {"s"}}).ID)
	}
	rotate()
	sidecar := background(t, w.user(t, "pod").command("login --keep-running --id-token-file projected/token --out app.token"))
	const signedIn = "signed in as ci"
	sidecar.await(1, signedIn)
	firstToken, err := os.ReadFile(filepath.Join(w.dir, "app.token"))
	check(t, err)

	app := w.user(t, "app", "EXONODE_TOKEN_FILE="+filepath.Join(w.dir, "app.token"))
	senders := map[string]sender{
		"relay": app.relay(), "go": app.goClient(),
		"python": app.program("python3", "testdata/service.py"), "javascript": app.program("node", "testdata/service.mjs"),
	}
	var ids []string
	submit := func(id string) {
		ids = append(ids, id)
		for _, s := range senders {
			s.submit(id)
		}
	}
	// sendUntil submits events, and rotates the ID token, until the session has been renewed n times.
	events := time.Tick(50 * time.Millisecond)
	rotations := time.Tick(2 * time.Second)
	sendUntil := func(n int) {
		limit := time.After(time.Minute + time.Duration(n)*sessionSeconds*time.Second)
		for sidecar.count(signedIn) <= n {
			select {
			case <-events:
				submit(fmt.Sprint(len(ids)))
			case <-rotations:
				rotate()
			case <-limit:
				t.Fatalf("gave up waiting for renewal %d", n)
			}
		}
	}

	sendUntil(renewals / 2)
	killed, oldTerm := w.leader(t, auditor)
	check(t, w.lab.Kill(killed))
	sendUntil(renewals/2 + 3)
	check(t, w.lab.Start(killed))
	sendUntil(renewals)
	submit(lastID)
	for _, s := range senders {
		s.finish()
	}

	leader, term := w.leader(t, auditor)
	if term <= oldTerm {
		t.Errorf("there was no election: the term is still %d", term)
	}
	for source := range senders {
		until(t, "the last event of "+source, func() bool { return slices.Contains(recorded(t, auditor, chain.Filter{Source: source}), lastID) })
		got := recorded(t, auditor, chain.Filter{Source: source})
		t.Logf("%s: submitted %d events, and the ledger has %d", source, len(ids), len(got))
		if !slices.Equal(got, ids) {
			t.Errorf("the ledger has other events of %s than were submitted", source)
		}
	}
	t.Logf("%d sign-ins; the leader was %s in term %d, and is %s in term %d", sidecar.count(signedIn), killed, oldTerm, leader, term)
	if sidecar.count("error:") > 0 {
		t.Error("a session ended before it was replaced")
	}
	w.user(t, "late", "EXONODE_TOKEN="+string(firstToken)).fails("principal show", "the token (has expired|is unknown)")
	sidecar.stop()
	olga.ok("verify", "")
}

// follower returns a Go client that follows a token file.
func (w *world) follower(t *testing.T, file string) *client.Client {
	cfg := client.Config{Addresses: w.addrs}
	check(t, credentials.Follow(t.Context(), &cfg, credentials.Files{Token: filepath.Join(w.dir, file)}))
	return processes.Client(t, cfg)
}

// leader returns the name of the node that leads, and its term.
func (w *world) leader(t *testing.T, c *client.Client) (name string, term uint64) {
	until(t, "a leader", func() bool {
		for _, n := range w.lab.Nodes() {
			node, err := c.On(n.API)
			check(t, err)
			if s, err := node.Status(t.Context()); err == nil && s.State == "Leader" {
				name = n.Name
				term = s.Term
			}
		}
		return name != ""
	})
	return name, term
}

// recorded returns the IDs of the ledger's entries that match a filter.
func recorded(t *testing.T, c *client.Client, f chain.Filter) (ids []string) {
	for e, err := range c.List(t.Context(), client.ListQuery{Filter: f}) {
		check(t, err)
		ids = append(ids, e.Header.ID)
	}
	return ids
}

// appending returns a sender that appends in a goroutine, so that it delays no other sender. queued is set if a
// relay may keep an event for later.
func appending(t *testing.T, c *client.Client, source string, queued bool) sender {
	ids := make(chan string, 1<<16)
	done := make(chan error, 1)
	go func() {
		defer close(done)
		for id := range ids {
			_, err := c.Append(t.Context(), chain.Event{Source: source, ID: id, Kind: "app.tick", Payload: []byte("{}")})
			accepted := err == nil || queued && api.CodeOf(err) == api.Queued
			if !accepted {
				done <- fmt.Errorf("%s: event %s: %w", source, id, err)
				return
			}
		}
	}()
	finish := func() {
		close(ids)
		check(t, <-done)
	}
	return sender{func(id string) { ids <- id }, finish}
}

func (u *user) relay() sender {
	socket := filepath.Join(u.dir, "relay.sock")
	background(u.t, u.command("relay --data-dir relay --listen unix:"+socket))
	until(u.t, "the relay's socket", func() bool {
		_, err := os.Stat(socket)
		return err == nil
	})
	return appending(u.t, processes.Client(u.t, client.Config{Addresses: []string{"unix:" + socket}}), "relay", true)
}

func (u *user) goClient() sender {
	c := u.follower(u.t, "app.token")
	watched := make(chan error, 1)
	go func() { watched <- watchInOrder(u.t.Context(), c, "go") }()
	s := appending(u.t, c, "go", false)
	finish := func() {
		s.finish()
		check(u.t, <-watched)
	}
	return sender{s.submit, finish}
}

// watchInOrder returns nil once one watch has delivered a source's numbered events, and then its last one.
func watchInOrder(ctx context.Context, c *client.Client, source string) error {
	next := 0
	for e, err := range c.Watch(ctx, client.WatchQuery{Filter: chain.Filter{Source: source}}) {
		if err != nil || e.Header.ID == lastID {
			return err
		}
		if e.Header.ID != fmt.Sprint(next) {
			return fmt.Errorf("the watch delivered event %s, want %d", e.Header.ID, next)
		}
		next++
	}
	return errors.New("the watch has ended")
}

// program runs a script that reads IDs from its standard input, with the client in this checkout.
func (u *user) program(interpreter, script string) sender {
	cmd := exec.CommandContext(u.t.Context(), interpreter, script)
	settings := slices.DeleteFunc(slices.Clone(u.env), func(v string) bool { return !strings.HasPrefix(v, "EXONODE_") })
	cmd.Env = slices.Concat(os.Environ(), settings, []string{"PYTHONPATH=../../python", "PYTHONDONTWRITEBYTECODE=1"})
	stdin, err := cmd.StdinPipe()
	check(u.t, err)
	background(u.t, cmd)
	submit := func(id string) {
		if _, err := io.WriteString(stdin, id+"\n"); err != nil {
			u.t.Fatalf("%s has ended: %v", script, err)
		}
	}
	finish := func() {
		check(u.t, stdin.Close())
		check(u.t, cmd.Wait())
	}
	return sender{submit, finish}
}
