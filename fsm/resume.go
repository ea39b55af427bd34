package fsm

import (
	"errors"
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// ReplayVersion is the version of the checks in Replay. Raise it when Replay becomes stricter and
// voters should check their whole chain again: they don't resume from a manifest of another
// version.
const ReplayVersion = 2

// ErrUnfinished means that the newest entry and the next one belong together. Check the next one
// first.
var ErrUnfinished = errors.New("the newest entry is incomplete without the next one")

// Manifest returns a manifest of the entries checked so far, which end at head, with the folded
// state. Root and raft's fields are zero, because a Replay doesn't know them.
func (r *Replay) Manifest(head chain.Head) (*Manifest, error) {
	if r.recovery != nil || r.suspension != nil {
		return nil, ErrUnfinished
	}
	state, err := r.state.encode()
	if err != nil {
		return nil, err
	}
	return &Manifest{
		Rules: rulesOf(r.state.gates.Rules()), ChainID: r.state.genesisID(), Epoch: r.state.epoch, Head: head,
		Digest: chain.StateDigest(state), State: state,
	}, nil
}

// ResumeReplay returns a Replay that continues from the encoded manifest of an earlier one. The
// caller must check that the chain contains the returned head. The new Replay's Report doesn't
// count earlier verdicts. The error wraps ErrManifest.
func ResumeReplay(manifest []byte) (*Replay, chain.Head, error) {
	m, s, err := decodeManifest(manifest)
	if err == nil && m.State == nil {
		err = fmt.Errorf("%w: it has no state", ErrManifest)
	}
	if err != nil {
		return nil, chain.Head{}, err
	}
	return &Replay{state: s, owner: new(gates.Owner), time: m.Head.Time, report: ReplayReport{Entries: m.Head.Size}}, m.Head, nil
}
