//level:full
//race:nightly

package csvjson_test

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/exonode/exonode/api/intake/csvjson"
)

// split returns the records of a text. One that can't be read shows as its bytes, after a "!".
func split(t *testing.T, r io.Reader, s csvjson.Split) (texts []string, records []csvjson.Record) {
	t.Helper()
	s.Keep, s.Certain = true, true
	for r, err := range csvjson.Records(r, s) {
		if err != nil {
			t.Fatal(err)
		}
		text := string(r.Text)
		if r.Check(s.Format) != nil {
			text = "!" + string(r.Raw)
		}
		texts, records = append(texts, text), append(records, r)
	}
	return texts, records
}

var indented = regexp.MustCompile(`^\t`)

// TestRecords checks each text as a whole, and again from each of its records, as a resumed import reads it.
func TestRecords(t *testing.T) {
	each := csvjson.Split{Layout: csvjson.Layout{Each: []string{"Records", "data.events", "a.b", "pages.1"}}}
	table := func(l csvjson.Layout) csvjson.Split { return csvjson.Split{Format: csvjson.CSV, Layout: l} }
	long := `{"x":"` + strings.Repeat("y", 300) + `"}`
	for name, c := range map[string]struct {
		csvjson.Split
		text string
		want []string
	}{
		"wrapped":           {each, `{"n":{"Records":[0]},"Records":[{"a":1},{"Records":[{}]}],"z":[{"b":"]"}]} {"c":3}`, []string{`{"a":1}`, `{"Records":[{}]}`, `{"c":3}`}},
		"wrappers in array": {each, "[{\"data\":{\"events\":[\n{\"a\":1}\n]}},\n{\"Records\":[]},{\"a.b\":[{\"c\":2}]}]", []string{`{"a":1}`, `{"c":2}`}},
		"index":             {each, `{"pages":[[{"a":1}],[{"a":2}],[{"a":3}]]}`, []string{`{"a":2}`}},
		"no array":          {each, `{"Records":{"a":1}}`, []string{`{"Records":{"a":1}}`}},
		"larger than Max":   {each, `{"Records":[` + strings.Repeat(`{"a":1},`, 99) + `{"a":1}]}`, slices.Repeat([]string{`{"a":1}`}, 100)},
		"cut wrapper":       {each, `{"Records":[{"a":1}],"next":"x`, []string{`{"a":1}`, `!],"next":"x`}},
		"cut after record":  {each, "{\"Records\":[{\"a\":1}\n{\"Records\":[{\"a\":2}\n,{}]}", []string{`{"a":1}`, "!", `{"a":2}`, "{}"}},
		"cut after array":   {each, "{\"Records\":[{}],\"n\":\"x{\"Records\":[{\"a\":1}]}\n{\"Records\":[{}]}", []string{"{}", `!],"n":"x{"Records":[{"a":1}]}`, "{}"}},
		"bad records":       {each, "{\"Records\":[{\"a\":\"\xff\"},{\"a\":tru}," + long + ",{}]}", []string{"!{\"a\":\"\xff\"}", `!{"a":tru}`, "!" + long, "{}"}},
		"stray lines":       {each, "[INFO] one\r\n[1] two\n{\"a\":\n{}", []string{"![INFO] one", "![1] two", `!{"a":`, "{}"}},
		"comments":          {each, "# one\n{}\n// two\n", []string{"!# one", "{}", "!// two"}},
		"broken document":   {csvjson.Split{Whole: true}, "{\n\"a\": [\n{},\n{}\n}\n", []string{"!{\n\"a\": [\n{},\n{}\n}"}},

		"columns":      {table(csvjson.Layout{Columns: []string{"a", "b", "c"}}), "a,b,c\n1;0,2;0,\"3\n4\"\n5,6\n1,2,3,4\n", []string{`{"a":"1;0","b":"2;0","c":"3\n4"}`, `{"a":"5","b":"6"}`, "!1,2,3,4"}},
		"numbered":     {table(csvjson.Layout{Numbered: true}), "x;y\nx;y,z\n", []string{`{"column 1":"x","column 2":"y"}`, `{"column 1":"x","column 2":"y,z"}`}},
		"windows":      {table(csvjson.Layout{LastColumn: "M"}), "#TYPE A.B\r\na,b\r\n1,2,\"x\r\ny\"\r\n3,4\r\n", []string{`{"a":"1","b":"2","M":"x\r\ny"}`, `{"a":"3","b":"4"}`}},
		"rotated":      {csvjson.Split{Format: csvjson.CSV, Earlier: "a;b"}, "x;y\n1;2\n", []string{`{"a":"x","b":"y"}`, `{"a":"1","b":"2"}`}},
		"rotated, bad": {csvjson.Split{Format: csvjson.CSV, Earlier: "a,b"}, "\xff\n1,1\n", []string{"!\xff", `{"a":"1","b":"1"}`}},
		"new header":   {csvjson.Split{Format: csvjson.CSV, Earlier: "a,b"}, "c,a\n1,2\n", []string{`{"c":"1","a":"2"}`}},
		"same names":   {table(csvjson.Layout{Renumber: true}), "a,a\n1,2\n", []string{`{"a":"1","a 2":"2"}`}},
		"json cell":    {table(csvjson.Layout{JSONColumns: []string{"j"}}), "j,k\n\"{\"\"n\"\": 1.0}\",{}\n{x,1\n", []string{`{"j":{"n": 1.0},"k":"{}"}`, `{"j":"{x","k":"1"}`}},
		"lines": {
			csvjson.Split{Format: csvjson.Lines, Layout: csvjson.Layout{Skip: regexp.MustCompile(`^--$`), Continues: indented}},
			"--\none\n\ttwo\r\n\tthree\n--\nf\xf6ur\n" + long + "\nsix\n\tseven", []string{"one\n\ttwo\n\tthree", "!f\xf6ur", "!" + long, "six\n\tseven"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			c.Max = 200
			got, records := split(t, iotest.OneByteReader(strings.NewReader(c.text)), c.Split)
			if !slices.Equal(got, c.want) {
				t.Fatalf("got %q, want %q", got, c.want)
			}
			for i, r := range records {
				c.From = r.At
				_, again := split(t, strings.NewReader(c.text[r.At.Offset:]), c.Split)
				if len(again) != len(records)-i {
					t.Fatalf("from record %d: %d records, want %d", i+1, len(again), len(records)-i)
				}
				for k, r := range again {
					if want := records[i+k]; r.ID("run") != want.ID("run") || r.At != want.At {
						t.Errorf("from record %d: %+v %q, want %+v %q", i+1, r.At, r.Text, want.At, want.Text)
					}
				}
			}
		})
	}
}

