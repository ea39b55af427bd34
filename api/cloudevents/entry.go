package cloudevents

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// isEntry reports whether an object is an entry in the form that commands print and nodes forward.
func isEntry(members []member) bool {
	return hasMember(members, "sequence") && hasMember(members, "hash") && hasMember(members, "kind")
}

// entryEvent returns the event that an entry recorded. It leaves out what the cluster added, such as the
// principal and the verdict.
func entryEvent(members []member) (chain.Event, error) {
	const asPayload = "to record each entry as it is, use `exonode submit --raw` with --kind"
	refuse := func(field, message, hint string) (chain.Event, error) {
		return chain.Event{}, &api.Error{Code: api.BadField, Field: field, Message: message, Hint: hint}
	}
	var plain []member
	var data json.RawMessage
	var own string
	var size int
	for _, m := range members {
		switch m.name {
		case "workspace", "source", "id", "kind", "subject":
			plain = append(plain, m)
		case "causes":
			return refuse(m.name, "the entry has causes, whose sequences mean other entries in another ledger", `remove "causes"; or, `+asPayload)
		case "omitted":
			return refuse(m.name, "the entry was forwarded without its payload", asPayload)
		case "payload", "extra", "verdict":
			inner, err := objectMembers(m.value)
			if err != nil {
				return chain.Event{}, badMember(m, "want an object")
			}
			for _, x := range inner {
				switch m.name + "." + x.name {
				case "payload.data_base64", "payload.content_type", "payload.data_schema", "extra.priority", "extra.traceparent", "extra.extensions":
					plain = append(plain, x)
				case "verdict.declared":
					plain = append(plain, member{"effect", x.value})
				case "payload.data":
					data = x.value
				case "payload.size":
					err = decodeMember(x, &size, "a whole number")
				case "extra.client_time":
					err = text(x, &own)
				case "payload.redacted":
					return refuse(x.name, "the entry's payload was redacted", asPayload)
				case "payload.lost":
					return refuse(x.name, "the entry's payload is lost", asPayload)
				}
				if err != nil {
					return chain.Event{}, err
				}
			}
		}
	}
	ev, err := plainEvent(plain)
	if err != nil {
		return ev, err
	}
	// A time that the entry's field couldn't hold is among the extensions.
	if own != "" && !slices.Contains(ev.Extensions, chain.Extension{Name: "time", Value: own}) {
		if ev.ClientTime, err = ParseTime(own); err != nil {
			return refuse("client_time", "client_time: "+err.Error(), "")
		}
	}
	if data == nil {
		if size > 0 && ev.Payload == nil {
			return refuse("payload", "the entry lacks its payload", asPayload)
		}
		return ev, nil
	}
	// An entry shows JSON without its spaces, so any that it has come from indenting.
	var compact bytes.Buffer
	_ = json.Compact(&compact, data) // objectMembers has checked it
	return ev, plainPayload(&ev, compact.Bytes(), nil)
}
