package node

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/transport"
)

func TestKeysOfRetries(t *testing.T) {
	refused := &transport.RemoteError{Code: transport.CodeRefused}
	for _, test := range []struct {
		name      string
		failure   error
		failsFor  time.Duration
		wantError error
	}{
		{"closed connection", transport.ErrInterrupted, time.Second, nil},
		{"reconnecting", transport.ErrUnreachable, time.Second, nil},
		{"down", transport.ErrUnreachable, 2 * reconnectTime, transport.ErrUnreachable},
		{"refusal", refused, time.Millisecond, refused},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			m := &maintenance{nodeKey: func(context.Context, string, int) (keyProgress, error) {
				if time.Since(start) < test.failsFor {
					return keyProgress{}, test.failure
				}
				return keyProgress{}, nil
			}}
			if _, err := m.keysOf(t.Context(), "n2"); !errors.Is(err, test.wantError) {
				t.Errorf("%s: got %v, want %v", test.name, err, test.wantError)
			}
		})
	}
}
