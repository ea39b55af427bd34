package sim

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/test/kit/replay"
)

// TestTimersReplay checks that a seed decides between simultaneous timers in a select, whatever their addresses. Those
// depend on when the garbage collector has run, so two runs of a seed show such a fault only rarely.
func TestTimersReplay(t *testing.T) {
	if !replay.Built {
		t.Skip(".ci/nightly sim-replay runs it, with the overlay")
	}
	const setting = "EXONODE_SWAP_TIMERS"
	if swap, child := os.LookupEnv(setting); child {
		synctest.Test(t, func(*testing.T) { raceTimers(swap == "yes") })
		return
	}
	winners := func(swap string) string {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestTimersReplay$")
		cmd.Env = append(os.Environ(), "GOMAXPROCS=1", replay.Setting+"=1", setting+"="+swap)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return string(out)
	}
	usual, swapped := winners("no"), winners("yes")
	if usual != swapped || !strings.Contains(usual, "12") {
		t.Errorf("want the same mix of both cases, got\n%s%s", usual, swapped)
	}
}

// raceTimers prints the case that wins each of some selects.
func raceTimers(swap bool) {
	for range 64 {
		first, second := time.After(time.Second), time.After(time.Second)
		if swap {
			first, second = second, first
		}
		select {
		case <-first:
			fmt.Print(1)
		case <-second:
			fmt.Print(2)
		}
	}
}
