// Package forgednames has the table of genuine and forged erasable names that the verifiers in Go, Python and JavaScript share.
package forgednames

import (
	"bytes"
	"regexp"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
)

// The sorts of files.
const (
	Export  = "export"
	Extract = "extract"
	Receipt = "receipt"
)

// The names of the entry that each case is about.
const (
	Subject = "patient/7"
	Actor   = "ann"
)

// Case is a file for a verifier.
type Case struct {
	Name, Sort string
	File       []byte
	Valid      bool
	// NamesUnknown is set for a valid receipt that lacks the envelope with the names. A verifier must say so.
	NamesUnknown bool
}

// Cases returns the table.
func Cases() []Case {
	var t table
	t.addAll("an event", (*log).add, func(r *chain.Record) *[]byte { return &r.Envelope })
	t.addAll("a request", (*log).request, func(r *chain.Record) *[]byte { return &r.Beside })
	t.addMisplaced("an act with names in its envelope", (*log).add, func(h *chain.Header) { h.Workspace = "system" })
	t.addMisplaced("a call with names in its envelope", (*log).add, func(h *chain.Header) { h.Kind = "governance.call" })
	return t
}

type table []Case

// sealer is log.add or log.request.
type sealer func(*log, chain.Event, func(*chain.Header)) uint64

// addAll adds the cases for one sort of entry. named returns its envelope with the names.
func (t *table) addAll(what string, seal sealer, named func(*chain.Record) *[]byte) {
	edit := func(change func(*chain.Envelope)) func(own, other *[]byte) {
		return func(own, _ *[]byte) {
			e := must(chain.DecodeEnvelope(*own))
			change(&e)
			*own = must(e.MarshalBinary())
		}
	}
	for i, c := range []struct {
		name  string
		forge func(own, other *[]byte)
	}{
		{"its own names", edit(func(*chain.Envelope) {})},
		{"a changed actor", edit(func(e *chain.Envelope) { e.Extensions[0].Value = "eve" })},
		{"a changed subject", edit(func(e *chain.Envelope) { e.Subject = "patient/8" })},
		{"a hidden actor", edit(func(e *chain.Envelope) { e.Extensions = nil })},
		{"a hidden subject", edit(func(e *chain.Envelope) { e.Subject = "" })},
		{"both names hidden", edit(func(e *chain.Envelope) { *e = chain.Envelope{Payload: e.Payload} })},
		{"its subject as its actor", edit(func(e *chain.Envelope) { e.Subject, e.Extensions[0].Value = Actor, Subject })},
		{"another entry's actor", func(own, other *[]byte) { *own, *other = *other, *own }},
		{"a removed envelope", func(own, _ *[]byte) { *own = nil }},
	} {
		l := newLog()
		own := seal(l, l.event(Actor), nil)
		other := seal(l, l.event("bob"), nil)
		c.forge(named(&l.records[own]), named(&l.records[other]))
		name := what + " with " + c.name
		genuine := i == 0
		removed := *named(&l.records[own]) == nil
		*t = append(*t,
			Case{Name: name, Sort: Export, File: l.export(export.Binary), Valid: genuine},
			Case{Name: name + ", as JSON", Sort: Export, File: l.export(export.JSONLines), Valid: genuine},
			Case{Name: name, Sort: Extract, File: l.extract(true), Valid: genuine},
			Case{Name: name + ", without views", Sort: Extract, File: l.extract(false), Valid: genuine},
			// Since this extract has gaps, a removed envelope is only unexplained.
			Case{Name: name + ", by its actor", Sort: Extract, File: l.byActor(own, Actor), Valid: genuine || removed},
			Case{Name: name + ", by another actor", Sort: Extract, File: l.byActor(own, "eve"), Valid: removed},
			Case{Name: name, Sort: Receipt, File: l.receipt(own), Valid: genuine || removed, NamesUnknown: removed})
		if genuine {
			t.addViews(what, Export, l.export(export.JSONLines))
			t.addViews(what, Extract, l.extract(true))
		}
	}
	t.addMisplaced(what+" with a second actor in its header", seal, func(h *chain.Header) {
		h.Extensions = []chain.Extension{{Name: chain.ActorExtension, Value: "eve"}}
	})
	t.addMisplaced(what+" with a second subject in its header", seal, func(h *chain.Header) { h.Subject = "patient/8" })
}

// addViews adds forgeries of a genuine file's readable text.
func (t *table) addViews(what, sort string, file []byte) {
	for _, c := range [][3]string{
		{"another actor", `"ann"`, `"eve"`},
		{"no actor", `"actor":"ann",|,"extensions":\{"authid":"ann"\}|,"extra":\{"extensions":\{"authid":"ann"\}\}`, ""},
		{"an added actor", `"principal":`, `"actor":"eve","principal":`},
		{"another subject", `"patient/7"`, `"patient/8"`},
		{"no subject", `"subject":"patient/7",`, ""},
	} {
		forged := regexp.MustCompile(c[1]).ReplaceAll(file, []byte(c[2]))
		if bytes.Equal(forged, file) {
			panic("the file lacks " + c[1])
		}
		*t = append(*t, Case{Name: what + " whose view has " + c[0], Sort: sort, File: forged})
	}
}

// addMisplaced adds the files of a log that has signed an entry with a wrong header. All hashes are right.
func (t *table) addMisplaced(name string, seal sealer, edit func(*chain.Header)) {
	l := newLog()
	seq := seal(l, l.event(Actor), edit)
	*t = append(*t,
		Case{Name: name, Sort: Export, File: l.export(export.Binary)},
		Case{Name: name, Sort: Extract, File: l.extract(false)},
		Case{Name: name, Sort: Receipt, File: l.receipt(seq)})
}
