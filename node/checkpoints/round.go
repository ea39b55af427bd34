package checkpoints

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/upkeep/runout"
)

// until is a prefix of a tree, with size entries.
type until struct {
	signing.Tree
	size uint64
}

func (u until) Size() uint64 { return u.size }

// round makes one checkpoint if this node leads, and the tree has grown or a caller asked for
// one.
func (s *Service) round(ctx context.Context, wg *sync.WaitGroup, asked bool) {
	view := s.cfg.View()
	if view.Genesis() == nil || !s.cfg.Leading() {
		s.trouble.note("", nil)
		return
	}
	size := view.Head().Size
	if f := s.Final(); f != nil && f.Note.Checkpoint.Origin == view.Origin() && f.Note.Checkpoint.Size >= size && !asked &&
		!s.due(view, size) {
		return
	}
	note, err := s.sign(view, size)
	if err != nil {
		s.trouble.alarm(size, err)
		s.trouble.note(err.Error(), nil)
		return
	}
	voters := Voters(view)
	before := trusted(view)
	refusals := s.collect(ctx, note, voters, before)
	if ctx.Err() != nil {
		return
	}
	signed, err := signedBy(note, voters)
	if err == nil && !enough(signed, note, voters, before) {
		err = fmt.Errorf("%d of %d voters cosigned a checkpoint of %d entries, %d required", len(signed), len(voters), size, len(voters)/2+1)
		if quorum(signed, voters) {
			err = fmt.Errorf("%w: %w", err, ErrUnconfirmed)
		}
	}
	if err != nil {
		s.trouble.note(summary(err, refusals), refusals)
		return
	}
	s.trouble.note("", refusals)
	final := &Final{Note: trim(note, voters), Voters: voters, Signed: signed}
	final.Bytes = final.Note.Bytes()
	s.keep(final)
	s.publish(ctx, wg, final.Bytes)
	s.record(ctx, view, final, note)
}

// AdvanceTo makes the leader record checkpoints until deadlines have passed up to a time, in Unix nanoseconds. It
// replaces the previous call's time. 0 means none.
func (s *Service) AdvanceTo(time int64) { s.awaited.Store(time) }

// due reports whether a deadline, a caller of AdvanceTo, or the clearing of expired tokens needs a checkpoint of size
// entries in the chain.
func (s *Service) due(view *fsm.View, size uint64) bool {
	now := s.cfg.Now()
	state := view.Gates()
	deadlines := []int64{state.Due().Next, s.awaited.Load(), runout.ClearingDeadline(state, now)}
	return slices.ContainsFunc(deadlines, func(next int64) bool { return state.WantsCheckpoint(next, size, now.UnixNano()) })
}

// askOutside sends a final checkpoint to the outside witnesses if this node leads. All
// witnesses get the same one. Under load, each might otherwise cosign a different checkpoint,
// and none would reach a quorum. The next one follows after a quorum has cosigned, or after
// outsideTimeout.
func (s *Service) askOutside() {
	outside := s.panel.Load().outside
	if len(outside) == 0 || !s.cfg.Leading() {
		return
	}
	s.mu.Lock()
	if f := s.asked; f == nil || s.isWitnessed(f.Note) || time.Since(s.askedAt) >= outsideTimeout {
		s.asked = s.final
		s.askedAt = time.Now()
	}
	f := s.asked
	s.mu.Unlock()
	if f == nil {
		return
	}
	for _, o := range outside {
		o.offer(f)
	}
}

// addWitness adds an outside witness's cosignature to the checkpoint that the witness was asked
// to cosign, and publishes the checkpoint again.
func (s *Service) addWitness(ctx context.Context, wg *sync.WaitGroup, f *Final, sig checkpoint.Signature) {
	s.adding.Lock()
	defer s.adding.Unlock()
	text := f.Note.Checkpoint.Text()
	s.mu.Lock()
	if s.asked == nil || s.asked.Note.Checkpoint.Text() != text {
		s.mu.Unlock()
		return // the witness took too long
	}
	next := *s.asked
	next.Note = &checkpoint.Note{Checkpoint: f.Note.Checkpoint, Signatures: slices.Clone(next.Note.Signatures)}
	next.Note.Add(sig)
	next.Note = trim(next.Note, next.Voters)
	next.Bytes = next.Note.Bytes()
	s.asked = &next
	s.take(&next)
	s.mu.Unlock()
	s.publish(ctx, wg, next.Bytes)
}

