package node

import (
	"fmt"
	"strings"
	"testing"

	"github.com/exonode/exonode/internal/text/wording"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/transport"
)

// The programs of release a88cfd9c match the texts in this file, so these texts must not change.

// TestAdmissionSentence checks the text from which a released node learns that its admission waits for approval.
func TestAdmissionSentence(t *testing.T) {
	err := remoteError(awaitsAdmission(12))
	if !strings.Contains(err.Error(), "its admission requires approval: request 12 (") || oldAdmission(err) != 12 {
		t.Errorf("got request %d from %q", oldAdmission(err), err)
	}
	if got := oldAdmission(remoteError(fmt.Errorf("%w: %w", membership.ErrUnavailable, acts.WaitsFor("its removal", 12)))); got != 0 {
		t.Errorf("another error names request %d", got)
	}
}

// TestIncompatibleSentence checks the start of a warning, from which a released `exonode status` learns of other builds.
func TestIncompatibleSentence(t *testing.T) {
	var m mismatches
	m.note("n2", true, &transport.PeerBuildError{InForce: 5, Newest: 4})
	const want = "node n2 runs an incompatible build (it supports rules up to version 4, but version 5 is in force)."
	if got := wording.Incompatible("n2", m.peers["n2"].why); got != want {
		t.Errorf("got %q", got)
	}
}
