package extract

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/entryjson"
)

var update = flag.Bool("update", false, "rewrite testdata/cases.json")

// edit replaces the first match of an expression in a line. Line -1 is the last.
func (f file) edit(line int, expression, with string) file {
	f, line = slices.Clone(f), (line+len(f))%len(f)
	at := regexp.MustCompile(expression).FindStringIndex(f[line])
	f[line] = f[line][:at[0]] + with + f[line][at[1]:]
	return f
}

type testCase struct {
	name              string
	extract, previous file
	// trust is the seed of the trusted keys, or 0.
	trust byte
	// want is a summary of the result, or an error's code.
	want string
}

// where returns a selection whose filter has pairs of names and values.
func where(from, to uint64, pairs ...string) Selection {
	s := Selection{From: from, To: to, Filter: map[string]string{}}
	for pair := range slices.Chunk(pairs, 2) {
		s.Filter[pair[0]] = pair[1]
	}
	return s
}

// second returns the time of entry n.
func second(n int64) string { return entryjson.Time(epochStart + n*1e9) }

func cases() []testCase {
	l, fork, foreign := shop(1, 10), shop(1, 11), shop(2, 10)
	acme := where(0, 13, "workspace", "acme")
	pick := func(picks string) file { return l.extract(acme, 600, 0, picks) }
	mixed := func(picks string) file { return l.extract(where(0, 13, "source", "shop"), 600, 0, picks) }
	good, old := pick("1 3a 7 8x"), l.extract(where(0, 7, "workspace", "acme"), 7, 0, "1 3 4")
	bare := func(f file) file {
		return slices.Collect(strings.Lines(regexp.MustCompile(`,"entry":.*`).ReplaceAllString(f.String(), "}")))
	}
	next := func(s Selection, picks string) file { return l.extract(s, 600, 7, picks) }
	b64 := base64.StdEncoding.EncodeToString
	const envelope, hash = `,"envelope":"[^"]*"`, "AAAAAAAA"
	return []testCase{
		{"a selection", good, nil, 1, "3+1 redacted 1"},
		{"no trust file", good, nil, 0, "3+1 redacted 1"},
		{"no entries", pick(""), nil, 1, "0+0"},
		{"no readable form", bare(good), nil, 1, "3+1 redacted 1"},
		{"every readable form", mixed("6 13 14 15 16 17 18 19 20 21 22"), nil, 1, "11+0"},
		{"from Windows", file{"\ufeff", strings.ReplaceAll(good.String(), "\n", "\r\n")}, nil, 1, "3+1 redacted 1"},
		{"empty lines, and no last newline", file{strings.TrimSpace(strings.Join(good, "\n"))}, nil, 1, "3+1 redacted 1"},
		{"an unknown filter", l.extract(where(0, 13, "colour", "<\u2028\n>", "b", "é"), 600, 0, "1"), nil, 1, "1+0"},
		{"the whole log", l.extract(where(0, 4), 4, 0, "0 1 2 3"), nil, 1, "4+0 unbroken 0-3"},
		{"a range across tiles, and other entries", l.extract(where(255, 258), 600, 0, "0 255 256 257 599"), nil, 1, "5+0 unbroken 255-257"},
		{"a period", l.extract(where(0, 13, "time_to", second(4)), 600, 0, "2 3a 8x"), nil, 1, "2+1 unbroken 2-3 redacted 1"},
		{"a period with a hole", l.extract(where(0, 13, "time_to", second(4)), 600, 0, "1 3"), nil, 1, "2+0"},
		{"consecutive matches", pick("3 4 5"), nil, 1, "3+0"},
		{"a limited reader", l.extract(Selection{To: 13, Partial: true}, 600, 0, "3 4"), nil, 1, "2+0"},
		{"each class", mixed("1w 3a 4a 5a 6a 7a 8x 9x 10x 11x 12x"), nil, 1, "6+5 redacted 2 expired 1 lost 1 withheld 1 unexplained [1 7]"},
		{"a loss without the earlier sweep", pick("4a 5a 10x"), nil, 1, "2+1 lost 2"},
		{"a withheld request", mixed("6w 12x"), nil, 1, "1+1 redacted 1 withheld 1"},
		{"a removed payload that is called withheld", pick("1w 3"), nil, 1, "2+0 withheld 1 unexplained [1]"},
		{"a period report", bare(l.extract(where(2, 4), 4, 0, "2w 3")), nil, 1, "2+0 unbroken 2-3 withheld 1 unexplained [2]"},
		{"an entry replaced with its hash", pick("3a 7 8x"), nil, 1, "2+1 redacted 1"},
		{"a dropped redaction", pick("1 3a 7"), nil, 1, "3+0 unexplained [3]"},
		{"an application's event as a redaction", pick("1a 7"), nil, 1, "2+0 unexplained [1]"},

		{"an empty file", file{}, nil, 1, "format"},
		{"another format", good.edit(0, "extract/1", "extract/2"), nil, 1, "format"},
		{"no last line", good[:5], nil, 1, "format"},
		{"half a last line", good.edit(-1, `"checkpoint":.*\n`, ""), nil, 1, "format"},
		{"a failed exporter", append(good[:2:2], `{"error":{"code":"E_UNAVAILABLE"}}`+"\n"), nil, 1, "format"},
		{"an entry after the last line", append(good[:6:6], good[1]), nil, 1, "format"},
		{"an entry twice", slices.Insert(slices.Clone(good), 1, good[1]), nil, 1, "format"},
		{"a member twice", good.edit(1, `,"entry":`, `,"entry":{"kind":"app.refund"},"entry":`), nil, 1, "format"},
		{"an unknown member", good.edit(2, `,"entry":`, `,"redacted":true,"entry":`), nil, 1, "format"},
		{"white space", good.edit(0, `:`, `: `), nil, 1, "format"},
		{"a range beyond the checkpoint", good.edit(0, `"to":13`, `"to":601`), nil, 1, "format"},
		{"a backward range", good.edit(0, `"from":0`, `"from":14`), nil, 1, "format"},
		{"another size", good.edit(-1, `600`, `599`), nil, 1, "format"},
		{"a removed line", slices.Delete(slices.Clone(good), 1, 2), nil, 1, "proof"},
		{"a changed hash", good.edit(2, `"gap":".{8}`, `"gap":"`+hash), nil, 1, "proof"},
		{"a changed last hash", good.edit(-1, `"gap":".{8}`, `"gap":"`+hash), nil, 1, "proof"},
		{"too many hashes", good.edit(4, `,"header"`, `,"gap":"`+b64(make([]byte, 32))+`","header"`), nil, 1, "proof"},
		{"a changed entry", append(fork.extract(acme, 600, 0, "1")[:2], good[2:]...), nil, 1, "proof"},
		{"a redaction from a fork", append(fork.extract(acme, 600, 0, "3a 8x")[:3], pick("3a 8x")[3]), nil, 1, "proof"},
		{"a redaction from another chain", append(pick("3a")[:2], foreign.extract(acme, 600, 0, "3a 8x")[2:]...), nil, 0, "entry"},
		{"another chain's name", good.edit(0, `"01`, `"02`), nil, 1, "entry"},
		{"another sequence", bare(pick("1")).edit(1, `"sequence":1`, `"sequence":2`), nil, 1, "entry"},
		{"a changed payload", bare(good).edit(1, envelope, `,"envelope":"`+b64(fork.records[1].Envelope)+`"`), nil, 1, "entry"},
		{"a changed waiting event", bare(mixed("6")).edit(1, `"beside":"[^"]*"`, `"beside":"`+b64(l.records[1].Envelope)+`"`), nil, 1, "entry"},
		{"an envelope beside an event", bare(good).edit(1, `}`, `,"beside":"`+b64(l.records[1].Envelope)+`"}`), nil, 1, "entry"},
		{"a changed readable payload", good.edit(1, `"amount":10`, `"amount":11`), nil, 1, "entry"},
		{"a changed readable header", good.edit(1, `"principal":"app"`, `"principal":"ann"`), nil, 1, "entry"},
		{"a readable payload without its bytes", good.edit(1, envelope, ""), nil, 1, "entry"},
		{"a readable member twice", good.edit(1, `}}\n`, `,"kind":"app.refund"}}`+"\n"), nil, 1, "entry"},
		{"a dropped payload of the workspace system", mixed("0a"), nil, 1, "entry"},
		{"a withheld payload of the workspace system", mixed("0a").edit(1, `,"entry"`, `,"withheld":true,"entry"`), nil, 1, "entry"},
		{"withheld, but present", good.edit(1, `,"entry"`, `,"withheld":true,"entry"`), nil, 1, "entry"},
		{"an event as an explanation", pick("7x"), nil, 1, "entry"},
		{"a range with a hole", l.extract(where(1, 4), 600, 0, "1 3"), nil, 1, "entry"},
		{"a range without its end", l.extract(where(1, 4), 600, 0, "1 2 4"), nil, 1, "entry"},
		{"a range with an explanation", l.extract(where(7, 9), 600, 0, "7 8x"), nil, 1, "entry"},
		{"a dropped payload that nothing can explain", l.extract(where(2, 4), 4, 0, "2a 3"), nil, 1, "entry"},
		{"the same, called withheld", l.extract(where(2, 4), 4, 0, "2w 3"), nil, 1, "entry"},
		{"the same, without readable forms", bare(l.extract(where(2, 4), 4, 0, "2a 3")), nil, 1, "entry"},
		{"the first readable form removed", good.edit(1, `,"entry":.*`, "}"), nil, 1, "entry"},
		{"the last readable form removed", good.edit(4, `,"entry":.*`, "}"), nil, 1, "entry"},
		{"a redaction of itself", mixed("23"), nil, 1, "entry"},
		{"a malformed sweep", mixed("24"), nil, 1, "entry"},
		{"a malformed loss", mixed("25"), nil, 1, "entry"},
		{"a broken link", pick("26 27"), nil, 1, "entry"},
		{"an entry of another chain in the log", pick("28"), nil, 1, "entry"},
		{"other keys", good, nil, 3, "quorum"},
		{"no cosignature", good.edit(-1, `— node [^\\]*\\n`, ""), nil, 1, "quorum"},
		{"a made-up log", fork.extract(acme, 600, 0, "1").edit(-1, `\\n\\n.*`, regexp.MustCompile(`\\n\\n.*`).FindString(good[5])), nil, 1, "signature"},

		{"grown, with a redaction since", next(acme, "1 3a 4 7 8x"), old, 1, "4+1 redacted 1 previous 7: 3 kept, 0 earlier"},
		{"the same checkpoint", old, old, 1, "3+0 previous 7: 3 kept, 0 earlier"},
		{"a proof without the previous extract", next(acme, "1"), nil, 1, "1+0"},
		{"an entry has disappeared", next(acme, "1 4 7"), old, 1, "previous"},
		{"the last entry has disappeared", next(acme, "1 3"), old, 1, "previous"},
		{"an entry at the start of a period has disappeared", next(where(3, 13, "time_from", second(3)), "4"), old, 1, "previous"},
		{"a hole behind a later sequence", next(where(4, 13, "workspace", "acme"), "1 4"), old, 1, "previous"},
		{"a hole behind a later time", next(where(0, 13, "time_from", second(4)), "1 4"), old, 1, "entry"},
		{"a hole behind a later event time", next(where(0, 13, "event_time_from", second(4)), "1 4"), old, 1, "entry"},
		{"a hole behind an explanation", l.extract(where(12, 13), 600, 0, "8x 12"), mixed("8 11 12"), 1, "previous"},
		{"a start that its first entry belies", next(where(4, 13, "workspace", "acme"), "3 4"), old, 1, "previous"},
		{"a start that is no time", next(where(0, 13, "time_from", "last month"), "4"), old, 1, "format"},
		{"a day that doesn't exist", next(where(0, 13, "event_time_to", "2023-02-30T00:00:00.000000000Z"), "4"), nil, 1, "format"},
		{"a narrower filter", next(where(0, 13, "kind", "app.order"), "1 3"), old, 1, "previous"},
		{"an earlier end", next(where(0, 4, "workspace", "acme"), "1 3"), old, 1, "previous"},
		{"no consistency proof", pick("1 3 4"), old, 1, "previous"},
		{"a proof from another size", l.extract(acme, 600, 8, "1 3 4"), old, 1, "previous"},
		{"a rewritten log", fork.extract(acme, 600, 7, "1 3 4"), old, 1, "previous"},
		{"a rewritten log of the same size", fork.extract(acme, 600, 0, "1"), pick("1"), 1, "previous"},
		{"a log that has shrunk", old, pick("1"), 1, "previous"},
		{"another chain", pick("").edit(0, `"01`, `"02`), pick(""), 1, "previous"},
		{"a changed consistency proof", next(acme, "1").edit(-1, `"proof":".{8}`, `"proof":"`+hash), nil, 1, "proof"},
		{"a previous extract that was cut off", next(acme, "1 3 4"), old[:4], 1, "format"},
	}
}

