// Package rotation decides which cluster secret is in force. Members merge their states, so they agree
// in whatever order they learn of rotations. It does no I/O: package node stores and exchanges the states.
package rotation

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/exonode/exonode/transport"
)

// State is what a node knows about rotations. The zero value means none. It contains the secret, so it must
// never be logged, or enter the chain.
type State struct {
	// Generation counts the rotations, and Secret is the text of the newest secret.
	Generation uint64 `json:"generation,omitempty"`
	Secret     string `json:"secret,omitempty"`
	// Retired has the fingerprints of all earlier secrets, sorted.
	Retired []string `json:"retired,omitempty"`
	// After is where the chain ended before the newest rotation. A node that hasn't come this far may still
	// trust a removed member or a retired key, so it must not pass Secret on.
	After Position `json:"after,omitzero"`
}

// Position is the end of a chain. It includes the epoch, since a recovery can shorten the chain.
type Position struct {
	Epoch uint64 `json:"epoch"`
	Size  uint64 `json:"size"`
}

// Before reports whether p precedes q.
func (p Position) Before(q Position) bool {
	return cmp.Or(cmp.Compare(p.Epoch, q.Epoch), cmp.Compare(p.Size, q.Size)) < 0
}

// Errors of Rotate. Nothing has changed.
var (
	// ErrNotCurrent means that the caller must present the secret in force.
	ErrNotCurrent = errors.New("the cluster file does not have the cluster's current secret")
	// ErrUsed means that the caller must choose another new secret.
	ErrUsed = errors.New("the new secret has been used before")
)

// InForce returns the secret of a node that was started with the secret file. A file that the state doesn't
// know is newer than the state: the node missed a rotation, and was then given the new file. The exception is
// a cluster's first secret, which is unknown after a restore with a new one.
func (s State) InForce(file transport.Secret) (transport.Secret, error) {
	first := hasGap(s.Generation, s.Retired) && strings.HasPrefix(s.Secret, renewedPrefix) && !Renewed(file)
	if !first && !slices.Contains(s.Retired, file.Fingerprint()) {
		return file, nil
	}
	return transport.ParseSecret(s.Secret)
}

// Rotate returns the state in which next replaces current, on a node that was started with the secret file.
// end is the end of the cluster's chain. Repeating a rotation changes nothing.
func (s State) Rotate(file, current, next transport.Secret, end Position) (State, error) {
	if done, err := s.Check(file, current, next); done || err != nil {
		return s, err
	}
	return Merge(s, State{Generation: s.Generation + 1, Secret: next.Reveal(), Retired: []string{current.Fingerprint()}, After: end})
}

// Check returns the error that Rotate would. done is set if next has already replaced current.
func (s State) Check(file, current, next transport.Secret) (done bool, err error) {
	inForce, err := s.InForce(file)
	switch {
	case err != nil:
		return false, err
	case next.Equal(current), slices.Contains(s.Retired, next.Fingerprint()):
		return false, ErrUsed
	case next.Equal(inForce) && slices.Contains(s.Retired, current.Fingerprint()):
		return true, nil
	case !current.Equal(inForce):
		return false, ErrNotCurrent
	}
	return false, nil
}

// Merge combines two states. It is commutative, associative and idempotent. Of two concurrent rotations, one
// wins everywhere, and the other's secret is retired.
func Merge(a, b State) (State, error) {
	if cmp.Or(cmp.Compare(a.Generation, b.Generation), cmp.Compare(a.Secret, b.Secret)) < 0 {
		a, b = b, a
	}
	if a.After.Before(b.After) {
		a.After = b.After
	}
	a.Retired = slices.Concat(a.Retired, b.Retired)
	if b.Secret != "" && b.Secret != a.Secret {
		loser, err := transport.ParseSecret(b.Secret)
		if err != nil {
			return State{}, err
		}
		a.Retired = append(a.Retired, loser.Fingerprint())
	}
	slices.Sort(a.Retired)
	a.Retired = slices.Compact(a.Retired)
	return a, nil
}
