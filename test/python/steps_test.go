package python

import (
	"cmp"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// stepVectors runs the test vectors of FORMAT.md's section on steps.
const stepVectors = `
import json, sys
sys.path.insert(0, sys.argv[1])
from signatures import Bad, Note, Policy, Step

results = set()
for case in json.load(open(sys.argv[2], encoding="utf-8")):
    try:
        policy = Policy(case["trust"].encode())
        for step in case["steps"]:
            policy = policy.follow(Step(step))
        followed = policy.text()
    except Bad:
        followed = None
    if followed != case.get("followed"):
        sys.exit(f"{case['name']}: the steps lead to\n{followed}")
    for kept in case.get("notes", []):
        note = Note(kept["note"].encode())
        try:
            policy, retired = Policy(followed.encode()).at_time_of(note, int(kept["newest"]))
            result = "refused" if policy.lacks(note, policy.quorum) else "retired" if retired else "current"
        except Bad:
            result = "refused"
        if result != kept["result"]:
            sys.exit(f"{kept['name']}: {result}")
        results.add(result)
if len(results) != 3:
    sys.exit(f"the notes had only the results {results}")
`

func TestStepVectors(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), python(t), "-B", "-c", stepVectors, scripts, "../../chain/checkpoint/testdata/steps.json")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestFollowFlag updates a trust file from an extract, and refuses to do that from an ordinary extract, or onto one.
func TestFollowFlag(t *testing.T) {
	table, err := os.ReadFile("../../chain/extract/testdata/cases.json")
	var cases []struct{ Name, Trust, Extract string }
	if err := cmp.Or(err, json.Unmarshal(table, &cases)); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	want := ""
	for _, c := range cases {
		if c.Name == "steps that the trust file has" {
			want = c.Trust
		}
		if name := map[string]string{"two steps": "steps", "a selection": "plain"}[c.Name]; name != "" {
			base := filepath.Join(dir, name)
			if err := cmp.Or(os.WriteFile(base+".txt", []byte(c.Trust), 0o600), os.WriteFile(base+".jsonl", []byte(c.Extract), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, run := range []struct{ name, out, says string }{
		{"plain", "new.txt", "has no steps"},
		{"steps", "steps.jsonl", "not a trust file"},
		{"steps", "steps.txt", "changed in 2 steps"},
	} {
		base := filepath.Join(dir, run.name)
		args := []string{"-B", scripts + "/verify.py", base + ".jsonl", "--trust", base + ".txt", "--follow", filepath.Join(dir, run.out)}
		args = append(args, "--allow-incomplete", "--details", "--no-memory")
		out, err := exec.CommandContext(t.Context(), python(t), args...).CombinedOutput()
		if (err == nil) != (run.out == "steps.txt") || !strings.Contains(string(out), run.says) {
			t.Errorf("%+v: %v\n%s", run, err, out)
		}
	}
	if got, err := os.ReadFile(filepath.Join(dir, "steps.txt")); err != nil || string(got) != want {
		t.Errorf("the followed file is\n%s\n%v", got, err)
	}
}