// TestManyBrokenLines has lines that each seem to open an object around all later ones. Following each of them to
// the deepest nesting would take minutes.
func TestManyBrokenLines(t *testing.T) {
	const lines = 100_000
	text := strings.Repeat("{\"a\":[\n", lines) + "{}\n"
	if got, _ := split(t, strings.NewReader(text), csvjson.Split{Max: len(text)}); len(got) != lines+1 || got[lines] != "{}" {
		t.Errorf("%d records", len(got))
	}
}

func TestScalarsAmongObjects(t *testing.T) {
	got, _ := split(t, strings.NewReader(`[null,{"a":1},"x]",{},7]`), csvjson.Split{Max: 99})
	if fmt.Sprint(got) != `[null {"a":1} "x]" {} 7]` {
		t.Error(got)
	}
}

// TestGrownRecord checks that lines which a record gains after it was read become a record of their own.
func TestGrownRecord(t *testing.T) {
	s := csvjson.Split{Format: csvjson.Lines, Layout: csvjson.Layout{Continues: indented}, Max: 99, Growing: true}
	_, first := split(t, strings.NewReader("one\n\ttwo\n"), s)
	s.From = first[0].At
	if got, _ := split(t, strings.NewReader("one\n\ttwo\n\tthree\n"), s); !slices.Equal(got, []string{"one\n\ttwo", "\tthree"}) {
		t.Errorf("%q", got)
	}
}

func FuzzRecords(f *testing.F) {
	f.Add(uint8(0), `{"Records":[{"a":1},2]} [x] {`)
	f.Add(uint8(1), "a,b\n1,\"2\n\"\n\"")
	f.Add(uint8(2), "a\n\tb\n")
	f.Fuzz(func(t *testing.T, format uint8, text string) {
		s := csvjson.Split{
			Format: []string{csvjson.JSON, csvjson.CSV, csvjson.Lines}[format%3], Whole: format&8 > 0,
			Max: 40, Keep: true, Layout: csvjson.Layout{Numbered: format&4 > 0, Each: []string{"Records", "a.0"}, Continues: indented},
		}
		n := 0
		for r := range csvjson.Records(strings.NewReader(text), s) {
			if n++; n > len(text)+1 || !strings.Contains(text, string(r.Raw)) {
				t.Fatalf("record %d: %q", n, r.Raw)
			}
			r.Check(s.Format)
		}
	})
}
