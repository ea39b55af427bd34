//level:full

package spelling

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// TestSpellings in package server has the table of spellings, for all filters.

func TestPersonIsWhole(t *testing.T) {
	for value, texts := range map[string]map[Match][]string{
		"patient/1": {
			Whole:  {"patient/1", "see patient/1.", "patient/10, patient/1", "/api/patient/1/notes?x", `"a\npatient\/1"`, `log "a\npatient\/1`, "患者patient/1は"},
			Part:   {"patient/1-2", "patient/1.5", "patient/1_b", "out-patient/1"},
			Absent: {"", "patient/10", "outpatient/1", "Patient/1", "patient/1a", `"patient/1\u0030"`},
		},
		"Ann": {
			Whole:  {"ANN's", "'ann'", "N'Ann'", "user/ann", `{"Ann": 1}`, `{"ann": "ANN"}`, `log "x\nAnn"`},
			Part:   {"Ann-Marie", "ann.lee@example.com", `log Ann-\u00c9lise`},
			Absent: {"Anna", "Joann", "Ann\u0303", "Ann\u0308", `log Ann\\u00e9`, `{"ann" : 1}`, `log {\"ann\":1}`},
		},
		" Ann Lee\r": {Whole: {"Dr.Ann\n  Lee.pdf", "d'Ann Lee"}, Part: {"Ann Lee-Smith", "Ann Leeds"}},
		"Brien":      {Part: {"O’Brien", `O\'Brien`}},
		"ann1@example.com": {
			Whole:  {"<Ann1@Example.COM>", "mailto:ann1@example.com."},
			Part:   {"jo.ann1@example.com", "jo+ann1@example.com", "ann1@example.com.au"},
			Absent: {"joann1@example.com"},
		},
		"4711":  {Whole: {`{"id":4711}`, "[1,4711]"}, Part: {"0.4711"}, Absent: {"47110", `"\u4711"`}},
		"nancy": {Whole: {`CORP\nancy`, `"CORP\\nancy"`}, Absent: {`"a\nancy"`}},
		"u1234": {Whole: {`"CORP\\u1234"`}, Absent: {`"\u1234"`}},
		"Ina":   {Unsure: {`"CORP\\tina"`}},
		"王伟":    {Whole: {`"王伟"`, "王伟さん"}, Unsure: {"王伟明", "患者王伟来了"}},

		"Jo Müller": {
			Whole:  {"/?q=Jo+M%C3%BCller&x", "to%20JO%20M%c3%9cLLER", "Jo%2520M%25C3%25BCller", `"Jo M\\xC3\\xBCller"`, `"Jo\u0026nbsp;M&#252;ller"`},
			Part:   {"Jo Müllers Akte"},
			Absent: {"Jo+Müller", "Jo M%C3ller", "Jo M%C3%B"},
		},
		"ren": {
			Whole:  {`"\u001b[1;32mren\u001b[0m"`, "&quot;Ren&quot;", "LIKE '%ren%'", "?u=ren&eth=1", "Ren&Ethan;2"},
			Absent: {"Ren%C3%A9", `Ren\xC3\xA9`, "Ren&eacute;", "S&ouml;ren", "S%C3%B6ren"},
		},
		"al@example.com": {Whole: {"/?to=al%40example.com"}, Part: {"/?to=jo+al@example.com", "/?to=jo%2Bal%40example.com"}},
		"patient/2":      {Whole: {"?ref=patient%2F2"}, Absent: {"?ref=patient%2F20"}},
		"42":             {Whole: {`{"id":42}`, "user:42", "LIKE '%42%'"}, Part: {"10:42:07", "at 10:07:42 on"}},
		"2001:db8::1":    {Whole: {"[2001:DB8::1]:443", "2001:db8::1: refused"}, Part: {"2001:db8::1:5"}},

		"123e4567-e89b-12d3-a456-426614174000": {Whole: {"scan-123E4567-E89B-12D3-A456-426614174000.pdf"}},
	} {
		p, err := NewPerson([]string{"Someone Else", value, "other/9"})
		if err != nil {
			t.Fatal(err)
		}
		for want, texts := range texts {
			for _, text := range texts {
				if got := p.In([]byte(text)); got != want {
					t.Errorf("%q in %q: %d, want %d", value, text, got, want)
				}
			}
		}
	}
}

