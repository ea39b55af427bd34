package mapping_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/api/intake/csvjson"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/chain"
)

// sample is one form of a built-in mapping's input. testdata/NAME.txt has those of the mapping NAME:
//
//	=== FILE [unrecognised] [crlf] [zone=ZONE]
//	the input
//	--> KIND | TIME | SUBJECT    for each record
type sample struct {
	name, text string
	options    []string
	want       []string
}

func samples(t *testing.T, builtin string) (all []sample) {
	text, err := os.ReadFile("testdata/" + builtin + ".txt")
	if err != nil {
		t.Fatalf("every built-in mapping needs samples: %v", err)
	}
	for _, section := range strings.Split("\n"+string(text), "\n=== ")[1:] {
		title, rest, _ := strings.Cut(section, "\n")
		parts, words := strings.Split(strings.TrimSpace(rest), "\n--> "), strings.Fields(title)
		s := sample{name: words[0], options: words[1:], text: strings.ReplaceAll(parts[0], "<1d>", "\x1d") + "\n", want: parts[1:]}
		if slices.Contains(s.options, "crlf") {
			s.text = strings.ReplaceAll(s.text, "\n", "\r\n")
		}
		all = append(all, s)
	}
	if all == nil {
		t.Fatal("the file has no samples")
	}
	return all
}

// read imports a sample with a copy of a built-in mapping's file, as a user would make it.
func (s sample) read(t *testing.T, builtin string) (got []string) {
	_, text, _ := mapping.Builtin(builtin)
	file, err := mapping.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	var spec mapping.Spec
	for _, option := range s.options {
		if zone, ok := strings.CutPrefix(option, "zone="); ok {
			spec.TimeZone = zone
		}
	}
	m, err := file.New(spec, nil)
	if err != nil {
		t.Fatal(err)
	}
	source := intake.Source{Mapping: m, Stream: "run", Origin: mapping.Origin{
		Written: time.Date(2025, 6, 1, 0, 0, 0, 0, time.UTC),
		Header: func(name string) string {
			return map[string]string{"X-GitHub-Event": "push", "X-GitHub-Delivery": "d1"}[name]
		},
	}}
	ids := make(map[string]bool)
	in := csvjson.Split{Format: m.Format(s.name, []byte(s.text)), Max: len(s.text)}
	for it, err := range source.Records(chain.Event{}, strings.NewReader(s.text), in) {
		if err != nil {
			t.Fatal(err)
		}
		if it.Err != nil {
			got = append(got, "refused: "+api.AsError(it.Err).Message)
			continue
		}
		ev, at := it.Event, "-"
		if ev.ClientTime != 0 {
			at = time.Unix(0, ev.ClientTime).UTC().Format(time.RFC3339Nano)
		}
		if ids[ev.ID] {
			t.Errorf("line %d has the ID of an earlier record", it.At.Line)
		}
		if id := it.Identity; !id.Portable && !id.ByPlace && m.File().Signature == "" {
			t.Errorf("line %d has neither an ID of its own nor its place", it.At.Line)
		}
		ids[ev.ID], got = true, append(got, strings.TrimSpace(fmt.Sprintf("%s | %s | %s", ev.Kind, at, ev.Subject)))
	}
	return got
}

// recognisers returns all built-in mappings that claim a text.
func recognisers(text string) (names []string) {
	for _, name := range mapping.Builtins() {
		file, _, _ := mapping.Builtin(name)
		for pattern := range strings.Lines(string(file.Recognise)) {
			if regexp.MustCompile(strings.TrimSuffix(pattern, "\n")).MatchString(text) {
				names = append(names, name)
				break
			}
		}
	}
	return names
}

func TestBuiltinsReadTheirSamples(t *testing.T) {
	for _, builtin := range mapping.Builtins() {
		t.Run(builtin, func(t *testing.T) {
			for _, s := range samples(t, builtin) {
				t.Run(s.name, func(t *testing.T) {
					if got := s.read(t, builtin); !slices.Equal(got, s.want) {
						t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(s.want, "\n"))
					}
					want := []string{builtin}
					if slices.Contains(s.options, "unrecognised") {
						want = nil
					}
					if got := recognisers(s.text); !slices.Equal(got, want) {
						t.Errorf("it is recognised as %q, want %q", got, want)
					}
				})
			}
		})
	}
}

func TestBuiltinsAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/connect/MAPPINGS.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range mapping.Builtins() {
		if file, _, _ := mapping.Builtin(name); file.About == "" || !strings.Contains(string(page), "\n| `"+name+"` |") {
			t.Errorf("%s needs the key about, and a row in docs/connect/MAPPINGS.md", name)
		}
	}
}

func TestGuessedNamesLeadToTheirMapping(t *testing.T) {
	for _, name := range mapping.Builtins() {
		want, _, _ := mapping.Builtin(name)
		for _, alias := range strings.Fields(string(want.Aliases)) {
			if got, err := mapping.Parse([]byte("mapping: " + alias)); err != nil || got.About != want.About || got.TimeFrom != want.TimeFrom {
				t.Errorf("%s gives %q, %v; want %s", alias, got.About, err, name)
			}
		}
	}
	if _, _, err := mapping.Builtin("pgaudit"); err != nil {
		t.Error(err)
	}
	for guess, want := range map[string]string{
		"AWS_CloudTrail": "did you mean cloudtrail?", "Azure AD": "did you mean entra?", "apache2": "did you mean access-log?", "zeek": ": choose access-log",
	} {
		if _, _, err := mapping.Builtin(guess); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s gives %v, want %q", guess, err, want)
		}
	}
}
