package intake

import (
	"bytes"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// Erased reports whether the cluster's answer means that it recorded the event before, and no longer has its payload.
// That is no failure of an import: the sender has nothing to correct, and must not send the data in another form.
func Erased(answer error) bool { return api.ReasonOf(answer) == api.EventErased }

// Former returns an item's event as the previous release made it, and whether that differs.
func (s *Source) Former(it *Item) (chain.Event, bool) {
	ev := it.Event
	if it.Former != nil {
		ev.Payload = it.Former
	}
	if s.Mapping == nil {
		if _, kept := keptTime(&ev); kept {
			ev.ClientTime = 0
		}
	} else if m := s.Mapping.Former(); m != nil {
		ev.Subject = it.subject
		ev.ClientTime = it.time
		if m.Map(&ev, s.origin(it)) != nil {
			return it.Event, false
		}
		ev.ID = it.Event.ID
	}
	return ev, ev.Subject != it.Event.Subject || ev.ClientTime != it.Event.ClientTime || it.Former != nil
}

// Repeats returns other forms of an item whose ID the cluster has refused as a conflict. If the cluster answers
// that one of them is a duplicate, so is the item. None can add an entry, since the ID is taken. recorded returns
// the payload that has the ID, or nil if it can't be read.
func (s *Source) Repeats(it *Item, recorded func() []byte) (forms []chain.Event) {
	items := []*Item{it}
	if first := s.asRecorded(it, recorded); first != nil {
		items = append(items, first)
		forms = append(forms, first.Event)
	}
	for _, it := range slices.Backward(items) {
		if ev, differs := s.Former(it); differs {
			forms = append(forms, ev)
		}
	}
	return forms
}

// asRecorded returns an item with the recorded payload in place of its own, if the two differ only in fields that
// may vary. Otherwise, it returns nil.
func (s *Source) asRecorded(it *Item, recorded func() []byte) *Item {
	if s.Mapping == nil || s.Mapping.File().Varies == "" {
		return nil
	}
	old := recorded()
	if old == nil || bytes.Equal(old, it.Event.Payload) || !s.Mapping.Repeats(old, it.Event.Payload, s.Origin) {
		return nil
	}
	first := *it
	first.Event.Payload = old
	first.Former = nil
	if err := s.Mapping.Map(&first.Event, s.origin(it)); err != nil { // its time may be among the fields that vary
		return nil
	}
	first.Event.ID = it.Event.ID
	return &first
}
