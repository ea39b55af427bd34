package chain

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// The extensions of events that a durable sender restores. docs/decisions/0041-resent-events.md explains them.
const (
	// ResentExtension has a ResentMark. The leader removes it, so no entry has it.
	ResentExtension = "exonoderesent"
	// ErasedExtension is true in an event that Strip has left without its payload and names.
	ErasedExtension = "exonodeerased"
)

// ResentMark says where and when a ledger acknowledged an event that it has lost since.
type ResentMark struct {
	Epoch uint64
	Time  time.Time
}

// String returns the value of ResentExtension: the epoch, and the time in Unix milliseconds.
func (m ResentMark) String() string { return fmt.Sprintf("%d %d", m.Epoch, m.Time.UnixMilli()) }

// MarkResent sets an event's ResentExtension.
func (e *Event) MarkResent(m ResentMark) { e.setExtension(ResentExtension, m.String()) }

// IsResent reports whether an event has ResentExtension.
func (e *Event) IsResent() bool { return extensionIn(e.Extensions, ResentExtension) != nil }

// TakeResent removes an event's ResentExtension, and returns its value.
func (e *Event) TakeResent() (ResentMark, error) {
	text := fmt.Sprint(extensionIn(e.Extensions, ResentExtension))
	var m ResentMark
	var millis int64
	if _, err := fmt.Sscanf(text, "%d %d", &m.Epoch, &millis); err != nil {
		return m, fmt.Errorf("the extension %s needs an epoch, a space, and a time in Unix milliseconds", ResentExtension)
	}
	m.Time = time.UnixMilli(millis)
	e.setExtension(ResentExtension, nil)
	return m, nil
}

// Strip removes what an erasure deletes: the payload, the actor and the subject. The signature and the declared effect
// go too, since they are about that content.
func (e *Event) Strip() {
	e.DropNames()
	e.Payload = nil
	e.ContentType = ""
	e.DeclaredEffect = nil
	e.Salt = nil
	e.ClientKeyID = ""
	e.ClientSignature = nil
	e.setExtension(ErasedExtension, true)
}

// IsStripped reports whether the extensions of an event or entry have ErasedExtension.
func IsStripped(extensions []Extension) bool { return extensionIn(extensions, ErasedExtension) != nil }

// extensionIn returns the value of an extension, or nil.
func extensionIn(list []Extension, name string) any {
	for i := range list {
		if list[i].Name == name {
			return list[i].Value
		}
	}
	return nil
}

// setExtension replaces an extension, or removes it if value is nil. It leaves the former list unchanged.
func (e *Event) setExtension(name string, value any) {
	list := slices.DeleteFunc(slices.Clone(e.Extensions), func(x Extension) bool { return x.Name == name })
	if value != nil {
		list = append(list, Extension{Name: name, Value: value})
		slices.SortStableFunc(list, func(a, b Extension) int { return strings.Compare(a.Name, b.Name) })
	}
	e.Extensions = list
}
