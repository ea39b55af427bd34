package main

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
)

// TestWatchRequests checks that each request is printed once, despite an outage and a failing command.
func TestWatchRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out, notes strings.Builder
		a := &app{stdout: &out, stderr: &notes, timeout: time.Second}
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
		var notified []uint64
		err := a.watchRequests(t.Context(), list, func(_ context.Context, n *notice) error {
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
request 2 by ci: app.deploy; it lacks 1 approval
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
	a := &app{stderr: &out}
	err := a.runFor(t.Context(), `printf '%s %s\n' "$EXONODE_REQUEST" "$EXONODE_REQUEST_SUBJECT"; cat`, newNotice(client.Request{Sequence: 7, Subject: subject + "\x00"}))
	line, input, _ := strings.Cut(out.String(), "\n")
	var got notice
	if err := errors.Join(err, json.Unmarshal([]byte(input), &got)); err != nil || line != "7 "+subject+`\x00` || got.Subject != subject+"\x00" {
		t.Errorf("%s: %v", &out, err)
	}
}
