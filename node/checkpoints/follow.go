package checkpoints

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
)

// Errors of Follow, in addition to those for a chain that fails verification.
var (
	// ErrNoAnchor: the policy has no log with the chain's name, or the chain never had the log
	// key or the voters that the policy names. The latter happens if two clusters were created
	// from the same genesis document. The "anchor" is what ties the policy to the chain: that
	// name, log key and voters.
	ErrNoAnchor = errors.New("the trust file does not fit this chain")
	// ErrUnsigned: no checkpoint proves that the chain is the one that the policy's signers
	// know. The keys and voters named in a chain prove nothing: anyone can write them.
	ErrUnsigned = errors.New("no checkpoint in the chain satisfies the trust file")
	// ErrPlace: the policy lacks the size from which to follow, or the voters.
	ErrPlace = errors.New("the chain cannot be followed from the trust file")
	// ErrOlder: the chain ends before the size of the policy or of a given checkpoint.
	ErrOlder = errors.New("the chain is older than the trust file")
	// ErrBroken: the newest checkpoint in the chain is not final according to the earlier ones.
	ErrBroken = errors.New("the chain of trust is broken")
	// ErrNewEpoch: the cluster was restored or recovered. No signer that the policy
	// trusts vouches for the later entries.
	ErrNewEpoch = errors.New("a restore, a recovery or a takeover started a new log")
)

// Followed is the result of Follow.
type Followed struct {
	// Policy is the policy to trust from now on. Origin is the log's name.
	Policy *checkpoint.Policy
	Origin string
	// Signed is the size of the largest checkpoint that satisfies the policy. No trusted
	// signature covers the entries after it.
	Signed uint64
	// Last is the entry of the last checkpoint that was followed, or 0 if the chain has none
	// that is newer than the trust file.
	Last uint64
	// Changes lists the changes from the trust file to Policy, in order.
	Changes []Change
	// Unconfirmed is the entry of the newest log key rotation if no checkpoint confirms it yet,
	// or 0. An unconfirmed key does not count.
	Unconfirmed uint64
	// Entries is the number of verified entries.
	Entries uint64
	// Time is that of the last of them, in Unix nanoseconds.
	Time int64
}

// Change is a change of the trusted keys.
type Change struct {
	// Entry is the sequence of the rotation, or of the checkpoint that confirmed the voters.
	Entry uint64 `json:"entry"`
	// What is "log key" or "voters".
	What string `json:"what"`
}

// chainState is the state of the chain at one size.
type chainState struct {
	logSigners
	root chain.Hash
	// time is that of the newest entry.
	time int64
}

// recorded is a chain.checkpoint entry, with the chain's state at the note's size.
type recorded struct {
	sequence uint64 // 0 if the caller passed the note
	note     *checkpoint.Note
	chainState
}

// logKeyHistory holds the log's keys in order. Trust in one key extends to the next ones once
// the voters have confirmed them.
type logKeyHistory []logKey

type logKey struct {
	public [32]byte
	entry  uint64 // the sequence of the entry that introduced it
}

func (h logKeyHistory) index(key []byte) int {
	return slices.IndexFunc(h, func(k logKey) bool { return bytes.Equal(k.public[:], key) })
}

// advance replaces the log's key in the policy with the given one, unless the policy's is newer.
func (f *Followed) advance(h logKeyHistory, key [32]byte) {
	p := *f.Policy
	p.Logs = slices.Clone(p.Logs)
	to := h.index(key[:])
	for i, l := range p.Logs {
		from := h.index(l.Key.Public)
		if l.Key.Name != f.Origin || l.Key.Type != checkpoint.Log || from < 0 || from >= to {
			continue
		}
		p.Logs[i].Key.Public = key[:]
		for _, k := range h[from+1 : to+1] {
			f.Changes = append(f.Changes, Change{k.entry, "log key"})
		}
	}
	f.Policy = &p
}

// step updates the policy to the keys that a checkpoint confirmed, and retires the previous ones. before is the policy
// before the log's key was advanced.
func (f *Followed) step(r *recorded, before *checkpoint.Policy) error {
	log := checkpoint.Key{Name: r.origin, Type: checkpoint.Log, Public: r.logKey[:]}
	next, err := before.Apply(&checkpoint.Step{Size: r.note.Checkpoint.Size, Time: r.time, Log: log, Voters: keysOf(r.voters)})
	if err != nil {
		return fmt.Errorf("checkpoints: entry %d: %w: %w", r.sequence, ErrPlace, err)
	}
	f.Changes = append(f.Changes, VotersChange(r.sequence, before, next)...)
	f.Policy = next
	f.Last = r.sequence
	return nil
}

