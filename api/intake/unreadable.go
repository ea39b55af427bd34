package intake

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/cloudevents"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/chain"
)

// partSize is how many of a record's bytes one entry has. With escapes and Base64, they stay below the
// default limit for a payload.
const partSize = 128 << 10

// minPiece is the fewest bytes that are worth an entry, if that limit is lower.
const minPiece = 64

// unreadable is the payload of a FAMILY.unreadable entry.
type unreadable struct {
	Reason string   `json:"reason"`
	Code   api.Code `json:"code"`
	// Stream and Place say where the record was.
	Stream string `json:"stream,omitempty"`
	Place  string `json:"place,omitempty"`
	// Kind and ID are what could be read of a record in a request, whose bytes may lack them.
	Kind string `json:"kind,omitempty"`
	ID   string `json:"id,omitempty"`
	// Text is for people and searches. If the bytes aren't UTF-8, Base64 has them exactly.
	Text   string `json:"text"`
	Base64 []byte `json:"base64,omitempty"`
	// A long record takes several entries. Record is then the digest of all its bytes.
	Record string `json:"record,omitempty"`
	Part   int    `json:"part,omitempty"`
	Parts  int    `json:"parts,omitempty"`
	Cut    int64  `json:"bytes_cut,omitempty"`
	// So does a record or a part that exceeds a cluster's lower limit.
	Piece  int `json:"piece,omitempty"`
	Pieces int `json:"pieces,omitempty"`
}

// ProbeCause is the cause of an event that only asks whether its ID is taken. No chain has it, so the event is always refused.
const ProbeCause = 1 << 62

// SpoiltCodes returns the codes of the errors that Spoilt accepts.
func SpoiltCodes() []api.Code {
	return []api.Code{api.Malformed, api.BadField, api.PayloadInvalid, api.TooLarge, api.EffectRange}
}

// Spoilt reports whether a refusal is about the form of a record. Other refusals are decisions of the
// cluster, such as those of a scope, a gate or the catalog, which an unreadable entry must not bypass.
func Spoilt(err error) bool {
	return slices.Contains(SpoiltCodes(), api.CodeOf(err))
}

// Unreadable returns the events that record an item's bytes, with the reason why it has no event of its own.
// Their IDs are the digests of their bytes.
func (s *Source) Unreadable(it *Item, reason error) (events []chain.Event) {
	family := s.Family
	why := api.AsError(reason)
	if s.Mapping != nil {
		family = s.Mapping.Family()
	}
	parts := divide(it.Raw, partSize)
	p := unreadable{Reason: why.Message, Code: why.Code, Stream: s.Stream, Place: it.Place(), Cut: it.Cut}
	if s.Stream == "" {
		p.Kind = it.Event.Kind
		p.ID = cloudevents.Fit(it.Event.ID, chain.MaxID)
	}
	if len(parts) > 1 {
		p.Record = mapping.Digest(it.Raw)
		p.Parts = len(parts)
	}
	ev := chain.Event{
		Workspace:  it.Event.Workspace,
		Source:     cloudevents.Fit(it.Event.Source, chain.MaxSource),
		Kind:       family + ".unreadable",
		Subject:    cloudevents.Fit(api.Blank(it.Event.Subject), chain.MaxSubject),
		ClientTime: max(it.Event.ClientTime, 0),
	}
	for i, part := range parts {
		if p.Parts > 0 {
			p.Part = i + 1
		}
		events = append(events, p.event(ev, part))
	}
	return events
}

// Pieces returns the events that replace an unreadable one, if the cluster has refused that for its size. Otherwise,
// it returns nil. Only the refusal tells a sender the cluster's limit.
func Pieces(ev chain.Event, refusal error) []chain.Event {
	limit := int(api.PayloadLimitOf(refusal))
	var p unreadable
	if limit == 0 || json.Unmarshal(ev.Payload, &p) != nil || p.Pieces > 0 {
		return nil
	}
	raw := p.Base64
	if raw == nil {
		raw = []byte(p.Text)
	}
	p.Record = cmp.Or(p.Record, mapping.Digest(raw))
	for size := limit * 3 / 4; size >= minPiece; size /= 2 { // until their escapes fit too
		var events []chain.Event
		pieces := divide(raw, size)
		for i, piece := range pieces {
			p.Piece = i + 1
			p.Pieces = len(pieces)
			events = append(events, p.event(ev, piece))
		}
		if !slices.ContainsFunc(events, func(e chain.Event) bool { return len(e.Payload) > limit }) {
			return events
		}
	}
	return nil
}

// divide splits bytes into parts of at most a size, between characters. There is at least one.
func divide(rest []byte, size int) (parts [][]byte) {
	for len(rest) > 0 || parts == nil {
		n := min(len(rest), size)
		for i := 1; i < utf8.UTFMax && n < len(rest) && !utf8.RuneStart(rest[n]); i++ {
			n--
		}
		parts = append(parts, rest[:n])
		rest = rest[n:]
	}
	return parts
}

// event returns ev with the ID and payload for some of a record's bytes.
func (p unreadable) event(ev chain.Event, raw []byte) chain.Event {
	p.Text = string(raw)
	p.Base64 = nil
	if !utf8.Valid(raw) {
		p.Text = strings.ToValidUTF8(p.Text, "\ufffd")
		p.Base64 = raw
	}
	var payload strings.Builder
	encoder := json.NewEncoder(&payload)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(p) // can't fail for these types
	ev.ID = mapping.Digest(raw)
	ev.Payload = []byte(strings.TrimSpace(payload.String()))
	return ev
}

// Recurrence returns an unreadable event under a second ID, for bytes that were recorded before from another
// place or for another reason.
func Recurrence(ev chain.Event) chain.Event {
	ev.ID += "/" + mapping.Digest(fmt.Appendf(nil, "%q %d %s", ev.Subject, ev.ClientTime, ev.Payload))[:16]
	return ev
}

// Recurs reports whether Recurrence made an unreadable event.
func Recurs(ev *chain.Event) bool { return strings.Contains(ev.ID, "/") }
