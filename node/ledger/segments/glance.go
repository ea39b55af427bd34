package segments

import (
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/cbor"
)

// The beginning of a header says what an ordinary event's envelope is. Only these two names need more; see chain.ErasableOf.
const (
	systemWorkspace = "system"
	kindCall        = "governance.call"
)

// These are keys of an encoded header.
const (
	keyTime      = 5
	keyWorkspace = 6
	keySource    = 7
	keyKind      = 9
)

// glancer reads the beginnings of successive headers. That takes a third of the time of chain.ErasableOf.
type glancer struct{ last chain.Erasable }

// glance is like chain.ErasableOf, but doesn't know the entry's emergency. The result is valid until the next call. It is nil
// unless the entry is an ordinary event.
func (g *glancer) glance(seq uint64, header []byte) *chain.Erasable {
	e := &g.last
	e.Sequence = seq
	found := 0
	in := cbor.NewReader(header)
	for m := in.Map(); m.Key() < keyKind && m.Next(); {
		switch m.Key() {
		case keyTime:
			e.Time = int64(in.Uint())
		case keyWorkspace:
			setText(&e.Workspace, in.TextBytes())
		case keySource:
			setText(&e.Source, in.TextBytes())
		case keyKind:
			setText(&e.Kind, in.TextBytes())
		default:
			in.Skip()
			continue
		}
		found++
	}
	complete := found == 4 && in.Err() == nil
	if !complete || e.Workspace == systemWorkspace || e.Kind == kindCall {
		return nil
	}
	return e
}

// setText copies a text, unless the string has it already.
func setText(s *string, text []byte) {
	if *s != string(text) {
		*s = string(text)
	}
}
