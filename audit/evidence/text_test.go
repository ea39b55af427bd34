package evidence

import "testing"

// TestText: what users submitted stays text, in a spreadsheet and on a page.
func TestText(t *testing.T) {
	for _, tt := range []struct{ text, cell, code string }{
		{"web 7.1", "web 7.1", "`web 7.1`"},
		{"=1+1", "'=1+1", "`=1+1`"},
		{"+49", "'+49", "`+49`"},
		{"-1", "'-1", "`-1`"},
		{"@SUM(A1)", "'@SUM(A1)", "`@SUM(A1)`"},
		{"＝1", "'＝1", "`＝1`"},
		{"\t=1", " =1", "` =1`"},
		{"a\r\n=1", "a  =1", "`a  =1`"},
		{"a|b", "a|b", "`a\\|b`"},
		{"`rm`", "`rm`", "`` `rm` ``"},
		{"a``b", "a``b", "```a``b```"},
		{"<b> [x](y) *z*", "<b> [x](y) *z*", "`<b> [x](y) *z*`"},
		{"\u202egnp.exe", " gnp.exe", "` gnp.exe`"},
		{"", "", ""},
	} {
		if got := Cell(tt.text); got != tt.cell {
			t.Errorf("Cell(%q) is %q, want %q", tt.text, got, tt.cell)
		}
		if got := code(tt.text); got != tt.code {
			t.Errorf("code(%q) is %q, want %q", tt.text, got, tt.code)
		}
	}
}