// VotersChange returns the change of voters between two policies, at an entry, or nothing if they have the same voters.
func VotersChange(entry uint64, before, after *checkpoint.Policy) []Change {
	equal := func(a, b checkpoint.Key) bool { return a.Equal(&b) }
	if slices.EqualFunc(before.VoterKeys(), after.VoterKeys(), equal) {
		return nil
	}
	return []Change{{entry, "voters"}}
}

// Follow updates a verifier's trusted policy to the voters and log key of the newest
// chain.checkpoint entry. It works offline, from the entries alone, and verifies the whole
// chain: links, tree, envelopes, and what the entries say about voters and keys.
//
// Follow never goes back. It only accepts checkpoints that cover more entries than the policy's
// Size and are final according to the previous policy. Recorded checkpoints have no signatures
// of outside witnesses, so only the policy's group of voters is checked, with the reader's own
// threshold. The policy's other requirements stay in it. A new log key also needs such a
// checkpoint: the signature of the old key is not enough.
//
// At least one checkpoint must satisfy the policy. Otherwise the chain could be anyone's. The
// checkpoints in the chain often cover only its first entries, so the caller can give newer
// ones to NewHistory. They must satisfy the whole policy, with the voters and the log key in force at
// their size. One that satisfies only retired keys must match the chain, but doesn't count as signed.
//
// The source may be a [*verifier.Part]. Follow then skips the checkpoints whose last entry it lacks.
//
// The error wraps one of those above, or comes from opening the chain or from chain.Verify.
func (h *History) Follow(ctx context.Context, trust *checkpoint.Policy, progress func(chain.Progress)) (*Followed, error) {
	if !trust.FollowsSteps() {
		return nil, fmt.Errorf("checkpoints: %w: the trust file has no size or no group %q", ErrPlace, checkpoint.VotersGroup)
	}
	if err := h.complete(ctx, progress); err != nil {
		return nil, err
	}
	c := h.folded
	beside := slices.SortedFunc(slices.Values(h.beside), func(a, b *checkpoint.Note) int { return cmp.Compare(b.Checkpoint.Size, a.Checkpoint.Size) })
	out := &Followed{Policy: trust, Entries: c.entries, Time: c.time}
	for _, l := range trust.Logs {
		if slices.Contains(c.origins, l.Key.Name) {
			out.Origin = l.Key.Name
		}
	}
	switch last := c.origins[len(c.origins)-1]; {
	case out.Origin == "" && slices.ContainsFunc(trust.Logs, func(l checkpoint.PolicyLog) bool { return path.Dir(l.Key.Name) == path.Dir(last) }):
		return nil, fmt.Errorf("checkpoints: %w: it is from another epoch of this ledger, and the chain's log is %s", ErrNoAnchor, last)
	case out.Origin == "":
		return nil, fmt.Errorf("checkpoints: %w: it belongs to another log, and the chain's log is %s", ErrNoAnchor, last)
	case out.Origin != last:
		return nil, fmt.Errorf("checkpoints: %w: %s, after %s; get a new trust file from someone you trust", ErrNewEpoch, last, out.Origin)
	case c.entries < trust.Size:
		return nil, fmt.Errorf("checkpoints: %w: it has %d entries, the trust file covers %d", ErrOlder, c.entries, trust.Size)
	case len(beside) > 0 && c.entries < beside[0].Checkpoint.Size:
		return nil, fmt.Errorf("checkpoints: %w: it has %d entries, the checkpoint covers %d", ErrOlder, c.entries, beside[0].Checkpoint.Size)
	}
	if err := c.knows(trust, out.Origin); err != nil {
		return nil, err
	}
	out, err := out.along(c, c.checkpoints(beside))
	if err != nil {
		return nil, err
	}
	if newest := c.keys[len(c.keys)-1]; newest.entry >= out.Policy.Size {
		out.Unconfirmed = newest.entry
	}
	return out, nil
}

