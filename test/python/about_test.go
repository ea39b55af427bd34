package python

import (
	"os/exec"
	"testing"
)

// wrappedEvents compares what verify.py makes of each request and call with the cases of package gates/about.
const wrappedEvents = `
import json, sys
sys.path.insert(0, sys.argv[1])
import verify

compared = 0
for case in json.load(open(sys.argv[2], encoding="utf-8")):
    entry = case["entry"]
    is_request = entry["kind"] == "governance.escalate"
    if "event" not in case or (entry["workspace"] == "system" and not is_request):
        continue
    header = {**entry, "time": 1, "verdict": None}
    envelope = {"payload": case.get("payload", "").encode()}
    got = verify.absent(header, entry["kind"] if is_request else None, envelope).names[0]
    event = case["event" if is_request else "operation"]
    if got != (event["workspace"], event["source"], event["kind"]):
        sys.exit(f"{case['name']}: got {got}, want {event}")
    compared += 1
if compared < 10:
    sys.exit(f"compared only {compared} cases")
`

// TestWrappedEvents checks the names by which verify.py judges holds and expiry.
func TestWrappedEvents(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), python(t), "-B", "-c", wrappedEvents, scripts, "../../gates/about/testdata/cases.json")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
