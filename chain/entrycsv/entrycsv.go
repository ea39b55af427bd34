// Package entrycsv turns entries into the cells of a CSV file, for `exonode list` and the console alike.
package entrycsv

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/internal/text/celltext"
)

// Columns returns the headings of the cells.
func Columns() []string {
	return strings.Fields("sequence time occurred workspace kind verdict subject source principal id causes hash redacted payload payload_base64 content_type extensions expired actor")
}

// Row returns an entry's cells. If its cell changes the payload, the next cell has the exact bytes.
func Row(v *entryjson.Entry) []string {
	payload := string(v.Payload.JSON)
	exact := v.Payload.Base64
	if cell(payload) != payload {
		exact = recorded(&v.Payload)
	}
	redacted := fmt.Sprint(v.Payload.Redacted)
	if v.Payload.Lost != 0 {
		redacted = "lost"
	}
	decision := ""
	if v.Verdict != nil {
		decision = v.Verdict.Decision
	}
	cells := []string{
		fmt.Sprint(v.Sequence), v.Time, cmp.Or(v.Extra.ClientTime, v.Time), v.Workspace, v.Kind, decision, v.Subject, v.Source, v.Principal, v.ID,
		strings.Trim(fmt.Sprint(v.Causes), "[]"), v.Hash.String(), redacted,
		payload, base64.StdEncoding.EncodeToString(exact), v.Payload.ContentType, Extensions(v), fmt.Sprint(v.Payload.Expired), v.Actor,
	}
	for i := range cells {
		cells[i] = cell(cells[i])
	}
	return cells
}

// recorded returns the bytes of a payload that is JSON or other text. Only the latter has gained quotes and escapes.
func recorded(p *entryjson.Payload) []byte {
	media, _, _ := strings.Cut(p.ContentType, ";")
	media = strings.ToLower(strings.TrimSpace(media))
	isJSON := media == "application/json" || media == "text/json" || strings.HasSuffix(media, "+json")
	var text string
	if isJSON || json.Unmarshal(p.JSON, &text) != nil {
		return p.JSON
	}
	return []byte(text)
}

// cell is like celltext.Cell, but keeps =1 and '=1 apart: both gain an apostrophe.
func cell(text string) string {
	if bare := strings.TrimLeft(text, "'"); bare != text && strings.HasPrefix(celltext.Cell(bare), "'") {
		text = "'" + text
	}
	return celltext.Cell(text)
}

// Extensions returns an entry's extensions as a JSON object, or "" if it has none.
func Extensions(v *entryjson.Entry) string {
	if len(v.Extra.Extensions) == 0 {
		return ""
	}
	var text strings.Builder
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	_ = e.Encode(v.Extra.Extensions) // strings, numbers and booleans always encode
	return strings.TrimSuffix(text.String(), "\n")
}
