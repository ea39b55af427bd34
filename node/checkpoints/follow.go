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
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/fsm/verifier"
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
	voters []Voter
	logKey [32]byte
	origin string
	root   chain.Hash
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
// checkpoints in the chain often cover only its first entries, so the caller can pass newer
// ones as beside. They must satisfy the whole policy, with the voters and the log key in force at
// their size. One that satisfies only retired keys must match the chain, but doesn't count as signed.
//
// The source may be a [*verifier.Part]. Follow then skips the checkpoints whose last entry it lacks.
//
// Follow reads the chain twice: open starts each pass, and done ends it. The error wraps one of
// those above, or comes from open or chain.Verify.
func Follow(ctx context.Context, open func() (source chain.Source, done func(), err error), trust *checkpoint.Policy, beside []*checkpoint.Note, progress func(chain.Progress)) (*Followed, error) {
	if !trust.FollowsSteps() {
		return nil, fmt.Errorf("checkpoints: %w: the trust file has no size or no group %q", ErrPlace, checkpoint.VotersGroup)
	}
	source, done, err := open()
	if err != nil {
		return nil, err
	}
	found, err := findRecorded(ctx, source)
	done()
	if err != nil {
		return nil, err
	}
	// Place each note after the checkpoints that the chain contained at the note's size: its
	// signers knew those. Insert the largest note first, so that the part of found that the next
	// search covers stays sorted.
	beside = slices.SortedFunc(slices.Values(beside), func(a, b *checkpoint.Note) int { return cmp.Compare(b.Checkpoint.Size, a.Checkpoint.Size) })
	at := len(found)
	for _, note := range beside {
		at, _ = slices.BinarySearchFunc(found[:at], note.Checkpoint.Size, func(r recorded, size uint64) int { return cmp.Compare(r.sequence, size) })
		found = slices.Insert(found, at, recorded{note: note})
	}
	if source, done, err = open(); err != nil {
		return nil, err
	}
	defer done()
	c, err := foldRecorded(ctx, source, found, trust.Size, progress)
	if err != nil {
		return nil, err
	}
	found = slices.DeleteFunc(found, func(r recorded) bool { return r.sequence > 0 && r.root.IsZero() }) // a gap hides its tree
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
	if out, err = out.along(c, found); err != nil {
		return nil, err
	}
	if newest := c.keys[len(c.keys)-1]; newest.entry >= out.Policy.Size {
		out.Unconfirmed = newest.entry
	}
	return out, nil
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

// findRecorded lists the chain.checkpoint entries.
func findRecorded(ctx context.Context, source chain.Source) ([]recorded, error) {
	var found []recorded
	for r, err := range source.Records(ctx, 0, source.Size()) {
		if err != nil {
			return nil, err
		}
		h, err := chain.DecodeHeader(r.Header)
		if err != nil || h.Kind != catalog.KindChainCheckpoint || h.Workspace != catalog.SystemWorkspace {
			continue // chain.Verify will report what can't be read
		}
		e, err := r.Check()
		if err != nil || e.Envelope == nil {
			continue
		}
		note, err := recordedNote(e.Envelope.Payload)
		if err != nil || note.Checkpoint.Size > r.Sequence {
			continue
		}
		found = append(found, recorded{sequence: r.Sequence, note: note})
	}
	return found, nil
}

// recordedNote returns the note in the payload of a chain.checkpoint entry.
func recordedNote(payload []byte) (*checkpoint.Note, error) {
	var p catalog.ChainCheckpoint
	if err := json.Unmarshal(payload, &p); err != nil {
		return nil, err
	}
	return checkpoint.ParseNote([]byte(p.Note))
}

// folded is what the entries of a whole chain say about its log.
type folded struct {
	keys logKeyHistory
	// origins are the log's names, one per epoch.
	origins []string
	// trusted is the chain's state at the trust file's size.
	trusted *fsm.View
	entries uint64
	time    int64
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
		if !slices.ContainsFunc(Voters(c.trusted), named) {
			return fmt.Errorf("checkpoints: %w: in the chain's first %d entries, the key of %s belongs to no voter", ErrNoAnchor, p.Size, key.Name)
		}
	}
	return nil
}

// foldRecorded verifies the chain, and adds the voters, key and root at each checkpoint's size.
func foldRecorded(ctx context.Context, source chain.Source, found []recorded, trusted uint64, progress func(chain.Progress)) (*folded, error) {
	out := new(folded)
	at := make(map[uint64][]*chainState)
	for i := range found {
		size := found[i].note.Checkpoint.Size
		at[size] = append(at[size], &found[i].chainState)
	}
	note := func(h *chain.Header, v *fsm.View, root func() chain.Hash) {
		seq := h.Sequence
		if key := v.Genesis().LogKey; len(out.keys) == 0 || out.keys[len(out.keys)-1].public != key {
			out.keys = append(out.keys, logKey{key, seq})
		}
		if len(out.origins) == 0 || out.origins[len(out.origins)-1] != v.Origin() {
			out.origins = append(out.origins, v.Origin())
		}
		out.entries = seq + 1
		out.time = h.Time
		if seq < trusted {
			out.trusted = v
		}
		for _, s := range at[seq+1] {
			*s = chainState{Voters(v), v.Genesis().LogKey, v.Origin(), root(), h.Time}
		}
	}
	err := verifyEach(ctx, source, progress, note)
	if err == nil && len(out.origins) == 0 {
		err = fmt.Errorf("checkpoints: %w: it is empty", ErrOlder)
	}
	return out, err
}

// verifyEach verifies a chain, or a part of one. After each entry, it calls visit with its header, the state and the tree's root.
func verifyEach(
	ctx context.Context, source chain.Source, progress func(chain.Progress),
	visit func(h *chain.Header, v *fsm.View, root func() chain.Hash),
) error {
	if part, ok := source.(*verifier.Part); ok {
		after := func(e *chain.Entry, s verifier.State) error {
			visit(&e.Header, s.View(), part.Root)
			return nil
		}
		return part.Verify(ctx, 0, 0, verifier.Observer{Progress: progress, After: after}).Err()
	}
	replay := fsm.NewReplay()
	tree := new(chain.Tree)
	check := func(e *chain.Entry) error {
		if err := replay.Check(e); err != nil {
			return err
		}
		tree.Append(e.Record.Header, nil)
		visit(&e.Header, replay.View(), tree.Root)
		return nil
	}
	_, err := chain.Verify(ctx, source, chain.VerifyOptions{Progress: progress, Scratch: verifier.Scratch, Check: check})
	return err
}
