package chain

import (
	"fmt"
	"slices"
)

// ActorExtension is the CloudEvents attribute that names an event's actor: the user or program that did what the
// event reports. The sender claims it, whereas the cluster checks the principal. It can be redacted only if the policy
// makes names erasable.
const ActorExtension = "authid"

// Actor returns the entry's actor, or "" if it has none. See [ActorExtension].
func (h *Header) Actor() string { return actorIn(h.Extensions) }

// Actor returns the event's actor, or "" if it has none. See [ActorExtension].
func (e *Event) Actor() string { return actorIn(e.Extensions) }

// SetActor replaces the event's actor; "" removes it. It doesn't change the old list of extensions, which other
// events may share.
func (e *Event) SetActor(actor string) {
	if actor == "" {
		e.setExtension(ActorExtension, nil)
		return
	}
	e.setExtension(ActorExtension, actor)
}

func isActor(x Extension) bool { return x.Name == ActorExtension }

// actorIn returns the value's text, since some protocols can't tell 5 from "5".
func actorIn(list []Extension) string {
	i := slices.IndexFunc(list, isActor)
	if i < 0 {
		return ""
	}
	if text, ok := list[i].Value.(string); ok {
		return text
	}
	return fmt.Sprint(list[i].Value)
}
