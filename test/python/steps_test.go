package python

import (
	"os/exec"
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
        policy, retired = Policy(followed.encode()).at_time_of(note, int(kept["newest"]))
        result = "refused" if policy.lacks(note, policy.quorum) else "retired" if retired else "current"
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
