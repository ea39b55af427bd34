package forward

import (
	"bytes"
	"encoding/json"
	"fmt"
	"unicode"
	"unicode/utf8"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/internal/text/textfile"
)

// message is an entry that is ready to send.
type message struct {
	chain           chain.ID
	epoch, sequence uint64
	hash            chain.Hash
	time, eventTime int64
	decision        chain.Decision // 0 without a verdict
	// json is one line without its line break. It starts with the field "sequence".
	json []byte
	// shortened is set if the whole entry didn't fit.
	shortened bool
	// undecided is set if the filter only finds a match likely. Every form of the entry says so.
	undecided bool
	// whole is the size of the JSON without a limit.
	whole int
	// refused is set by a sink that has skipped the message. It is the receiver's answer.
	refused error
}

// alarming reports whether the entry deserves the severity "warning".
func (m *message) alarming() bool {
	return m.decision == chain.Warn || m.decision == chain.Deny || m.decision == chain.Emergency
}

// standIns returns shorter forms of a message that a receiver has refused. The last has no text of the event's sender.
func (m *message) standIns() (all []message) {
	var forms []any
	var sent full
	if json.Unmarshal(m.json, &sent) == nil {
		if bare := withoutPayloads(m, sent.Entry); bare.Omitted != "" {
			forms = append(forms, bare)
		}
	}
	forms = append(forms, stubOf(m, &sent.Entry))
	for _, form := range forms {
		if text, err := line(form); err == nil {
			standIn := *m
			standIn.json = text
			all = append(all, standIn)
		}
	}
	return all
}

// format says what a destination receives of an entry.
type format struct {
	payloads bool
	// limit is the maximum size of the JSON in bytes, or 0.
	limit int
	// strict sends a JSON payload as Base64 if it has half of a surrogate pair, on which query engines fail.
	strict bool
	// undecided marks the entry.
	undecided bool
}

// full is an entry as /v1/entries shows it. Omitted is "payload" if the payloads were removed.
type full struct {
	entryjson.Entry
	Omitted   string `json:"omitted,omitempty"`
	Undecided bool   `json:"undecided,omitempty"`
}

func withoutPayloads(m *message, v entryjson.Entry) full {
	bare := full{Entry: v, Undecided: m.undecided}
	if len(v.Payload.JSON)+len(v.Payload.Base64) > 0 || v.Beside != nil {
		bare.Payload.Data = entryjson.Data{}
		bare.Beside = nil
		bare.Omitted = "payload"
	}
	return bare
}

// stub stands for an entry whose header alone is too large. It fits every limit.
type stub struct {
	Sequence  uint64     `json:"sequence"`
	Hash      chain.Hash `json:"hash"`
	Time      string     `json:"time"`
	Workspace string     `json:"workspace"`
	Kind      string     `json:"kind,omitempty"`
	// Subject is set only for a redaction, whose target it is.
	Subject   string `json:"subject,omitempty"`
	Omitted   string `json:"omitted"`
	Undecided bool   `json:"undecided,omitempty"`
}

// stubOf returns the stub of a message. It has no text of the event's sender.
func stubOf(m *message, v *entryjson.Entry) stub {
	s := stub{Sequence: m.sequence, Hash: m.hash, Time: entryjson.Time(m.time), Workspace: v.Workspace, Omitted: "entry"}
	s.Undecided = m.undecided
	if v.Workspace == allRedactions.Workspace && v.Kind == allRedactions.Kind {
		s.Kind = v.Kind
		s.Subject = v.Subject
	}
	return s
}

// message returns the most complete form of an entry that fits. It never cuts the JSON, and never fails, so
// no entry can hold up the following ones.
func (f format) message(e *chain.Entry, expired bool, lost uint64) message {
	h := &e.Header
	m := message{chain: h.ChainID, epoch: h.Epoch, sequence: h.Sequence, hash: e.Hash, time: h.Time, eventTime: h.EventTime()}
	m.undecided = f.undecided
	if h.Verdict != nil {
		m.decision = h.Verdict.Decision
	}
	v := entryjson.New(e)
	v.Payload.Explain(expired, lost)
	for _, d := range []*entryjson.Data{&v.Payload.Data, v.Beside} {
		if f.strict && d != nil && textfile.HalfSurrogate(d.JSON) {
			*d = entryjson.Data{Base64: d.JSON}
		}
	}
	if f.payloads && f.fit(&m, &full{Entry: v, Undecided: m.undecided}) {
		return m
	}
	m.shortened = f.payloads
	if f.fit(&m, withoutPayloads(&m, v)) {
		return m
	}
	m.shortened = true
	short := stubOf(&m, &v)
	short.Kind = v.Kind
	f.fit(&m, short)
	return m
}

// fit gives a message one form of its entry, and reports whether that is within the limit.
func (f format) fit(m *message, form any) bool {
	var err error
	m.json, err = line(form)
	m.whole = max(m.whole, len(m.json))
	return err == nil && (f.limit == 0 || len(m.json) <= f.limit)
}

// line encodes a value as JSON on one line. It also escapes the characters that JSON allows, but that some
// readers take for a line break, or that control a terminal. They can only occur in strings.
func line(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return nil, err
	}
	text := bytes.TrimSuffix(b.Bytes(), []byte("\n"))
	if !hasUnsafe(text) {
		return text, nil
	}
	var escaped bytes.Buffer
	for _, r := range string(text) {
		if isUnsafe(r) {
			fmt.Fprintf(&escaped, `\u%04x`, r)
		} else {
			escaped.WriteRune(r)
		}
	}
	return escaped.Bytes(), nil
}

func isUnsafe(r rune) bool {
	return r >= 0x7f && unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
}

// hasUnsafe is faster than bytes.ContainsFunc, since it decodes no ASCII.
func hasUnsafe(text []byte) bool {
	for i, c := range text {
		if c < 0x7f || !utf8.RuneStart(c) {
			continue
		}
		if r, _ := utf8.DecodeRune(text[i:]); isUnsafe(r) {
			return true
		}
	}
	return false
}
