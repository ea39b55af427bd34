package client

import (
	"context"
	"errors"
	"testing"
)

// TestAttachAfterClose checks that a call's context has ended before the call begins. If it ended a moment
// later, a quick call could still succeed.
func TestAttachAfterClose(t *testing.T) {
	var c Client
	closed, stop := context.WithCancel(t.Context())
	stop()
	c.ctx = closed
	ctx, cancel := c.attach(t.Context())
	defer cancel()
	if cause := context.Cause(ctx); !errors.Is(cause, ErrClosed) {
		t.Errorf("the context's cause is %v, want ErrClosed", cause)
	}
}
