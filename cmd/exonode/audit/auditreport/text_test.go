package auditreport

import (
	"encoding/json"
	"strings"
	"testing"
)

// TestText: what users submitted stays text, in a spreadsheet and on a page.
func TestText(t *testing.T) {
	for _, tt := range []struct{ text, cell, code string }{
		{"web 7.1", "web 7.1", "`web 7.1`"},
		{"=1+1", "'=1+1", "`=1+1`"},
		{"+49", "'+49", "`+49`"},
		{"-1", "'-1", "`-1`"},
		{"@SUM(A1)", "'@SUM(A1)", "`@SUM(A1)`"},
		{"＝1", "'＝1", "`＝1`"},
		{"\u00a0 =1", "'\u00a0 =1", "`\u00a0 =1`"},
		{"\u200b=1", `\u200b=1`, "`\\u200b=1`"},
		{"a;=1; -2", "a;'=1;' -2", "`a;=1; -2`"},
		{`a\|b`, `a\|b`, "`a\\\\\\|b`"},
		{"```", "```", "`\\u0060\\u0060\\u0060`"},
		{"\xff\U000e0041", "\ufffd\\udb40\\udc41", "`\ufffd\\udb40\\udc41`"},
		{strings.Repeat("é", 3000), strings.Repeat("é", 2048) + "… (shortened)", "`" + strings.Repeat("é", 2048) + "… (shortened)`"},
		{"\t=1", "' =1", "` =1`"},
		{"a\r\n=1", "a  =1", "`a  =1`"},
		{"a|b", "a|b", "`a\\|b`"},
		{"`rm`", "`rm`", "`` `rm` ``"},
		{"a``b", "a``b", "```a``b```"},
		{"<b> [x](y) *z*", "<b> [x](y) *z*", "`<b> [x](y) *z*`"},
		{"\u202egnp.exe", `\u202egnp.exe`, "`\\u202egnp.exe`"},
		{"", "", ""},
	} {
		if got := cell(tt.text); got != tt.cell {
			t.Errorf("cell(%q) is %q, want %q", tt.text, got, tt.cell)
		}
		if got := code(tt.text); got != tt.code {
			t.Errorf("code(%q) is %q, want %q", tt.text, got, tt.code)
		}
	}
}

// TestDeepJSON: a sample of a deeply nested payload is not much larger than the payload.
func TestDeepJSON(t *testing.T) {
	payload := strings.Repeat("[", 9000) + strings.Repeat("]", 9000)
	for name, f := range formats {
		if got, err := f.json(json.RawMessage(payload)); err != nil || got != payload+"\n" {
			t.Errorf("%s: %d bytes for a payload of %d, error %v", name, len(got), len(payload), err)
		}
	}
}
