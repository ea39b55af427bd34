package rotation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/transport"
)

// renewedPrefix starts the text of a secret that replaces another. The first secret of a cluster is in no
// record, so only this shows that it is the older one. The remaining digits have 221 random bits.
const renewedPrefix = "exosecret1renewed"

// NewSecret returns a secret for a cluster that already had one.
func NewSecret() (transport.Secret, error) {
	s, err := transport.NewSecret()
	if err != nil {
		return s, err
	}
	return transport.ParseSecret(renewedPrefix + s.Reveal()[len(renewedPrefix):])
}

// Renewed reports whether a secret is from NewSecret.
func Renewed(s transport.Secret) bool { return strings.HasPrefix(s.Reveal(), renewedPrefix) }

// hasGap reports whether a secret was replaced without its fingerprint, as by a restore. Only then is a secret
// that isn't Renewed taken for the first one: it may also be from a later rotation by an earlier release.
func hasGap(generation uint64, retired []string) bool { return uint64(len(retired)) < generation }

// The methods of the auth.decision entries that concern the secret.
const (
	// MethodRotate records who rotated it. The resource is "generation N".
	MethodRotate = "rotate-secret"
	// MethodRecord records a node's state, in the form of State.Record.
	MethodRecord = "cluster-secret"
)

// Record returns the resource and the reason of an entry that describes a state. It has only fingerprints.
func (s State) Record() (resource, reason string, err error) {
	secret, err := transport.ParseSecret(s.Secret)
	if err != nil {
		return "", "", err
	}
	resource = fmt.Sprintf("generation %d %s", s.Generation, secret.Fingerprint())
	if Renewed(secret) {
		resource += " renewed"
	}
	return resource, strings.Join(append([]string{"retired"}, s.Retired...), " "), nil
}

// History is what a chain says about its cluster's secrets. A restore has nothing else to judge a cluster
// file by. The zero value means that the secret was never rotated.
type History struct {
	// Newest is the generation of the newest rotation, and Recorded that of Current.
	Newest   Generation `json:"newest,omitzero"`
	Recorded Generation `json:"recorded,omitzero"`
	// Current is the fingerprint of the newest recorded secret. Renewed is set if that is from NewSecret.
	Current string `json:"current,omitempty"`
	Renewed bool   `json:"renewed,omitempty"`
	// Retired has fingerprints, sorted.
	Retired []string `json:"retired,omitempty"`
}

// Generation orders secrets. It includes the epoch, since restores by earlier releases begin a new count.
type Generation struct {
	Epoch  uint64 `json:"epoch"`
	Number uint64 `json:"number"`
}

func (g Generation) before(other Generation) bool {
	return cmp.Or(cmp.Compare(g.Epoch, other.Epoch), cmp.Compare(g.Number, other.Number)) < 0
}

// Add adds an allowed auth.decision entry. It ignores those about other things.
func (h *History) Add(epoch uint64, method, resource, reason string) {
	g := Generation{Epoch: epoch}
	if method != MethodRotate && method != MethodRecord {
		return
	}
	if _, err := fmt.Sscanf(resource, "generation %d", &g.Number); err != nil {
		return
	}
	if h.Newest.before(g) {
		h.Newest = g
	}
	words := strings.Fields(resource)
	if method != MethodRecord || len(words) < 3 {
		return
	}
	h.Retired = union(h.Retired, strings.Fields(strings.TrimPrefix(reason, "retired"))...)
	if !g.before(h.Recorded) && !slices.Contains(h.Retired, words[2]) { // a member that was down records an older state
		h.Recorded = g
		h.Current = words[2]
		h.Renewed = slices.Contains(words[3:], "renewed")
	}
}

func union(a []string, b ...string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// Complete reports whether Retires knows of all rotations. Earlier releases record no fingerprints.
func (h History) Complete() bool { return !h.Recorded.before(h.Newest) }

// Retires reports whether a secret was retired before the chain's end.
func (h History) Retires(s transport.Secret) bool {
	// A node of an earlier release records a rotation, but no fingerprints.
	replaced := h.Current == s.Fingerprint() && h.Newest.Epoch == h.Recorded.Epoch && h.Newest.Number > h.Recorded.Number
	first := hasGap(h.Recorded.Number, h.Retired) && h.Renewed && !Renewed(s) && h.Complete()
	return replaced || first || slices.Contains(h.Retired, s.Fingerprint())
}

// Continue returns the state of a restored cluster whose founder starts with a secret that isn't retired. If
// that is not the chain's newest secret, it is a later one, which retires the other.
func (h History) Continue(s transport.Secret) State {
	state := State{Generation: h.Newest.Number, Secret: s.Reveal(), Retired: h.Retired}
	switch {
	case h.Current == s.Fingerprint():
		return state
	case h.Current != "":
		state.Retired = union(state.Retired, h.Current)
	case !Renewed(s):
		return State{} // nothing is known that a node could enforce
	}
	state.Generation++
	return state
}