func summary(r *Result) string {
	text := fmt.Sprintf("%d+%d", r.Entries, r.Explanations)
	if u := r.Unbroken; u != nil {
		text += fmt.Sprintf(" unbroken %d-%d", u.First, u.Last)
	}
	text += regexp.MustCompile(` \w+ (0|\[\])`).ReplaceAllString(
		fmt.Sprint(" redacted ", r.Redacted, " expired ", r.Expired, " lost ", r.Lost, " withheld ", r.Withheld, " unexplained ", r.Unexplained), "")
	if p := r.Previous; p != nil {
		text += fmt.Sprintf(" previous %d: %d kept, %d earlier", p.Size, p.Kept, p.Earlier)
	}
	return text
}

func TestCases(t *testing.T) {
	codes := map[string]error{
		"format": ErrFormat, "entry": ErrEntry, "proof": chain.ErrProof, "previous": ErrPrevious, "expected": ErrExpected, "memory": ErrMemory,
		"quorum": checkpoint.ErrQuorum, "signature": checkpoint.ErrSignature, "step": checkpoint.ErrStep,
	}
	says := make(map[string]string)
	for _, c := range newsCases() {
		says[c.name] = c.says
	}
	var rows []string
	for _, c := range allCases() {
		row := struct {
			Name       string   `json:"name"`
			Error      string   `json:"error,omitempty"`
			Says       string   `json:"says,omitempty"`
			Result     *Result  `json:"result,omitempty"`
			Summary    []string `json:"summary,omitempty"`
			Trust      string   `json:"trust,omitempty"`
			Extract    string   `json:"extract"`
			Previous   string   `json:"previous,omitempty"`
			Bytes      []byte   `json:"bytes,omitempty"`
			Expect     Expect   `json:"expect,omitzero"`
			Later      bool     `json:"allow_later_start,omitempty"`
			Incomplete bool     `json:"allow_incomplete,omitempty"`
			Memory     []Mark   `json:"memory,omitempty"`
		}{Name: c.name, Says: says[c.name], Extract: c.extract.String(), Previous: c.previous.String(), Expect: c.opts.Expect, Later: c.opts.AllowLaterStart}
		row.Incomplete = c.opts.AllowIncomplete
		row.Memory = c.opts.Memory
		opts := c.opts
		if opts.Trust != nil {
			row.Trust = opts.Trust.String()
		}
		if c.trust != 0 {
			row.Trust = trustFile(c.trust)
			opts.Trust = must(checkpoint.ParsePolicy([]byte(row.Trust)))
		}
		if c.previous != nil {
			opts.Previous = strings.NewReader(row.Previous)
		}
		var err error
		if row.Result, err = Verify(strings.NewReader(row.Extract), opts); err != nil {
			row.Error = c.want
			if !errors.Is(err, codes[c.want]) {
				t.Errorf("%s: %v, want %s", c.name, err, c.want)
			}
			t.Logf("%s: %v", c.name, err)
		} else if strings.HasPrefix(c.name, "customer: ") { // TestCustomersCheck has the outcome
			if codes[c.want] != nil {
				t.Errorf("%s: no error, want %s", c.name, c.want)
			}
		} else if got := summary(row.Result); got != c.want || row.Result.Trusted != (opts.Trust != nil) {
			t.Errorf("%s: %s, trusted %t, want %s", c.name, got, row.Result.Trusted, c.want)
		}
		if row.Result != nil {
			row.Summary = row.Result.Summary()
		}
		if !utf8.ValidString(row.Extract) {
			row.Bytes = []byte(row.Extract)
			row.Extract = ""
		}
		rows = append(rows, string(must(json.Marshal(row))))
	}
	const path = "testdata/cases.json"
	table := "[\n" + strings.Join(rows, ",\n") + "\n]\n"
	if *update {
		check(os.WriteFile(path, []byte(table), 0o644))
	}
	if string(must(os.ReadFile(path))) != table {
		t.Errorf("%s differs. The format is frozen: use -update only for new cases", path)
	}
}

func FuzzVerify(f *testing.F) {
	for _, c := range cases() {
		f.Add(c.extract.String())
	}
	f.Fuzz(func(_ *testing.T, text string) {
		_, _ = Verify(strings.NewReader(text), Options{Previous: strings.NewReader(text)})
	})
}
