package govern

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
)

// TestWatchRequests checks that each request is printed once, despite an outage and a failing command.
func TestWatchRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out, notes strings.Builder
		a := &cli.App{Printer: cli.Printer{Stdout: &out, Stderr: &notes}, Timeout: time.Second}
		request := func(seq uint64) client.Request {
			return client.Request{Sequence: seq, State: "open", Kind: "app.deploy", Actor: "ci", Missing: 1}
		}
		start := time.Now()
		list := func(context.Context) ([]client.Request, error) {
			switch since := time.Since(start); {
			case since < 5*time.Second:
				return []client.Request{request(1)}, nil
			case since < 10*time.Second:
				return nil, &api.Error{Code: api.NoLeader, Message: "no leader"}
			case since < time.Hour:
				return []client.Request{request(1), request(2)}, nil
			}
			return nil, &api.Error{Code: api.Unauthorized}
		}
		name := func(_ context.Context, r client.Request) *client.Request {
			if r.Sequence == 2 {
				r.Subject = "dublin"
			}
			return &r
		}
		var notified []uint64
		err := watchRequests(t.Context(), a, list, name, func(_ context.Context, n *notice) error {
			if n.Subject != "" {
				t.Errorf("scripts get the subject %q, and not the request's", n.Subject)
			}
			if notified = append(notified, n.Sequence); len(notified) == 1 {
				return errors.New("exit status 1")
			}
			return nil
		})
		if api.CodeOf(err) != api.Unauthorized || !slices.Equal(notified, []uint64{1, 2, 1}) {
			t.Errorf("notified of %v, and ended with %v", notified, err)
		}
		if want := `request 1 by ci: app.deploy; it lacks 1 approval
  exonode request approve 1
request 2 by ci: app.deploy dublin; it lacks 1 approval
  exonode request approve 2
`; out.String() != want {
			t.Error(out.String())
		}
		if want := `--exec failed for request 1; will retry: exit status 1
can't list requests; will retry: no leader
connected again
`; notes.String() != want {
			t.Error(notes.String())
		}
	})
}

// TestWatchExec checks that the shell gets a request as data only.
func TestWatchExec(t *testing.T) {
	const subject = `$(echo ran) '; echo "ran`
	var out strings.Builder
	a := &cli.App{Printer: cli.Printer{Stderr: &out}}
	err := runFor(t.Context(), &a.Printer, `printf '%s %s\n' "$EXONODE_REQUEST" "$EXONODE_REQUEST_SUBJECT"; cat`, newNotice(client.Request{Sequence: 7, Subject: subject + "\x00"}, new(client.Request)))
	line, input, _ := strings.Cut(out.String(), "\n")
	var got notice
	if err := errors.Join(err, json.Unmarshal([]byte(input), &got)); err != nil || line != "7 "+subject+`\x00` || got.Subject != subject+"\x00" {
		t.Errorf("%s: %v", &out, err)
	}
}

func TestWatchNamesOperation(t *testing.T) {
	var out strings.Builder
	r := client.Request{Workspace: "system", Kind: "governance.permit", Subject: gates.PermitSubject("prod", "app.deploy", "ci", "web")}
	n := newNotice(r, &r)
	err := runFor(t.Context(), &cli.Printer{Stderr: &out}, `echo "$EXONODE_REQUEST_WORKSPACE/$EXONODE_REQUEST_KIND/$EXONODE_REQUEST_SUBJECT"`, n)
	if err != nil || out.String() != "prod/app.deploy/web\n" || !n.Permit || !strings.Contains(n.Text, ": app.deploy web;") {
		t.Errorf("%s%+v: %v", &out, n, err)
	}
}

func TestWatchRenewsToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &cli.App{Printer: cli.Printer{Stdout: io.Discard, Stderr: io.Discard}, Timeout: time.Second, TokenFile: filepath.Join(t.TempDir(), "token")}
		store := func(token string) {
			if err := os.WriteFile(a.TokenFile, []byte(token), 0o600); err != nil {
				t.Error(err)
			}
		}
		store("exo_old")
		if err := a.Authenticate(new(client.Config)); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		calls, notified := 0, false
		list := func(context.Context) ([]client.Request, error) {
			calls++
			switch token, _ := os.ReadFile(a.TokenFile); {
			case string(token) == "exo_new":
				return []client.Request{{Sequence: 1}}, nil
			case calls == 1:
				return nil, nil
			case calls == 3:
				store("exo_new")
			}
			return nil, &api.Error{Code: api.Unauthorized}
		}
		err := watchRequests(ctx, a, list, func(_ context.Context, r client.Request) *client.Request { return &r }, func(context.Context, *notice) error {
			notified = true
			cancel()
			return nil
		})
		if err != nil || !notified {
			t.Errorf("notified: %t, error %v", notified, err)
		}
	})
}
