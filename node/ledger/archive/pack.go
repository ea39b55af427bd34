package archive

import (
	"slices"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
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
	// headersLost: all that it lacks is recorded as lost, but that includes headers, without which it can't be rewritten.
	headersLost
	// surplus: it has all that it should, but may also have envelopes that are gone.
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

	// tags identifies the objects that were last checked. checked is the time of that check, and is zero if it took
	// place before the node started. known is what could be absent then.
	tags    string
	checked time.Time
	known   absenceReasons
	// since is when the pack was first found in another state than verified.
	since time.Time
	// fault says why the pack is wrong, and faults where. stale is set if another check may have another result.
	fault  *segments.ArchiveError
	faults []segments.Fault
	stale  bool
	// harmless is set if the pack was verified before, and none of its envelopes has gone since. lost is set if it lacks
	// something that is recorded as lost.
	harmless, lost bool
	// erased has the payloads of this chain that a leftover lacks.
	erased []chain.Erasable

	// retries has the failures of each kind of correction.
	retries [dropVersions + 1]retryState
}

// absenceReasons stands for the reasons for which parts of a pack may be absent.
type absenceReasons struct {
	expiry           *chain.Expiry
	redacted, losses int
}

// doubtful reports whether the pack needs a check before the archive can be said to agree with the chain.
func (p *pack) doubtful() bool {
	changed := p.state == unchecked && p.stub != nil && p.tags != p.Tags()
	mayBeRight := p.state == wrong && p.stale
	return changed || mayBeRight
}

// erasedElsewhere reports whether the pack was written without payloads that this chain still has. Damage doesn't do
// that, but a redaction or a sweep does: one that this node has yet to apply, or one of another history.
func (p *pack) erasedElsewhere() bool {
	return p.state == wrong && slices.ContainsFunc(p.faults, func(f segments.Fault) bool { return f.Erased })
}

func isDamage(f segments.Fault) bool { return !f.Erased }

// ours reports whether the pack stands for entries of this node's chain, so that they need no other pack.
func (p *pack) ours() bool {
	return p.state == unchecked || p.state == wrong || p.state == headersLost || p.complete()
}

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
	r.err = err
	if r.since.IsZero() {
		r.since = now
	}
	if age := now.Sub(r.since); age > leaderDelay {
		r.until = now.Add(min(age/4, 10*time.Minute))
	}
	return r
}
