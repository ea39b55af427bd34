package acts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/erasure/erasurereport"
	"github.com/exonode/exonode/node/erasure/resent"
	"github.com/exonode/exonode/node/nodeapi"
)

// target is a copy of a payload, with how far its redaction has come. At most one of the last four fields is set.
type target struct {
	payloadCopy
	// id is the ID for its next redaction.
	id string

	redaction uint64 // the entry that has redacted it
	request   uint64 // a pending request that would redact it
	erasure   uint64 // an erasure in progress that will redact it
	// obstacle says why it can't be redacted now. That of one copy applies to all copies of the payload.
	obstacle error
}

// free reports whether it is up to the caller to ask for the redaction.
func (t *target) free() bool {
	return t.redaction == 0 && t.request == 0 && t.erasure == 0 && t.obstacle == nil
}

func (t *target) sequence() uint64 { return t.entry.Header.Sequence }

// payload returns the payload of the target's redaction.
func (t *target) payload(reason string) catalog.ChainRedact {
	return catalog.ChainRedact{TargetSeq: int64(t.sequence()), PayloadHash: t.hash, Reason: reason, Method: "delete"}
}

// eachTarget visits some entries, and all other copies of their payloads, once each. It keeps no entry in memory, and
// only the index says whether an entry is redacted. pending has the lists of the erasures that wait, by their request.
func (a *Acts) eachTarget(ctx context.Context, view *fsm.View, pending map[uint64]seqlist.List, seqs []uint64, visit func(*target) error) error {
	return a.eachPayload(ctx, view, seqs, func(copies []payloadCopy) error {
		obstacle, err := a.obstacleOf(ctx, view, copies)
		if err != nil {
			return err
		}
		for _, c := range copies {
			t := target{payloadCopy: c}
			if err := a.locate(view, pending, &t, obstacle); err != nil {
				return err
			}
			if err := visit(&t); err != nil {
				return err
			}
		}
		return nil
	})
}

// eachPayload visits the payloads of some entries, each with all its copies.
func (a *Acts) eachPayload(ctx context.Context, view *fsm.View, seqs []uint64, visit func([]payloadCopy) error) error {
	seen := make(map[uint64]bool, len(seqs))
	for i, seq := range seqs {
		if i%nodeapi.PrefetchEntries == 0 {
			next := seqs[i:min(i+nodeapi.PrefetchEntries, len(seqs))]
			if err := a.prefetchTargets(ctx, next); err != nil {
				return err
			}
		}
		copies, err := a.copiesOf(nodeapi.WithBrief(ctx), seq, view.Head().Size, seen)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if err := visit(copies); err != nil {
			return err
		}
	}
	return nil
}

// prefetchTargets loads what a visit of some entries will read from the archive: the entries, their causes and their requests.
func (a *Acts) prefetchTargets(ctx context.Context, seqs []uint64) error {
	headers, err := a.chain.Prefetch(ctx, seqs)
	if err != nil {
		return err
	}
	var related []uint64
	for _, h := range headers {
		related = append(related, h.Causes...)
		if request := gates.BasisOf(h.Verdict).Request; request != 0 {
			related = append(related, request)
		}
	}
	_, err = a.chain.Prefetch(ctx, related)
	return err
}

// locate finds out how far the redaction of a target has come.
func (a *Acts) locate(view *fsm.View, pending map[uint64]seqlist.List, t *target, obstacle error) error {
	id, slot, err := a.attempt(sourceRedaction, redactionID(t.sequence()))
	t.id = id
	switch {
	case err != nil:
		return err
	case slot.State == chain.SlotSealed:
		t.redaction = slot.Sequence
	case slot.State == chain.SlotPending:
		t.request = slot.Sequence
	case obstacle != nil:
		t.obstacle = obstacle
	default:
		for _, e := range view.Gates().Erasures() {
			if e.Covers(t.sequence()) {
				t.erasure = e.Sequence
				return nil
			}
		}
		for request, list := range pending {
			if list.Has(t.sequence()) {
				t.request = max(t.request, request)
			}
		}
	}
	return nil
}

// pendingErasures returns the lists of the erasures that wait for approval, by their request.
func (a *Acts) pendingErasures(ctx context.Context, view *fsm.View) (map[uint64]seqlist.List, error) {
	lists := make(map[uint64]seqlist.List)
	for _, request := range waitingErasures(view) {
		e, err := a.recordedErasure(ctx, request)
		if err != nil {
			return nil, err
		}
		lists[request] = e.entries
	}
	return lists, nil
}

// survey sums up targets.
type survey struct {
	api.Erasure
	// free are the targets that are to be erased, and kept those that remain.
	free, kept []uint64
	// erased are those that are already redacted.
	erased []uint64
	// remember is what a new erasure must remember, or nil.
	remember *resent.Plan
	// requests and erasures are those that already cover some targets.
	requests, erasures []uint64
	obstacle           error // the first one
	workspaces         workspaces

	kinds       map[[2]string]*api.ErasureKind
	stays, left notes
	retained    *retained
}

