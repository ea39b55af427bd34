package server

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"connectrpc.com/connect"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

type idleStream struct{ connect.StreamingHandlerConn }

func (idleStream) Receive(any) error { return nil }
func (idleStream) Send(any) error    { return nil }

// TestOldBackups plays the calls of released programs. The letter e is a watch that meets an expired payload, l one that
// meets a lost payload, and r one that resumes with an epoch. L is a listing.
func TestOldBackups(t *testing.T) {
	procedures := map[rune]string{'L': "/exonode.v1.LedgerService/List"}
	for procedure, letter := range callLetters {
		procedures[rune(letter[0])] = procedure
	}
	const released = "grpc-go-connect/1.21.1 (go1.26.0)"
	for _, test := range []struct{ name, agent, calls, want string }{
		{"79cdd75, expired", released, "SIHHCWWeHCWW", "resume, upgrade"},
		{"79cdd75, with --node and an older file", released, "SSIHHCWWWeHCWW", "resume, upgrade"},
		{"lost", released, "SIHHCWWlHCW", "upgrade"},
		{"a88cfd9c, expired", released, "SIHHCWWe", ""},
		{"a88cfd9c, expired and redacted meanwhile", released, "SIHHCWWeHCWrWHCW", "resume"},
		{"redacted meanwhile", released, "SIHHCWWWHCWW", ""},
		{"today's", "exonode-go/0.2.0 rules/6", "SIHHCWWlHCWW", ""},
		{"a reader", released, "SIHeHWHlHCWW", ""},
		{"a shared connection", released, "SIHHCWWlLHCW", ""},
	} {
		ctx := context.WithValue(t.Context(), dialogueKey{}, new(dialogue))
		var got []string
		for _, call := range test.calls {
			procedure, unusual := procedures[call], strings.ContainsRune("elr", call)
			if unusual {
				procedure = procedures['W']
			}
			d := noteCall(ctx, procedure, http.Header{"User-Agent": {test.agent}})
			if d == nil || procedure != procedures['W'] {
				continue
			}
			w, req, entry := &oldWatch{StreamingHandlerConn: idleStream{}, dialogue: d}, new(exonodev1.WatchRequest), &exonodev1.Entry{Sequence: 7}
			switch call {
			case 'e':
				entry.Expired = true
			case 'l':
				entry.Lost = 9
			case 'r':
				req.Epoch = new(uint64)
			}
			if w.Receive(req) != nil {
				got = append(got, "upgrade")
			} else if w.Send(&exonodev1.WatchResponse{Entries: []*exonodev1.Entry{entry}}) != nil {
				got = append(got, "resume")
			}
		}
		if strings.Join(got, ", ") != test.want {
			t.Errorf("%s: told %q, want %q", test.name, got, test.want)
		}
	}
}
