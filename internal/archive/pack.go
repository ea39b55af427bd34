package archive

import (
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/ledger/segments"
)

// packState is what this node knows about a pack.
type packState int

const (
	// unchecked: the pack is new, or its objects have changed, or some of its envelopes have gone since its last check.
	unchecked packState = iota
	// headersOnly: its upload has begun, or was interrupted.
	headersOnly
	// ahead: it ends beyond this node's entries.
	ahead
	// foreign: it belongs to another history of the chain.
	foreign
	// wrong: an object is missing, changed or incomplete.
	wrong
	// surplus: it has all that it should, but also envelopes that are gone.
	surplus
	// oldVersions: its objects are right, but their old versions may have envelopes that are gone.
	oldVersions
	// verified: its objects are right, and its payloads have no old versions.
	verified
	packStates
)

// pack is a pack with the result of its last check.
type pack struct {
	Pack
	state packState
	// stub is the stub that the survey found, or nil. It is also nil once a check has replaced that stub.
	stub *segments.Segment
	// named is set once its name has been compared with this node's chain.
	named bool

	// tags identifies the objects that were last checked. checked and expiry are the time and the expiry of that
	// check. checked is zero if it took place before the node started.
	tags    string
	checked time.Time
	expiry  *chain.Expiry
	// since is when the pack was first found in another state than verified.
	since time.Time
	// fault says why the pack is wrong. harmless is set if it was verified before, and none of its envelopes has gone since.
	fault    *segments.ArchiveError
	harmless bool

	// retries has the failures of each kind of correction.
	retries [dropVersions + 1]retryState
}

// ours reports whether the pack stands for entries of this node's chain, so that they need no other pack.
func (p *pack) ours() bool { return p.state == unchecked || p.state == wrong || p.complete() }

// complete reports whether the last check found every entry and envelope that the pack should have.
func (p *pack) complete() bool {
	return p.state == surplus || p.state == oldVersions || p.state == verified
}

// retryState spaces out attempts that have failed for a while. An attempt may cost several requests, and thousands of
// packs may be affected.
type retryState struct {
	err          error
	since, until time.Time
}

// after returns the state after an attempt.
func (r retryState) after(err error, now time.Time) retryState {
	if err == nil || isInterruption(err) {
		return retryState{}
	}
	if r.err = err; r.since.IsZero() {
		r.since = now
	}
	if age := now.Sub(r.since); age > leaderDelay {
		r.until = now.Add(min(age/4, 10*time.Minute))
	}
	return r
}
