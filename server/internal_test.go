package server

import (
	"bytes"
	"context"
	"encoding/base64"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/server/internal/guarded"
)

// The tests in this file use unexported code: a watch without a connection, so that it can run in
// virtual time, and the decoder of page tokens.

// emptyChain is a node whose chain has one entry and never grows.
type emptyChain struct{ Node }

func (emptyChain) Await(context.Context, Consistency) (uint64, error) { return 1, nil }
func (emptyChain) Grown(uint64) <-chan struct{}                       { return nil }
func (emptyChain) Head(context.Context) (Head, error) {
	return Head{Head: chain.Head{Size: 1}}, nil
}

// TestWatchHeartbeat checks that an idle watch sends its head at once, and then at the requested
// interval.
func TestWatchHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		began := time.Now()
		var at []time.Duration
		err := runWatch(ctx, newGuardedNode(&Config{Node: emptyChain{}, Access: open{}}, nil), newWatchers(emptyChain{}, new(tracker)), &exonodev1.WatchRequest{SequenceFrom: 1, Heartbeat: durationpb.New(3 * time.Second)}, false, func(m *exonodev1.WatchResponse) error {
			if m.GetHead().GetSize() != 1 || m.GetNextSequence() != 1 || len(m.GetEntries()) != 0 {
				t.Errorf("heartbeat %v", m)
			}
			at = append(at, time.Since(began))
			if len(at) == 4 {
				cancel()
			}
			return nil
		})
		if err != context.Canceled {
			t.Errorf("ended with %v", err)
		}
		for i, d := range at {
			if want := time.Duration(i) * 3 * time.Second; d != want {
				t.Errorf("heartbeat %d after %v, want %v", i, d, want)
			}
		}
	})
}

// FuzzPageToken checks that a token is accepted only if the server created it, and only for the
// same listing.
func FuzzPageToken(f *testing.F) {
	f.Add("agent.*", true, uint64(3), uint64(9), "")
	f.Add("", false, uint64(0), uint64(0), base64.RawURLEncoding.EncodeToString(bytes.Repeat([]byte{1}, bareTokenSize)))
	f.Fuzz(func(t *testing.T, kind string, reverse bool, next, size uint64, forged string) {
		l := listing{filter: chain.Filter{Kind: kind}, reverse: reverse}
		want := page{next: next, Position: guarded.Position{Size: size, Epoch: size % 3, Bare: size%3 == 0 && reverse}}
		token := l.token(want)
		got, err := l.parse(token)
		if err != nil || got != want {
			t.Fatalf("parse(token(%+v)) = %+v, %v", want, got, err)
		}
		other := l
		other.filter.Kind += "x"
		if _, err := other.parse(token); err == nil {
			t.Fatal("another listing took the token")
		}
		if got, err := l.parse(forged); err == nil && l.token(got) != forged {
			t.Fatalf("%q is another form of %q", forged, l.token(got))
		}
	})
}

// TestPageTokenCoversEveryFilter checks that a listing refuses the token of one whose filter differs in any field.
func TestPageTokenCoversEveryFilter(t *testing.T) {
	base := listing{filter: chain.Filter{Subject: "order/7"}}
	token := base.token(page{next: 3, Position: guarded.Position{Size: 9}})
	for _, field := range api.FilterFields() {
		other := base
		switch v := field.Value(&other.filter).(type) {
		case *string:
			*v += "x"
		case *int64:
			*v++
		case *chain.Decision:
			*v++
		case api.FilterSequence:
			*v.IsSet = true
		}
		if _, err := other.parse(token); err == nil {
			t.Errorf("a listing with another %s took the token", field.Name)
		}
	}
}

// TestPageTokensOfRelease checks that a listing continues during an upgrade. Commit 4c3aa112 issues these tokens.
func TestPageTokensOfRelease(t *testing.T) {
	for want, filter := range map[string]chain.Filter{
		"AgAAAAAAAAADAAAAAAAAAAkAAAAAAAAAAeluGnfWplMLDBGUUzCH1TI": {Workspace: "shop", Kind: "order.*", Source: "till", Principal: "ana", TimeFrom: 1, TimeTo: 2},
		"AgAAAAAAAAADAAAAAAAAAAkAAAAAAAAAARCbC0Rd-IZP4zUIfy9JXlg": {Subject: "order/7", IDPrefix: "r-", Text: "a", Where: "b", Verdict: chain.Warn, EventTimeFrom: 3, EventTimeTo: 4, HasCause: true},
		"AgAAAAAAAAADAAAAAAAAAAkAAAAAAAAAAWbh50wIFZcEfrVTC955eOo": {Actor: "u7"},
	} {
		l := listing{filter: filter, from: 1, to: 8, reverse: true}
		if got := l.token(page{next: 3, Position: guarded.Position{Size: 9, Epoch: 1}}); got != want {
			t.Errorf("%+v: got %s, want %s", filter, got, want)
		}
	}
}
