package python

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/exonode/exonode/gates"
)

// TestExtracts runs the table of valid and forged extracts that all verifiers share.
func TestExtracts(t *testing.T) {
	table, err := os.ReadFile("../../chain/extract/testdata/cases.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []struct {
		Name, Extract, Previous, Trust, Error, Says string
		Bytes                                       []byte
		AllowLaterStart                             bool `json:"allow_later_start"`
		Expect                                      map[string]any
		Result                                      any
		AllowIncomplete                             bool `json:"allow_incomplete"`
		Memory                                      []json.RawMessage
		Summary                                     []string
	}
	if err := json.Unmarshal(table, &cases); err != nil || len(cases) == 0 {
		t.Fatalf("%d cases: %v", len(cases), err)
	}
	dir := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", dir)
	v := start(t)
	var memory []json.RawMessage
	run := func(extract, trust, previous string, flags ...any) answer {
		storeMarks(t, dir, filepath.Join(dir, "--trust"), memory)
		for flag, content := range map[string]string{"--": extract, "--trust": trust, "--previous": previous} {
			file := filepath.Join(dir, flag)
			if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			} else if flag != "--" && content != "" {
				flags = append(flags, flag, file)
			}
		}
		return v.ask("command", append(flags, filepath.Join(dir, "--"))...)
	}
	for _, c := range cases {
		var flags []any
		for name, value := range c.Expect {
			flags = append(flags, strings.TrimSuffix(fmt.Sprintf("--expect-%s=%v", name, value), "=true"))
		}
		memory = c.Memory
		if c.AllowIncomplete {
			flags = append(flags, "--allow-incomplete")
		}
		if c.AllowLaterStart {
			flags = append(flags, "--allow-later-start")
		}
		a := run(c.Extract+string(c.Bytes), c.Trust, c.Previous, append(flags, "--json")...)
		var got map[string]any
		_ = json.Unmarshal([]byte(a.Said), &got) // an error has no JSON
		status := fmt.Sprint(min(len(c.Error), 1))
		if got["inconclusive"] != nil {
			status = "5"
		}
		summary := strings.Replace(fmt.Sprint(got["summary"]), "verify.py with --trust and --forget", "`exonode trust forget`", 1)
		delete(got, "summary")
		if string(a.Value) != status {
			t.Errorf("%s: status %s, want %s: %s", c.Name, a.Value, status, a.Said)
		} else if c.Error == "" && (!reflect.DeepEqual(got, c.Result) || summary != fmt.Sprint(c.Summary)) {
			t.Errorf("%s: %s\nwant %v\n%q", c.Name, a.Said, c.Result, c.Summary)
		}
		if c.Error != "" && !strings.Contains(a.Said, c.Says) {
			t.Errorf("%s: the error lacks %q: %s", c.Name, c.Says, a.Said)
		}
		if result, valid := c.Result.(map[string]any); valid && c.Bytes == nil {
			var packed bytes.Buffer
			w := gzip.NewWriter(&packed)
			_, _ = w.Write([]byte(c.Extract)) // to memory
			_ = w.Close()
			trust := c.Trust
			if trust != "" { // as UTF-16
				trust = "\xff\xfe" + strings.Join(strings.Split(trust, ""), "\x00") + "\x00"
			}
			_, said, _ := strings.Cut(run(packed.String(), trust, c.Previous, append(flags, "--details")...).Said, "\n\n")
			if c.Memory != nil || result["inconclusive"] != nil && strings.HasPrefix(c.Name, "customer: ") {
				continue // the details don't depend on doubts
			}
			claimsPeriod := strings.Contains(fmt.Sprint(result["selection"]), "time_")
			first, _, _ := strings.Cut(said, "\n")
			if !strings.Contains(first, c.Says) {
				t.Errorf("%s: the first line lacks %q:\n%s", c.Name, c.Says, said)
			}
			news := result
			if c.Previous != "" {
				news = result["new"].(map[string]any)
			}
			for words, want := range map[string]bool{
				"no content":          news["no_content"] != nil,
				"provider has erased": news["redacted"] != 0.0,
				"may have been lost":  news["restored"] == true,
			} {
				if strings.Contains(first, words) != want {
					t.Errorf("%s: want %q in the first line: %v\n%s", c.Name, words, want, said)
				}
			}
			rest := said
			if strings.HasPrefix(first, "missing: ") || c.Previous != "" {
				rest = said[len(first)+1:]
			}
			if strings.HasPrefix(rest, "not new: ") {
				_, rest, _ = strings.Cut(rest, "\n")
			}
			rest = strings.TrimPrefix(rest, "proved: no entry of the period that you expect is missing\n")
			if strings.HasPrefix(rest, "not proved: that the claimed period is complete") != claimsPeriod {
				t.Errorf("%s: want the first line to be about a period: %v\n%s", c.Name, claimsPeriod, said)
			}
			for words, want := range map[string]bool{
				"\nproved: each entry is in the log": c.Trust != "",
				"\nproved: nothing was left out":     c.Trust != "" && result["unbroken"] != nil && !claimsPeriod,
				"\nproved: the log has only grown":   c.Trust != "" && c.Previous != "" && news["restored"] == nil,
				"\nnot compared: ":                   c.Previous != "" && result["previous"].(map[string]any)["earlier"] != 0.0,
				"match the filter text":              strings.Contains(fmt.Sprint(result["selection"]), "text:"),
				"\nunexplained: ":                    len(result["unexplained"].([]any)) > 0 && result["no_content"] != nil,
				"proved: the extract is complete":    c.Trust != "" && result["tallied"] == true,
			} {
				if strings.Contains(said, words) != want {
					t.Errorf("%s: want %q to be said: %v\n%s", c.Name, words, want, said)
				}
			}
		}
	}
}

// storeMarks replaces the memory in a configuration directory with some marks for a trust file.
func storeMarks(t *testing.T, config, trustFile string, marks []json.RawMessage) {
	dir := filepath.Join(config, "exonode", "verified")
	err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700))
	path := sha256.Sum256([]byte(trustFile))
	for _, mark := range marks {
		content := sha256.Sum256(mark)
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, fmt.Sprintf("0-%x-%x.json", path[:8], content[:8])), mark, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestLaterRules checks that the script asks for an upgrade instead of judging a chain that it can't know.
func TestLaterRules(t *testing.T) {
	v := start(t)
	for version, want := range map[int]bool{gates.NewestRules: false, gates.NewestRules + 1: true} {
		m := &made{t: t}
		m.system("chain.genesis", "{}")
		m.system("cluster.rules", fmt.Sprintf(`{"version":%d}`, version))
		if a := v.ask("chain", m.lines()); strings.Contains(a.Bad, "upgrade") != want {
			t.Errorf("version %d: %q", version, a.Bad)
		}
	}
}
