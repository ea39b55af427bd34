package cli

import (
	"strings"
	"testing"
)

func TestVerificationBeginsWithSummary(t *testing.T) {
	for _, c := range []struct {
		v           Verification
		first, rest string
	}{
		{Verification{Replayed: true, Size: 9}, "All 9 entries are consistent", "rewrote the whole ledger (--trust"},
		{Verification{Replayed: true, Size: 1}, "The only entry is consistent", "whether the events are true"},
		{Verification{Replayed: true, Size: 9, Redacted: 2}, "All 9", "content of 2 entries was erased"},
		{Verification{Replayed: true, Size: 9, Covered: new(uint64(0))}, "none is signed", "rewrote the whole ledger,"},
		{Verification{Replayed: true, Size: 9, Covered: new(uint64(4))}, "the first 4 are unchanged", "rewrote the others"},
		{Verification{Replayed: true, Size: 9, Covered: new(uint64(9))}, "and unchanged since signed", "doesn't show whether newer"},
		{Verification{From: 5, Size: 9}, "from entry 5 on", "whether it follows the rules"},
		{Verification{Bad: &badView{Sequence: new(uint64(3))}}, "at entry 3, it was changed", "may have stopped"},
		{Verification{Bad: &badView{}}, "its files were changed", "accident"},
		{Verification{Bad: &badView{Sequence: new(uint64(3)), Part: "coverage"}}, "not all of them are signed", "unsigned ones"},
	} {
		text := Render(c.v.Print)
		summary, details, _ := strings.Cut(text, "\n\n")
		first, rest, _ := strings.Cut(summary, "\n")
		verdict := map[bool]string{false: "verified ", true: "NOT VERIFIED "}[c.v.IsBad()]
		if !strings.Contains(first, c.first) || !strings.Contains(rest, c.rest) || !strings.HasPrefix(details, verdict) {
			t.Errorf("want %q, %q and %q, got:\n%s", c.first, c.rest, verdict, text)
		}
	}
}
