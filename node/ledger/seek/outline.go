package seek

import (
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// Outline is what the index knows of an entry that decides how long its payload stays.
type Outline struct {
	// Topic has only Sequence and Entry if the payload of an act is lost.
	Topic
	// Time is that of the entry, and EventTime that of chain.Header.EventTime.
	Time, EventTime int64
}

// Erasable is like chain.ErasableOf, but doesn't know the entry's emergency.
func (o *Outline) Erasable() (e chain.Erasable, ok bool) {
	event := &o.Entry
	switch {
	case gates.IsCall(o.Entry.Workspace, o.Entry.Kind):
		e.Call = true
		event = &o.Event
	case o.Entry.Workspace != catalog.SystemWorkspace:
	case o.Entry.Kind == catalog.KindGovernanceEscalate:
		e.Beside = true
		event = &o.Event
	default:
		return e, false
	}
	e.Sequence = o.Sequence
	e.Time = o.Time
	e.Workspace = event.Workspace
	e.Source = event.Source
	e.Kind = event.Kind
	return e, true
}

// Redacts reports whether the entry is the redaction of Target.
func (o *Outline) Redacts() bool {
	return o.Refers && gates.ActOf(o.Entry.Workspace, o.Entry.Kind).Redacts
}
