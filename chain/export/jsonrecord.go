package export

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"strconv"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
)

// An entry's line has one form, without white space. The last three members are optional.
//
//	{"sequence":7,"header":"…","envelope":"…","beside":"…","entry":{…}}
//
// So the reader needs no JSON parser. It takes the record from the line, writes that record again, and compares.
const (
	sequenceMember = `{"sequence":`
	headerMember   = `,"header":`
	envelopeMember = `,"envelope":`
	besideMember   = `,"beside":`
	viewMember     = `,"entry":`
	lineEnd        = "}\n"
)

// writeParts writes a record's line up to its view.
func writeParts(buf *bytes.Buffer, r *chain.Record) {
	b := append(buf.AvailableBuffer(), sequenceMember...)
	b = strconv.AppendUint(b, r.Sequence, 10)
	b = appendPart(b, headerMember, r.Header)
	if len(r.Envelope) > 0 {
		b = appendPart(b, envelopeMember, r.Envelope)
	}
	if len(r.Beside) > 0 {
		b = appendPart(b, besideMember, r.Beside)
	}
	buf.Write(b)
}

func appendPart(b []byte, member string, part []byte) []byte {
	b = append(b, member...)
	if part == nil {
		return append(b, "null"...)
	}
	b = append(b, '"')
	b = base64.StdEncoding.AppendEncode(b, part)
	return append(b, '"')
}

// writeView writes the readable view of a record.
func writeView(buf *bytes.Buffer, r *chain.Record) error {
	e, err := r.Decode()
	if err != nil {
		return err
	}
	v := entryjson.New(&e)
	v.Actor = "" // verifiers of all releases compare these bytes; the actor is among the extensions
	if err := writeLine(buf, &v); err != nil {
		return err
	}
	buf.Truncate(buf.Len() - len("\n"))
	return nil
}

// parseRecord decodes the line of an entry, and checks its view. It overwrites buf.
func parseRecord(line []byte, buf *bytes.Buffer) (chain.Record, error) {
	rec := readParts(line)
	buf.Reset()
	writeParts(buf, &rec)
	rest, sameParts := bytes.CutPrefix(line, buf.Bytes())
	rest, ends := bytes.CutSuffix(rest, []byte(lineEnd))
	view, hasView := bytes.CutPrefix(rest, []byte(viewMember))
	switch {
	case !sameParts || !ends:
		return chain.Record{}, lineError(line)
	case len(rest) == 0:
		return rec, nil
	case !hasView:
		return chain.Record{}, lineError(line)
	}

	// Auditors read the view, so it must say what the entry's bytes do.
	buf.Reset()
	undecodable := writeView(buf, &rec) != nil
	switch {
	case !undecodable && bytes.Equal(view, buf.Bytes()):
		return rec, nil
	case !isCompactJSON(view):
		return chain.Record{}, lineError(line)
	case undecodable: // verification reports that, and knows whether this entry or the previous one is to blame
		return rec, nil
	}
	return rec, &chain.BadEntryError{Sequence: rec.Sequence, Part: PartView,
		Err: errors.New("its line shows other values than were recorded; the line was edited, or reformatted by a JSON tool")}
}

// readParts is the inverse of writeParts. It checks nothing: for any other text, it returns a record whose line differs.
func readParts(line []byte) (r chain.Record) {
	rest := bytes.TrimPrefix(line, []byte(sequenceMember))
	digits := max(0, bytes.IndexByte(rest, ','))
	r.Sequence, _ = strconv.ParseUint(string(rest[:digits]), 10, 64)
	r.Header, rest = cutPart(rest[digits:], headerMember)
	r.Envelope, rest = cutPart(rest, envelopeMember)
	r.Beside, _ = cutPart(rest, besideMember)
	return r
}

// cutPart decodes a member at the start of a text. If the text starts with another one, part is nil.
func cutPart(text []byte, member string) (part, rest []byte) {
	value, found := bytes.CutPrefix(text, []byte(member))
	if !found {
		return nil, text
	}
	if rest, isNull := bytes.CutPrefix(value, []byte("null")); isNull {
		return nil, rest
	}
	value, rest, _ = bytes.Cut(bytes.TrimPrefix(value, []byte(`"`)), []byte(`"`))
	part, _ = base64.StdEncoding.AppendDecode([]byte{}, value)
	return part, rest
}

// isCompactJSON reports whether a text is one JSON value without white space.
func isCompactJSON(text []byte) bool {
	var compact bytes.Buffer
	return json.Compact(&compact, text) == nil && compact.Len() == len(text)
}

// lineError says what is wrong with a line that parseRecord has refused.
func lineError(line []byte) error {
	type jsonRecord struct {
		Sequence uint64          `json:"sequence"`
		Header   []byte          `json:"header"`
		Envelope []byte          `json:"envelope"`
		Beside   []byte          `json:"beside"`
		Entry    json.RawMessage `json:"entry"`
	}
	return cmp.Or(decodeLine(line, new(jsonRecord)), errNotCanonical)
}
