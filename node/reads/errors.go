package reads

import (
	"context"
	"errors"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/nodeapi"
)

// Optional is how long a duty waits for old entries if it can do without them: a start, the status and metrics.
// A download continues meanwhile, so that the next attempt may find them.
const Optional = 500 * time.Millisecond

// NotAtHand reports whether a read failed only because the entry is damaged, or slow to read.
func NotAtHand(err error) bool {
	return ledger.IsEntryDamage(err) || errors.Is(err, context.DeadlineExceeded)
}

// Error is like nodeapi.StoreError, but lets the caller retry if an entry is not at hand. After a deadline, the
// error thus says what the node was waiting for.
func Error(err error) error {
	if lost, ok := errors.AsType[*chain.LostError](err); ok {
		return nodeapi.Lost(lost)
	}
	if !NotAtHand(err) || errors.As(err, new(*nodeapi.Interrupted)) {
		return nodeapi.StoreError(err)
	}
	hint := "retry, or use another node"
	if ledger.IsArchiveFailure(err) {
		hint = "retry later; `exonode status` shows the archive's problems, and what to do"
	}
	return &api.Error{Code: api.NotReady, Message: err.Error(), Hint: hint, RetryAfterMillis: 200}
}
