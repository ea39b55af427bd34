package search

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/server/internal/guarded"
)

// A page token is the base64url form, without padding, of
//
//	version  1 byte, 2
//	next     8 bytes, big-endian: see page
//	size     8 bytes, big-endian: size of the chain that is listed
//	epoch    8 bytes, big-endian: the epoch of that chain
//	tag     16 bytes: SHA-256 over the listing, the chain's ID and the preceding bytes, truncated
//
// The tag binds a token to its listing and detects damage. It isn't secret: a token gives no access to entries
// that its holder couldn't list without it.
//
// Version 1 lacks the epoch and the chain's ID. Nodes issue it until gates.PositionRules, and always accept it.
const (
	bareTokenVersion = 1
	tokenVersion     = 2
	tokenTag         = 16
	bareTokenSize    = 1 + 8 + 8 + tokenTag
)

// Listing contains the parameters that all pages of a listing share.
type Listing struct {
	Chain    chain.ID
	Filter   chain.Filter
	From, To uint64 // as requested; to is 0 for the head
	Reverse  bool
}

// page is the start of a page.
type page struct {
	// Next is where the page starts. Forward, it is the first sequence of the page; in reverse, the page
	// starts with the sequence below it.
	Next uint64
	// position is the end of the chain when the listing began.
	guarded.Position
}

// Token returns the token of a page.
func (l Listing) Token(p page) string {
	body := binary.BigEndian.AppendUint64([]byte{bareTokenVersion}, p.Next)
	body = binary.BigEndian.AppendUint64(body, p.Size)
	var hashed []byte
	if !p.Bare {
		body[0] = tokenVersion
		body = binary.BigEndian.AppendUint64(body, p.Epoch)
		hashed = append(hashed, l.Chain[:]...)
	}
	hashed = l.appendTo(hashed)
	tag := sha256.Sum256(append(hashed, body...))
	return base64.RawURLEncoding.EncodeToString(append(body, tag[:tokenTag]...))
}

// placedFilters are the fields of a filter that have fixed places in a token's tag.
var placedFilters = []string{
	"workspace", "kind", "source", "principal", "time_from", "time_to",
	"subject", "id_prefix", "text", "where", "verdict", "event_time_from", "event_time_to", "cause", "actor",
}

// appendTo appends the parameters that a token's tag covers. A new field of the filter is appended only if it is set, so
// that a listing without it can continue at any node during an upgrade.
func (l Listing) appendTo(hashed []byte) []byte {
	f := &l.Filter
	hashed = appendTexts(hashed, "exonode page token", f.Workspace, f.Kind, f.Source, f.Principal)
	var order uint64
	if l.Reverse {
		order = 1
	}
	for _, n := range []uint64{uint64(f.TimeFrom), uint64(f.TimeTo), l.From, l.To, order} {
		hashed = binary.BigEndian.AppendUint64(hashed, n)
	}
	if !api.Searches(f) {
		return hashed
	}
	numbers := fmt.Sprint(f.Verdict, f.EventTimeFrom, f.EventTimeTo, f.Cause, f.HasCause)
	hashed = appendTexts(hashed, f.Subject, f.IDPrefix, f.Text, f.Where, numbers)
	if f.Actor != "" {
		hashed = appendTexts(hashed, f.Actor)
	}
	set := api.Selection(*f, 0, 0)
	for _, name := range slices.Sorted(maps.Keys(set)) {
		if !slices.Contains(placedFilters, name) {
			hashed = appendTexts(hashed, name, set[name])
		}
	}
	return hashed
}

// appendTexts appends texts, each after its length.
func appendTexts(b []byte, texts ...string) []byte {
	for _, text := range texts {
		b = binary.BigEndian.AppendUint64(b, uint64(len(text)))
		b = append(b, text...)
	}
	return b
}

// parse is the inverse of token. It refuses tokens of other listings.
func (l Listing) parse(token string) (page, error) {
	b, err := base64.RawURLEncoding.Strict().DecodeString(token)
	bare := len(b) == bareTokenSize && b[0] == bareTokenVersion
	if err != nil || !bare && (len(b) != bareTokenSize+8 || b[0] != tokenVersion) || strings.ContainsAny(token, "\r\n") {
		return page{}, &api.Error{Code: api.Malformed, Field: "page_token", Message: "the page token is malformed", Hint: "restart the listing without a page token"}
	}
	p := page{Next: binary.BigEndian.Uint64(b[1:]), Position: guarded.Position{Size: binary.BigEndian.Uint64(b[9:]), Bare: bare}}
	if !bare {
		p.Epoch = binary.BigEndian.Uint64(b[17:])
	}
	if l.Token(p) != token {
		return page{}, &api.Error{Code: api.Malformed, Field: "page_token", Message: "the page token belongs to another listing or chain, or was changed", Hint: "use the filter, range and order of the first page, or restart the listing without a page token"}
	}
	return p, nil
}
