package client

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/exonode/exonode/api"
)

// TestUnknownOutcomeStays checks that later refusals don't hide that an earlier attempt may have taken effect.
func TestUnknownOutcomeStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := New(Config{Addresses: []string{"127.0.0.1:1"}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		attempts := 0
		_, err = try(t.Context(), c.Reader, idempotent, func(context.Context, *endpoint) (struct{}, error) {
			if attempts++; attempts == 1 {
				return struct{}{}, &api.Error{Code: api.UnknownOutcome}
			}
			return struct{}{}, &api.Error{Code: api.NoLeader}
		})
		if api.CodeOf(err) != api.UnknownOutcome || attempts < 2 {
			t.Errorf("after %d attempts, the error is %v", attempts, err)
		}
	})
}
