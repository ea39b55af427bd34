package chain

import (
	"fmt"
	"slices"
	"strings"
)

// Event is what a client submits: the part of an entry that doesn't depend on the chain. It
// corresponds to a CloudEvents 1.0 event (type is Kind, and extensions are kept).
//
// If an event is submitted again with the (Workspace, Source, ID) of an existing entry, its fields
// are compared. If all of them except Salt, ClientSignature, ClientKeyID and Traceparent are equal,
// it is a duplicate. Otherwise it is a conflict. SameExtensions compares the Extensions.
type Event struct {
	// Workspace is the namespace of the event: 1 to 64 bytes, [a-z0-9][a-z0-9._-]*. "system" is
	// reserved for the cluster.
	Workspace string
	// Source identifies the reporter of the event (a CloudEvents URI-reference): 1 to 512 bytes of
	// printable UTF-8. It can't be redacted.
	Source string
	// ID is permanently unique for a Workspace and Source: 1 to 256 bytes of printable UTF-8. It
	// can't be redacted.
	ID string
	// Kind is the event's type from the catalog: 1 to 128 bytes,
	// lower-case dotted words ("agent.spawn").
	Kind string
	// SchemaVersion is the version of the kind's payload schema. It is 0 until the leader sets it
	// from the catalog.
	SchemaVersion uint64
	// Subject is what the event is about, with at most 1,024 bytes. It may be empty.
	Subject string

	// Payload is the event's data. It is hashed exactly as submitted. By default, it can have up to
	// 1 MiB.
	Payload []byte
	// ContentType is the media type of Payload. If there is a payload, the default is
	// "application/json".
	ContentType string
	// DataSchema is the CloudEvents attribute dataschema. It may be empty.
	DataSchema string

	// DeclaredEffect raises elements of the gate's effect vector. It may be nil. Values are
	// ten-thousandths, from 0 to 10,000.
	DeclaredEffect *Effect
	// Causes are the sequences of up to 64 entries that led to this one, strictly increasing.
	Causes []uint64
	// Priority is 0 (normal) or 1 (elevated).
	Priority uint64
	// ClientTime is the time of the event according to the submitter, in Unix nanoseconds; 0 means
	// none.
	ClientTime int64
	// Traceparent is the W3C trace context header. It may be empty.
	Traceparent string
	// Extensions are up to 64 CloudEvents extension attributes, sorted by name. Names are unique
	// and match [a-z0-9]{1,20}. One of them is the actor; see [Event.SetActor].
	Extensions []Extension

	// Salt is the envelope's salt. If it is nil, the leader generates one.
	Salt *[SaltSize]byte
	// ClientKeyID identifies the registered key that made ClientSignature.
	ClientKeyID string
	// ClientSignature is an Ed25519 signature (64 bytes), or nil.
	ClientSignature []byte
}

// SaltSize is the size of an envelope's salt in bytes.
const SaltSize = 32

// Effect is an effect vector in integer ten-thousandths (0 to 10,000), in the
// order risk, fairness, privacy, novelty, security.
type Effect [5]uint16

// Extension is a CloudEvents extension attribute.
type Extension struct {
	Name string
	// Value is a string, an int64 (CloudEvents integers are 32 bit) or a
	// bool.
	Value any
}

// OtherAttributes is the extension that holds the CloudEvents attributes whose names no extension
// can have, as a JSON object.
const OtherAttributes = "otherattributes"

// SameExtensions reports whether a resubmission has the extensions of the first submission.
// Values are compared by their text: some protocols can't tell 5 from "5", and a retry may use
// another protocol. Extensions that a retry sets anew don't count.
func SameExtensions(a, b []Extension) bool {
	return slices.EqualFunc(lasting(a), lasting(b), func(a, b Extension) bool {
		return a.Name == b.Name && (a.Value == b.Value || fmt.Sprint(a.Value) == fmt.Sprint(b.Value))
	})
}

// lasting returns the extensions that stay the same when an event is sent again. Each attempt has
// its own trace context. An event that is enqueued again has another OutboxItem. Knative's brokers
// stamp the time, offset and partition of each message; names over 20 letters, such as
// knativekafkapartition, are in OtherAttributes.
func lasting(list []Extension) []Extension {
	anew := func(e Extension) bool {
		switch e.Name {
		case "traceparent", "tracestate", OutboxItem, OtherAttributes:
			return true
		}
		return strings.HasPrefix(e.Name, "knative")
	}
	if !slices.ContainsFunc(list, anew) {
		return list
	}
	return slices.DeleteFunc(slices.Clone(list), anew)
}

// Max returns the element-wise maximum of e and f.
func (e Effect) Max(f Effect) Effect {
	for i := range e {
		e[i] = max(e[i], f[i])
	}
	return e
}