// survey describes an erasure of some entries. covers reports whether that erasure is to redact a target.
func (a *Acts) survey(ctx context.Context, view *fsm.View, of nodeapi.Targets, covers func(*target) bool) (*survey, error) {
	pending, err := a.pendingErasures(ctx, view)
	if err != nil {
		return nil, err
	}
	s := &survey{kinds: map[[2]string]*api.ErasureKind{}, stays: notes{}, left: notes{}, retained: newRetained(view.Gates())}
	s.workspaces = workspaces{}
	s.ErasableNames = view.Gates().HadErasableNames()
	remainders, err := a.newRemainders(of)
	if err != nil {
		return nil, err
	}
	err = a.eachTarget(ctx, view, pending, of.Sequences, func(t *target) error {
		covered := covers(t)
		if s.ErasableNames && keepsNames(&t.entry.Header) {
			s.KeptNames++
		}
		switch permanent := errors.Is(t.obstacle, fsm.ErrNotRedactable); {
		case t.obstacle != nil && of.Named:
			return obstacleError(t.obstacle)
		case permanent && !of.Searched && !hasOperation(t.entry):
			s.Own++
			return nil
		}
		permit, err := a.keptOf(nodeapi.WithBrief(ctx), t.entry)
		if permit != 0 {
			s.left.add("a permit keeps the command and data that people approved", permit)
		}
		s.add(t, covered)
		remainders.add(ctx, t)
		return err
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(s.free)
	slices.Sort(s.kept)
	s.Size = cmp.Or(of.Size, view.Head().Size)
	s.Undecided = of.Undecided
	s.Hints = of.Hints
	s.Stays = s.stays.sorted()
	s.Left = s.left.sorted()
	s.NearMisses = of.NearMisses
	remainders.addTo(&s.Erasure)
	s.Retained = s.retained.notes()
	s.Kinds = []api.ErasureKind{}
	for _, k := range s.kinds {
		s.Kinds = append(s.Kinds, *k)
	}
	slices.SortFunc(s.Kinds, func(a, b api.ErasureKind) int {
		return cmp.Or(b.Count-a.Count, strings.Compare(a.Workspace, b.Workspace), strings.Compare(a.Kind, b.Kind))
	})
	return s, nil
}

func (s *survey) add(t *target, covered bool) {
	h := &t.entry.Header
	seq := t.sequence()
	key := [2]string{h.Workspace, h.Kind}
	k := s.kinds[key]
	if k == nil {
		k = &api.ErasureKind{Workspace: h.Workspace, Kind: h.Kind}
		s.kinds[key] = k
	}
	k.Count++
	s.workspaces.add(t)
	erasurereport.Widen(&k.First, &k.Last, time.Unix(0, h.Time).UTC())
	erasurereport.Widen(&k.FirstHappened, &k.LastHappened, time.Unix(0, h.EventTime()).UTC())
	if text := stays(h, t.decisions); text != "" {
		s.stays.add(text, seq)
	}
	s.Entries++
	why := "it had to stay during the erasure, or arrived later: it can be erased now"
	switch {
	case t.redaction != 0:
		s.Erased++
		s.erased = append(s.erased, seq)
		k.Erased++
		s.FirstErased = min(cmp.Or(s.FirstErased, seq), seq)
		s.LastRedaction = max(s.LastRedaction, t.redaction)
		return
	case covered:
		s.ToErase++
		s.retained.add(t.entry)
		s.free = append(s.free, seq)
		return
	case t.request != 0:
		s.requests = insertSorted(s.requests, t.request)
		why = fmt.Sprintf("its erasure waits for approval in request %d", t.request)
	case t.erasure != 0:
		s.erasures = insertSorted(s.erasures, t.erasure)
		why = fmt.Sprintf("the erasure in entry %d is about to erase it", t.erasure)
	case t.obstacle != nil:
		s.obstacle = cmp.Or(s.obstacle, t.obstacle)
		why = obstacleText(t.obstacle)
	}
	s.kept = append(s.kept, seq)
	s.left.add(why, seq)
}

// obstacleText describes an obstacle without its entry, so that equal ones can be counted together.
func obstacleText(err error) string {
	if errors.Is(err, fsm.ErrNotRedactable) {
		return "it is one of the cluster's own entries, which are permanent"
	}
	return errors.Unwrap(err).Error()
}

// obstacleError converts an obstacle for the API.
func obstacleError(err error) error {
	if errors.Is(err, errDenied) {
		return &api.Error{Code: api.GateDenied, Message: err.Error(), Hint: "run `exonode policy show` to see the policy in force"}
	}
	return refusal(err)
}

// insertSorted adds a sequence to a sorted set.
func insertSorted(set []uint64, seq uint64) []uint64 {
	if i, found := slices.BinarySearch(set, seq); !found {
		return slices.Insert(set, i, seq)
	}
	return set
}

// notes counts entries by a text.
type notes map[string]*api.ErasureNote

func (all notes) add(text string, seq uint64) {
	n := all[text]
	if n == nil {
		n = &api.ErasureNote{Text: text}
		all[text] = n
	}
	countIn(n, seq)
}

// countIn adds an entry to a note.
func countIn(n *api.ErasureNote, seq uint64) {
	n.Count++
	if len(n.Sequences) < 100 {
		n.Sequences = insertSorted(n.Sequences, seq)
	}
}

func (all notes) sorted() []api.ErasureNote {
	list := []api.ErasureNote{}
	for _, text := range slices.Sorted(maps.Keys(all)) {
		list = append(list, *all[text])
	}
	return list
}