func TestText(t *testing.T) {
	for _, test := range []struct {
		text, payload string
		want          bool
	}{
		{"2019", `"O\u2019Brien"`, false},
		{"Zoe", `"Zoe\u0308"`, false},
		{`corp\nancy`, `"CORP\\nancy"`, true},
		{`corp\\nancy`, `"CORP\\nancy"`, true},
		{`M\u00fcller`, `"Müller"`, true},
		{`"a":"b"`, `{"x":"{\"a\":\"b\"}"}`, true},
		{"\t", `"a\tb"`, true},
		{"\t", `"a b"`, false},
		{"\u200b", `"a b"`, false},
		{`\u200b`, `"a b"`, false},
		{"m\xfcller", "M\xfcller", true},
		{"m\xf6ller", "M\xfcller", false},
	} {
		if got := NewText(test.text).In([]byte(test.payload)); got != test.want {
			t.Errorf("%q in %q: %t", test.text, test.payload, got)
		}
	}
}

func TestEveryLetterFoldsWithItsOtherCase(t *testing.T) {
	for _, letters := range unicode.CaseRanges {
		for r := rune(letters.Lo); r <= rune(letters.Hi); r++ {
			for _, other := range []rune{unicode.ToUpper(r), unicode.ToLower(r), unicode.TurkishCase.ToUpper(r), unicode.TurkishCase.ToLower(r)} {
				if !bytes.Equal(fold([]byte(string(r))), fold([]byte(string(other)))) {
					t.Errorf("%U differs from %U", r, other)
				}
			}
		}
	}
}

func TestTablesFoldAlike(t *testing.T) {
	for r := range rune(0x10000) {
		decomposed := norm.NFD.String(string(r))
		for _, text := range []string{"Ä" + string(r) + "α" + string(r) + "x \u00a0\u200b \xff", decomposed} {
			if fast, slow := fold([]byte(text)), foldUnicode(nil, []byte(text)); !bytes.Equal(fast, slow) {
				t.Fatalf("%+q folds to %+q and %+q", text, fast, slow)
			}
		}
	}
}

// FuzzText checks that escaping a text never hides it.
func FuzzText(f *testing.F) {
	for _, seed := range []string{"A \t`b", `\`, `\ud83d\u`, `"\\n"`, "İ\u0307<ς>", "\xff"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if p, err := NewPerson([]string{text}); err == nil && p.In(nil) != Absent {
			t.Errorf("%q is in the empty text", text)
		}
		if text == "" || !utf8.ValidString(text) {
			return
		}
		payload, _ := json.Marshal(text)
		if !NewText(text).In(payload) {
			t.Errorf("%q isn't in %s", text, payload)
		}
	})
}

// BenchmarkIn is the cost of each entry in a search.
func BenchmarkIn(b *testing.B) {
	text := NewText("Müller")
	person, _ := NewPerson([]string{"Müller", "patient/1"})
	for name, by := range map[string]string{"ascii": "Zoe", "unicode": "Zoë", "escaped": `Zo\u00eb`} {
		payload := []byte(`{"by": "` + by + `", "note": "` + strings.Repeat("Lorem ipsum ", 20) + `"}`)
		b.Run("text/"+name, func(b *testing.B) {
			for b.Loop() {
				text.In(payload)
			}
		})
		b.Run("person/"+name, func(b *testing.B) {
			for b.Loop() {
				person.In(payload)
			}
		})
		near := person.Near()
		b.Run("near/"+name, func(b *testing.B) {
			for b.Loop() {
				near.In(payload)
			}
		})
	}
}
