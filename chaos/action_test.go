package chaos_test

import (
	"errors"
	"testing"

	"github.com/exonode/exonode/chaos"
)

func TestActionsReadAndWritten(t *testing.T) {
	for _, text := range []string{
		"partition n1,n2 n3,n4,n5", "partition n1 n2 n3", "isolate leader", "oneway n1 n2", "oneway leader follower",
		"slow n1 100ms", "slow n1 n2,n3 100ms 20ms", "slow leader all 5ms", "drop n1 n2 10%", "reorder n1 n2 10%", "throttle any any 65536", "slow n1,n2 100ms 20ms", "drop any 12.5%", "reorder all 30%", "throttle n1 65536",
		"kill leader", "pause minority", "disk n1 slow 50ms", "disk n1 slow 50ms raft-log", "disk leader hang",
		"disk n2 eio ledger", "disk n2 enospc", "disk n1 emfile", "clock n1 1h0m0s", "clock n1 -5s", "crash n1 before-append", "crash leader after-vote 3",
		"partition any any", "partition follower follower", "oneway all all", "oneway any any", "slow n1 0s 20ms",
		"transfer follower", "transfer n2", "join", "standby", "lose-site", "remove n3", "leave n3", "replace any", "lose-disk leader", "start n1", "heal",
		"partition app all", "partition app,n1 n2", "oneway n1 app", "isolate app", "slow app n1 200ms", "reset app n1,n2 for 1s", "lose-answers all",
		"corrupt n1", "corrupt leader raft", "corrupt n1 cut", "corrupt any seed 7", "corrupt n1 ledger/*/*.data zero seed 7",
		"archive down", "archive slow 500ms for 5s", "archive full", "archive changed", "archive missing",
		"archive damaged", "archive empty", "snapshot", "rollback for 5s", "clone-cluster",
		"snapshot n1,n2", "snapshot all", "rollback n1", "rollback leader", "clone follower",
		"heal 3", "partition n1 n2,n3 for 5s", "disk n1 slow 5ms for 1m0s",
	} {
		a, err := chaos.ParseAction(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if got := a.String(); got != text {
			t.Errorf("%q becomes %q", text, got)
		}
	}
}

func TestNoActions(t *testing.T) {
	for _, text := range []string{
		"", "break everything", "partition n1", "isolate", "isolate n1 n2", "isolate n1,,n2", "oneway n1", "slow n1", "slow n1 fast", "slow n1 n1 5ms", "slow n1 n2 n3 5ms", "throttle n1 n2", "drop leader leader 5%", "slow n1 -1s",
		"drop n1 0", "drop n1 101%", "drop n1 x", "throttle n1", "throttle n1 -5", "disk n1", "disk n1 melt", "disk n1 slow", "disk n1 hang outbox",
		"throttle n1 0", "partition n1,n2 n2,n3", "partition leader n1 leader", "partition all n1", "partition minority minority",
		"oneway n1 n1", "oneway leader leader", "isolate all", "isolate n1,all", "slow n1 0s", "clock n1 0s", "slow n1 0s 0s", "disk n1 slow 0s", "disk n1 slow -1s",
		"clock n1", "clock n1 noon", "crash n1", "crash n1 nowhere", "crash n1 after-vote -1", "join n4", "heal n1",
		"reset n1", "reset n1 n2", "reset app", "reset app app", "kill app,n1", "refuse n1", "refuse n1 500", "refuse app 503", "hang-connects app", "start app", "reorder app 5%", "partition app,n1 all", "slow app app 1s",
		"corrupt", "corrupt n1,n2", "corrupt all", "corrupt app", "corrupt n1 ../n2", "corrupt n1 /raft", "corrupt n1 raft/../..", "corrupt n1 [",
		"corrupt n1 raft melt", "corrupt n1 seed 0", "corrupt n1 seed x", "corrupt n1 for 5s",
		"archive", "archive n1 down", "archive down now", "archive slow", "archive slow 0s", "snapshot for 5s", "rollback n1 for 5s",
		"rollback all", "rollback n1,n2", "snapshot app", "clone", "clone n1,n2", "clone minority", "clone app", "clone n1 for 5s", "clone-cluster n1",
		"heal 0", "heal 1 2", "heal for 5s", "join for 5s", "kill n1 for", "kill n1 for 0s", "kill n1 for 5", "kill for 5s n1", "kill n1 for 5s for 5s",
	} {
		if a, err := chaos.ParseAction(text); !errors.Is(err, chaos.ErrAction) {
			t.Errorf("%q is %+v, %v", text, a, err)
		}
	}
}

func FuzzParseAction(f *testing.F) {
	f.Add("partition n1,n2 n3")
	f.Add("disk n1 slow 50ms raft-log")
	f.Fuzz(func(t *testing.T, text string) {
		a, err := chaos.ParseAction(text)
		if err != nil {
			return
		}
		b, err := chaos.ParseAction(a.String())
		if err != nil || a.String() != b.String() {
			t.Errorf("%q becomes %q, and that %q, %v", text, a, b, err)
		}
	})
}