// checkpoints returns the recorded checkpoints, with some others among them. Those must be sorted, the largest first.
func (c *folded) checkpoints(beside []*checkpoint.Note) []recorded {
	var found []recorded
	for _, r := range c.recorded {
		r.chainState = c.states[r.note.Checkpoint.Size]
		if !r.root.IsZero() { // otherwise, a gap hides its tree
			found = append(found, r)
		}
	}
	// Place each note after the checkpoints that the chain contained at the note's size: its
	// signers knew those. The largest note comes first, so the part of found that the next
	// search covers stays sorted.
	at := len(found)
	for _, note := range beside {
		size := note.Checkpoint.Size
		at, _ = slices.BinarySearchFunc(found[:at], size, func(r recorded, size uint64) int { return cmp.Compare(r.sequence, size) })
		found = slices.Insert(found, at, recorded{note: note, chainState: c.states[size]})
	}
	return found
}

// along updates the policy from one checkpoint to the next. Checkpoints that are older than the
// policy, or that the caller passed, don't change the policy. They only show how much of the
// chain is signed.
func (f *Followed) along(c *folded, found []recorded) (*Followed, error) {
	out := f
	var broken error
	missing := errors.New("the chain has no checkpoints")
	for i := range found {
		r := &found[i]
		if r.sequence > 0 && r.origin != out.Origin {
			continue
		}
		next := *out
		leads := r.sequence > 0 && r.note.Checkpoint.Size > out.Policy.Size
		next.advance(c.keys, r.logKey)
		asked := *next.Policy
		if r.sequence > 0 {
			asked.Quorum = checkpoint.VotersGroup
			asked.Retired = nil
		}
		by, err := asked.VerifyPast(r.note, r.time)
		if err != nil {
			missing = err
			switch {
			case r.sequence == 0:
				return nil, fmt.Errorf("checkpoints: %w: the given checkpoint: %w", ErrUnsigned, err)
			case leads: // a later checkpoint may still be final under the same voters
				broken = fmt.Errorf("checkpoints: %w: entry %d: %w", ErrBroken, r.sequence, err)
			}
			continue
		}
		if r.note.Checkpoint.Root != r.root {
			return nil, fmt.Errorf("checkpoints: %w: a checkpoint that satisfies the trust file has root %v, but the chain's first %d entries have %v",
				ErrBroken, r.note.Checkpoint.Root, r.note.Checkpoint.Size, r.root)
		}
		if by.Retired != nil {
			continue // it is part of this chain, but retired keys don't show that the chain is genuine
		}
		out.Signed = max(out.Signed, r.note.Checkpoint.Size)
		if !leads {
			continue
		}
		before := out.Policy
		next.Signed = out.Signed
		out = &next
		broken = nil
		if slices.ContainsFunc(r.voters, func(v Voter) bool { return len(v.Keys) == 0 }) {
			continue // a new voter has no keys yet, so the previous voters must sign the next checkpoint too
		}
		if err := out.step(r, before); err != nil {
			return nil, err
		}
	}
	if broken == nil && out.Signed == 0 {
		broken = fmt.Errorf("checkpoints: %w: %w", ErrUnsigned, missing)
	}
	return out, broken
}

// recordedNote returns the note in the payload of a chain.checkpoint entry.
func recordedNote(payload []byte) (*checkpoint.Note, error) {
	var p catalog.ChainCheckpoint
	if err := json.Unmarshal(payload, &p); err != nil {
		return nil, err
	}
	return checkpoint.ParseNote([]byte(p.Note))
}

// knows returns an error if the chain never had the trust file's log key, or had other voters at
// the policy's size.
func (c *folded) knows(p *checkpoint.Policy, origin string) error {
	if !slices.ContainsFunc(p.Logs, func(l checkpoint.PolicyLog) bool { return l.Key.Name == origin && c.keys.index(l.Key.Public) >= 0 }) {
		return fmt.Errorf("checkpoints: %w: the chain's log is %s, but never had the trust file's log key", ErrNoAnchor, origin)
	}
	for _, key := range p.VoterKeys() {
		named := func(v Voter) bool {
			return slices.ContainsFunc(v.Keys, func(k checkpoint.Key) bool { return bytes.Equal(k.Public, key.Public) })
		}
		if !slices.ContainsFunc(c.signersAt(p.Size).voters, named) {
			return fmt.Errorf("checkpoints: %w: in the chain's first %d entries, the key of %s belongs to no voter", ErrNoAnchor, p.Size, key.Name)
		}
	}
	return nil
}