// isWitnessed reports whether a quorum of the outside witnesses cosigned a note.
func (s *Service) isWitnessed(n *checkpoint.Note) bool {
	policy := s.Witnesses()
	if policy == nil || policy.Quorum == checkpoint.NoQuorum {
		return false
	}
	p := *policy
	// The note's log has already been verified, so its key replaces any that the policy names.
	p.Logs = []checkpoint.PolicyLog{{Key: logKeys(s.cfg.View())[0]}}
	_, err := p.Verify(n)
	return err == nil
}

// summary adds one of the refusals to an error. The others are usually the same.
func summary(err error, refusals map[string]string) string {
	for _, why := range refusals {
		return fmt.Sprintf("%v: %s", err, why)
	}
	return err.Error()
}

func (s *Service) sign(view *fsm.View, size uint64) (*checkpoint.Note, error) {
	key := s.key(view)
	if key == nil {
		return nil, errors.New("this node does not have the log's key yet")
	}
	signer, err := checkpoint.NewLogSigner(view.Origin(), key)
	if err != nil {
		return nil, err
	}
	log, err := signing.NewLog(s.logged, signer)
	if err != nil {
		return nil, err
	}
	return log.Sign(until{s.cfg.Tree, size})
}

// enough reports whether a quorum of the voters signed, and a quorum of the voters of the
// newest recorded checkpoint. So new keys count only once the old ones have confirmed them.
func enough(signed map[string]bool, note *checkpoint.Note, voters, before []Voter) bool {
	return quorum(signed, voters) && (len(before) == 0 || signedByQuorum(note, before))
}

// signedByQuorum reports whether a quorum of the voters signed a note or a step.
func signedByQuorum(text signedText, voters []Voter) bool {
	by, err := signedBy(text, voters)
	return err == nil && quorum(by, voters)
}

// reply is a voter's response.
type reply struct {
	Voter
	signatures []checkpoint.Signature
	err        error
}

// askAll asks some voters for their signatures at once. The channel gets one reply per voter. The calls end with ctx, so the
// caller needn't wait for voters that hang.
func (s *Service) askAll(ctx context.Context, voters []Voter, method string, request []byte) <-chan reply {
	replies := make(chan reply, len(voters))
	for _, v := range voters {
		go func() {
			r := reply{Voter: v}
			var b []byte
			if v.NodeID == s.cfg.Identity.NodeID() {
				b, r.err = s.Handlers()[method](ctx, v.NodeID, request)
			} else {
				b, r.err = s.cfg.Call(ctx, v.NodeID, method, request)
			}
			if r.err == nil {
				r.signatures, r.err = checkpoint.ParseSignatures(b)
			}
			replies <- r
		}()
	}
	return replies
}

