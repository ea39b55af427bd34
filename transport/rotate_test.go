package transport_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/transport"
)

func TestSetSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newWorld(t).pair(t)
		next, err := transport.NewSecret()
		if err != nil {
			t.Fatal(err)
		}
		proven := []transport.Class{transport.ClassFetch, transport.ClassJoin}
		var caller transport.Peer
		for _, class := range append(proven, transport.ClassCall) {
			b.Handle(class, "ask", func(_ context.Context, from transport.Peer, _ []byte) ([]byte, error) {
				caller = from
				return nil, nil
			})
		}
		ask := func(want error, classes ...transport.Class) {
			t.Helper()
			<-time.After(time.Second) // the bubble's time: closed connections and backoffs are over
			for _, class := range classes {
				if _, err := a.call(b, class, "ask", ""); !errors.Is(err, want) {
					t.Errorf("%s: got %v, want %v", class, err, want)
				}
			}
		}
		ask(nil, proven...)
		b.SetSecret(next)
		if err := b.Allowed(caller); !errors.Is(err, transport.ErrWrongSecret) {
			t.Errorf("the caller with the old secret: %v", err)
		}
		ask(transport.ErrWrongSecret, proven...)
		ask(nil, transport.ClassCall)
		a.SetSecret(next)
		ask(nil, proven...)
	})
}
