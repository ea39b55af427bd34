package server

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
)

// `exonode backup` of 79cdd75 calls an expired or lost payload missing, and that of a88cfd9c a lost one. Neither sends
// its version, but each makes a fixed series of calls on a connection of its own. After it has read all entries, it asks
// for a newer checkpoint only if it can't explain an absent payload. It is then about to fail, and prints a node's error
// instead of its own. No other call is ever refused.

// callLetters abbreviates the calls of those backups.
var callLetters = map[string]string{
	exonodev1connect.ClusterServiceStatusProcedure:       "S",
	exonodev1connect.AccessServiceWhoAmIProcedure:        "I",
	exonodev1connect.LedgerServiceHeadProcedure:          "H",
	exonodev1connect.LedgerServiceGetCheckpointProcedure: "C",
	exonodev1connect.LedgerServiceWatchProcedure:         "W",
}

// oldBackupCalls matches the calls of a backup up to its watch for the newer checkpoint's last entry. The group is a
// repetition of that watch.
var oldBackupCalls = regexp.MustCompile(`^SS?IHHCW{3,4}HCW(W?)$`)

// maxCalls is the length of the longest match.
const maxCalls = 14

// notBackup replaces a connection's calls once they can't be those of such a backup.
const notBackup = "-"

// dialogue is what has happened on a connection.
type dialogue struct {
	mu    sync.Mutex // guards the fields below
	calls string
	// expired and lost are entries that were sent without their payload, or 0.
	expired, lost uint64
}

type dialogueKey struct{}

// noteCall adds a call to its connection's dialogue. It returns nil if the caller can't be one of those backups.
func noteCall(ctx context.Context, procedure string, h http.Header) *dialogue {
	d, _ := ctx.Value(dialogueKey{}).(*dialogue)
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	letter := callLetters[procedure]
	mayBeBackup := letter != "" && len(d.calls) < maxCalls && d.calls != notBackup
	if !mayBeBackup || !strings.HasPrefix(h.Get("User-Agent"), "grpc-go-connect/") {
		d.calls = notBackup
		return nil
	}
	d.calls += letter
	return d
}

// oldWatch is a watch that may belong to one of those backups.
type oldWatch struct {
	connect.StreamingHandlerConn
	*dialogue
	// probe ends the watch after its first message. a88cfd9c then resumes with the epoch, and 79cdd75 without.
	probe bool
}

// Receive implements connect.StreamingHandlerConn.
func (w *oldWatch) Receive(message any) error {
	if err := w.StreamingHandlerConn.Receive(message); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	match := oldBackupCalls.FindStringSubmatch(w.calls)
	if match == nil {
		return nil
	}
	resumed := match[1] != ""
	switch {
	case w.lost > 0:
		return errTooOld(w.lost, "is recorded as lost")
	case w.expired > 0 && !resumed:
		w.probe = true
	case w.expired > 0 && message.(*exonodev1.WatchRequest).Epoch == nil:
		return errTooOld(w.expired, "has expired")
	}
	return nil
}

// Send implements connect.StreamingHandlerConn.
func (w *oldWatch) Send(message any) error {
	w.mu.Lock()
	for _, e := range message.(*exonodev1.WatchResponse).GetEntries() {
		if e.GetLost() > 0 {
			w.lost = e.GetSequence()
		} else if e.GetExpired() {
			w.expired = e.GetSequence()
		}
	}
	w.mu.Unlock()
	if err := w.StreamingHandlerConn.Send(message); err != nil || !w.probe {
		return err
	}
	return &api.Error{Code: api.NotReady, Message: "the node has ended the watch", Hint: "resume it"}
}

func errTooOld(seq uint64, fate string) error {
	return &api.Error{
		Code:    api.Precondition,
		Message: fmt.Sprintf("this build of Exonode is too old: it can't verify entry %d, whose payload %s", seq, fate),
		Hint:    "upgrade exonode; `exonode status` shows the builds that the members run",
	}
}
