package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// A leftover is a pack of a history that the cluster has left. It may begin with entries that both histories have. If it
// lacks one of their payloads, the other history has erased it, and an upload of those entries would bring it back.

// leftover reports whether a pack is one. Only a leader can tell that from being behind.
func (s *snapshot) leftover(p *pack) bool {
	if p.state == ahead {
		return s.leads
	}
	return p.state == foreign
}

// leftovers returns all packs that are leftovers.
func (s *snapshot) leftovers() []*pack {
	return slices.DeleteFunc(slices.Clone(s.packs), func(p *pack) bool { return !s.leftover(p) })
}

// uninspected reports whether a leftover may have entries of this chain, and hasn't been read yet.
func (s *snapshot) uninspected(p *pack) bool {
	return s.leftover(p) && p.From < s.head && p.Headers.Name != "" && p.tags != p.Tags()
}

// inspect finds the payloads that a leftover lacks, among the entries that it shares with the chain.
func (r *round) inspect(ctx context.Context, p *pack) (err error) {
	p.erased = nil
	shared := segments.Range{From: p.From, To: min(p.To, r.head)}
	object := segments.Copy{Name: p.Name, Tags: p.Tags()}
	failed := r.Files.Waiting(ctx).Unchecked(object, p.Range, shared, func(theirs chain.Record) bool {
		var header []byte
		header, err = r.Files.Part(theirs.Sequence, segments.Header)
		if !bytes.Equal(header, theirs.Header) {
			return false
		}
		e, erasable, _ := chain.ErasableOf(&theirs)
		if !erasable {
			return true
		}
		lacksBeside := e.Beside && theirs.Beside == nil
		if theirs.Envelope == nil || lacksBeside {
			p.erased = append(p.erased, e)
		}
		return true
	})
	// Nothing more can be learnt from a damaged leftover, so it counts as inspected.
	if fault, ok := errors.AsType[*segments.ArchiveError](failed); !ok || !fault.Wrong() {
		err = errors.Join(err, failed)
	}
	if err == nil {
		p.tags = p.Tags()
		r.forgetErased(p)
	}
	return r.Store.NoteDamage(err)
}

// forgetErased removes the payloads from a leftover's list that this chain has erased too.
func (a *Archiver) forgetErased(p *pack) {
	p.erased = slices.DeleteFunc(p.erased, func(e chain.Erasable) bool {
		return a.Erasures.Gone(&e) || a.Files.Erased(segments.ErasablePlace(&e))
	})
}

// leftoverProblem says what to do about leftovers. It returns nil if there are none.
func leftoverProblem(packs []*pack) error {
	if len(packs) == 0 {
		return nil
	}
	var objects, entries []string
	for _, p := range packs {
		objects = append(objects, p.Object(segments.Envelope))
		for _, e := range p.erased {
			entries = append(entries, fmt.Sprint(e.Sequence))
		}
	}
	text := objects[0] + " belongs to a history that this cluster has left, so redactions and sweeps don't reach it"
	if len(objects) > 1 {
		text += "; the same goes for " + firstOf(objects[1:])
	}
	if len(entries) > 0 {
		text += "; that history has erased payloads that this one still has, so first repeat those redactions that should stand, of these entries: " + firstOf(entries)
	}
	return errors.New(text + "; each may be the only copy of its entries, so export them " +
		"(`exonode export --archive LOCATION --object NAME --out FILE`), and then move it and its .headers somewhere safe; " +
		"in a bucket, also delete all versions of the .payloads")
}

func firstOf(list []string) string {
	const most = 20
	if len(list) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(list[:most], ", "), len(list)-most)
	}
	return strings.Join(list, ", ")
}
