package e2e

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/chaos/check"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/level"
)

var arm64 = flag.String("arm64", "", "`program` for linux/arm64, which TestMixedArchitectures runs with qemu-aarch64")

// alternating is a program whose nodes change their architecture at each start. n1 begins with arm64, and the others
// with this machine's. A file beside the program lists each node's starts.
const alternating = `#!/bin/sh
native=%q
arm64=%q
[ "$1" = serve ] || exec "$native" "$@"
for argument; do
	[ "$previous" != --name ] || name=$argument
	previous=$argument
done
touch "$0.$name"
case $name:$(tail -n 1 "$0.$name") in
n1: | *:native)
	echo arm64 >>"$0.$name"
	exec qemu-aarch64 "$arm64" "$@"
	;;
esac
echo native >>"$0.$name"
exec "$native" "$@"
`

// mixedScenario kills each node, and lets both architectures lead. It limits no rate, since emulation is slow.
// A transfer fails until its target has caught up. On a 2 GHz Xeon, an emulated node needs 13 s for that after a restart.
// A transfer to the leader fails too, so each target is first isolated or killed, and another node leads.
const mixedScenario = `
title: Nodes of two architectures
nodes: 3
length: 130s
args: ["--snapshot-logs", "200", "--timing", "lan", "--segment-age", "5s"]
workload: {pause: 100ms}
steps:
- {at: 1s, do: isolate n1, for: 5s}
- {at: 22s, do: transfer n1}
- {at: 30s, do: kill n1, for: 3s}
- {at: 40s, do: kill n2, for: 3s}
- {at: 85s, do: transfer n2}
- {at: 92s, do: isolate leader, for: 5s}
- {at: 105s, do: kill n2, for: 3s}
- {at: 115s, do: kill n3, for: 3s}
limits:
  overall: {rate: 0, silence: 1h}
  fault: {rate: 0, silence: 1h}
`

// TestMixedArchitectures runs a cluster in which each node continues with the data of the other architecture.
func TestMixedArchitectures(t *testing.T) {
	level.Nightly(t, "arm64")
	if *arm64 == "" {
		t.Skip(".ci/nightly arm64 runs it")
	}
	program := filepath.Join(t.TempDir(), "exonode")
	must(t, os.WriteFile(program, fmt.Appendf(nil, alternating, exonode, *arm64), 0o700))
	scenario, err := chaos.ParseScenario([]byte(mixedScenario))
	must(t, err)
	dir := t.TempDir()
	result, err := chaos.Run(t.Context(), chaos.RunConfig{Scenario: scenario, Seed: 1, Binary: program, Dir: dir, Environment: "development"})
	must(t, err)
	if missed := result.History.Missed; len(missed) > 0 {
		t.Errorf("steps that did not happen: %+v", missed)
	}
	verdicts, _ := check.Evaluate(result.History, result.Final, scenario.Limits)
	for _, v := range verdicts {
		t.Logf("%s: %d checked", v.Name, v.Checked)
		if !v.OK {
			t.Errorf("%s failed: %q", v.Name, v.Evidence)
		}
	}

	for name, want := range map[string]string{"n1": "arm64 native", "n2": "native arm64 native", "n3": "native arm64"} {
		starts, err := os.ReadFile(program + "." + name)
		must(t, err)
		if got := strings.Join(strings.Fields(string(starts)), " "); got != want {
			t.Errorf("%s ran as %s, want %s", name, got, want)
		}
		// The lab has verified each directory with the native program.
		verify := exec.CommandContext(t.Context(), "qemu-aarch64", *arm64, "verify", "--data-dir", filepath.Join(dir, name))
		verify.Env = lab.Environment()
		if out, err := verify.CombinedOutput(); err != nil {
			t.Errorf("verify %s with arm64: %v\n%s", name, err, out)
		}
	}
}
