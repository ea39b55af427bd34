package web

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// extractSteps runs the table that all verifiers of extracts share.
func extractSteps(t *testing.T) (steps []step) {
	var cases []struct {
		Name, Error, Says, Trust, Extract, Previous string
		Bytes                                       []byte
		AllowLaterStart                             bool `json:"allow_later_start"`
		AllowIncomplete                             bool `json:"allow_incomplete"`
		Memory                                      json.RawMessage
		Summary                                     []string
		Expect, Result                              map[string]any
	}
	if b, err := os.ReadFile("../../chain/extract/testdata/cases.json"); err != nil || json.Unmarshal(b, &cases) != nil {
		t.Fatalf("cases.json can't be read: %v", err)
	}
	for _, c := range cases {
		check := func(t *testing.T, r *result) {
			if inconclusive := c.Result["inconclusive"] != nil; c.Error == "" && r.Extract["ok"] == inconclusive {
				t.Errorf("ok is %v, with the doubts %v", r.Extract["ok"], c.Result["inconclusive"])
			}
			if r.Extract["code"] == "inconclusive" {
				r.Extract, _ = r.Extract["result"].(map[string]any)
			} else if c.Error == "" && fmt.Sprint(r.Extract["summary"]) != fmt.Sprint(c.Summary) {
				t.Errorf("the summary is %q", r.Extract["summary"])
			}
			if mark, ok := c.Result["mark"].(map[string]any); ok && !strings.Contains(fmt.Sprint(r.Extract["memory"]), mark["root"].(string)) {
				t.Errorf("the memory lacks the new mark: %v", r.Extract["memory"])
			}
			want := map[string]any{"ok": false, "code": c.Error}
			if c.Error == "" {
				want = c.Result
				if views, _ := r.Extract["views"].([]any); float64(len(views)) != want["entries"].(float64)+want["explanations"].(float64) {
					t.Errorf("views: %v", views)
				}
			}
			said := r.Extract["message"]
			if details, ok := r.Extract["details"].([]any); ok {
				said = details[0]
			}
			if !strings.Contains(fmt.Sprint(said), c.Says) {
				t.Errorf("%q lacks %q", said, c.Says)
			}
			for name := range want {
				if diff := cmp.Diff(want[name], r.Extract[name]); diff != "" {
					t.Errorf("%s (%v): %s", name, r.Extract["message"], diff)
				}
			}
		}
		steps = append(steps, step{
			name: c.Name, Op: "extract", Data: append([]byte(c.Extract), c.Bytes...), Policy: c.Trust, Previous: c.Previous,
			Expect: c.Expect, AllowLaterStart: c.AllowLaterStart, AllowIncomplete: c.AllowIncomplete, Memory: string(c.Memory), check: check,
		})
	}
	for name, value := range map[string]any{"workspace": nil, "complete": "yes", "intact": "yes", "to": "June", "until": "2023-01-01"} {
		check := func(t *testing.T, r *result) {
			if r.Extract["code"] != "argument" {
				t.Errorf("got %v, want the code argument", r.Extract)
			}
		}
		steps = append(steps, step{name: "an invalid " + name, Op: "extract", Data: []byte(cases[0].Extract), Expect: map[string]any{name: value}, check: check})
	}
	return steps
}