// collect adds valid cosignatures to the note: those of the voters, and of previous voters that
// must confirm them. It returns why the rest did not sign. It waits for all of them, but only
// briefly once there are enough.
func (s *Service) collect(ctx context.Context, note *checkpoint.Note, now, before []Voter) map[string]string {
	voters := slices.Clone(now)
	for _, v := range before {
		if !slices.ContainsFunc(now, func(n Voter) bool { return n.NodeID == v.NodeID }) {
			voters = append(voters, v)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	replies := s.askAll(ctx, voters, MethodCosign, note.Bytes())
	refusals := make(map[string]string)
	for _, v := range voters {
		refusals[v.NodeID] = "no response in time"
	}
	signed := make(map[string]bool)
	var late <-chan time.Time
	for range voters {
		select {
		case r := <-replies:
			if r.err == nil {
				r.err = addGenuine(note, r.Voter, r.signatures)
			}
			// A voter that rotates its keys confirms the new ones with the previous ones.
			if i := slices.IndexFunc(before, func(v Voter) bool { return v.NodeID == r.NodeID }); r.err == nil && i >= 0 && before[i].cosigner() != r.cosigner() {
				_ = addGenuine(note, before[i], r.signatures) // it may have lost them
			}
			if r.err != nil {
				refusals[r.NodeID] = r.err.Error()
				break
			}
			delete(refusals, r.NodeID)
			signed[r.NodeID] = true
		case <-late:
			return refusals
		case <-ctx.Done():
			return refusals
		}
		if late == nil && enough(signed, note, now, before) {
			late = time.After(grace)
		}
	}
	return refusals
}

// addGenuine verifies a voter's signatures and adds them to a note. It returns an error if none
// is by the voter's keys.
func addGenuine(note *checkpoint.Note, v Voter, signatures []checkpoint.Signature) error {
	if len(v.Keys) == 0 {
		return errors.New("its cosigning keys are not in the chain yet")
	}
	valid, err := genuine(note, signatures, v.Keys...)
	if err == nil && len(valid) == 0 {
		err = errors.New("it signed with other keys than those recorded in the chain")
	}
	for _, sig := range valid {
		note.Add(sig)
	}
	return err
}

// genuine verifies signatures of a note's checkpoint, and returns those by some keys.
func genuine(note *checkpoint.Note, signatures []checkpoint.Signature, keys ...checkpoint.Key) (valid []checkpoint.Signature, err error) {
	with := &checkpoint.Note{Checkpoint: note.Checkpoint, Signatures: signatures}
	by, err := with.Verify(keys...)
	if err != nil {
		return nil, err
	}
	for _, k := range by {
		for _, sig := range signatures {
			if sig.Name == k.Key.Name && sig.KeyID == k.Key.ID() {
				valid = append(valid, sig)
			}
		}
	}
	return valid, nil
}

// trim limits a published note to maxSignatures. It first keeps the signatures that make the note
// final: the log's and those of a quorum of the voters. Then come outside witnesses, the other
// voters, and last the voters' ML-DSA signatures.
func trim(note *checkpoint.Note, voters []Voter) *checkpoint.Note {
	if len(note.Signatures) <= maxSignatures {
		return note
	}
	const first, outside, others, mldsa = 0, 1, 2, 3
	ofVoters := make(map[uint32]int)
	for _, v := range voters {
		for _, k := range v.Keys {
			ofVoters[k.ID()] = others
			if k.Type == checkpoint.MLDSACosigner {
				ofVoters[k.ID()] = mldsa
			}
		}
	}
	var turns [mldsa + 1][]checkpoint.Signature
	lacking := len(voters)/2 + 1
	for _, sig := range note.Signatures {
		turn, voter := ofVoters[sig.KeyID]
		switch {
		case sig.Name == note.Checkpoint.Origin:
			turn = first
		case !voter:
			turn = outside
		case turn == others && lacking > 0:
			turn = first
			lacking--
		}
		turns[turn] = append(turns[turn], sig)
	}
	return &checkpoint.Note{Checkpoint: note.Checkpoint, Signatures: slices.Concat(turns[:]...)[:maxSignatures]}
}

// keep stores a final checkpoint that this node has just made or received.
func (s *Service) keep(f *Final) {
	f.At = s.cfg.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.take(f)
}

// take stores a final checkpoint as the newest one, and as the newest witnessed one if it is. The
// caller holds s.mu.
func (s *Service) take(f *Final) {
	newest := f.follows(s.final)
	witnessed := f.follows(s.witnessed) && s.isWitnessed(f.Note)
	if newest {
		s.final = f
	}
	if witnessed {
		s.witnessed = f
	}
	if newest || witnessed {
		close(s.moved)
		s.moved = make(chan struct{})
	}
}

// follows reports whether a checkpoint replaces an older one.
func (f *Final) follows(old *Final) bool {
	if old == nil || old.Note.Checkpoint.Origin != f.Note.Checkpoint.Origin {
		return true
	}
	was := &old.Note.Checkpoint
	is := &f.Note.Checkpoint
	return was.Size < is.Size || was.Size == is.Size && len(old.Note.Signatures) <= len(f.Note.Signatures)
}

// publish sends a final checkpoint to all other members without waiting for them. A slow member
// gets the newest one next.
func (s *Service) publish(ctx context.Context, wg *sync.WaitGroup, note []byte) {
	for _, id := range s.cfg.Members() {
		s.mu.Lock()
		_, busy := s.sending[id]
		s.sending[id] = note
		s.mu.Unlock()
		if !busy {
			wg.Go(func() { s.send(ctx, id) })
		}
	}
}

// send sends a member its next checkpoint until there is none left.
func (s *Service) send(ctx context.Context, id string) {
	for {
		s.mu.Lock()
		note := s.sending[id]
		if note == nil {
			delete(s.sending, id)
			s.mu.Unlock()
			return
		}
		s.sending[id] = nil
		s.mu.Unlock()
		if _, err := s.call(ctx, id, MethodPublish, note); err != nil {
			s.cfg.Log.Debug("failed to send a checkpoint to a member", "member", id, "error", err)
		}
	}
}

// await waits until this node has applied size entries, or ctx ends. The caller must check which.
func (s *Service) await(ctx context.Context, size uint64) {
	if s.cfg.Await != nil {
		_ = s.cfg.Await(ctx, size) // it only fails if ctx ends
		return
	}
	for have := s.cfg.Tree.Size(); have < size; have = s.cfg.Tree.Size() {
		if !wait.On(ctx, s.cfg.Grown(have)) {
			return
		}
	}
}

func (s *Service) serveCosign(ctx context.Context, request []byte) ([]byte, error) {
	note, err := checkpoint.ParseNote(request)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	p := &note.Checkpoint
	s.await(ctx, p.Size)
	s.replayer.await(ctx, p.Size)
	view := s.cfg.View()
	if view.Genesis() == nil || p.Origin != view.Origin() {
		return nil, fmt.Errorf("this node's log is %q, not %q", view.Origin(), p.Origin)
	}
	s.hear(ctx)
	var signatures []checkpoint.Signature
	if err = cmp.Or(s.refuted(p.Origin), s.named(view)); err == nil {
		s.cfg.Faults.Reach(faults.BeforeCosign)
		signatures, err = s.own.Load().cosigner.Cosign(note, logKeys(view), s.cfg.Tree)
	}
	if err != nil {
		s.trouble.alarm(p.Size, err)
		return nil, err
	}
	s.trouble.cosigned()
	s.cfg.Faults.Reach(faults.AfterCosign)
	return lines(signatures), nil
}

// lines returns signatures in the form of a note.
func lines(signatures []checkpoint.Signature) (b []byte) {
	for i := range signatures {
		b = append(b, signatures[i].Line()...)
	}
	return b
}

func logKeys(view *fsm.View) []checkpoint.Key {
	key := view.Genesis().LogKey
	return []checkpoint.Key{{Name: view.Origin(), Type: checkpoint.Log, Public: key[:]}}
}

// servePublish handles a final checkpoint from a member.
func (s *Service) servePublish(ctx context.Context, request []byte) error {
	note, err := checkpoint.ParseNote(request)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	s.await(ctx, note.Checkpoint.Size)
	return s.receive(note)
}

// signedHere checks that a note belongs to this node's log and has the log's signature. It also
// finds the voters that signed the note.
func (s *Service) signedHere(note *checkpoint.Note) (*Final, error) {
	p := &note.Checkpoint
	view := s.cfg.View()
	if view.Genesis() == nil || p.Origin != view.Origin() {
		return nil, fmt.Errorf("this node's log is %q, not %q", view.Origin(), p.Origin)
	}
	by, err := note.Verify(logKeys(view)...)
	if err != nil {
		return nil, err
	}
	if len(by) == 0 {
		return nil, fmt.Errorf("%w: the log did not sign it", checkpoint.ErrQuorum)
	}
	voters := Voters(view)
	signed, err := signedBy(note, voters)
	return &Final{Note: note, Bytes: note.Bytes(), Voters: voters, Signed: signed}, err
}
