package chaos

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
)

func writeData(t *testing.T, l *lab.Lab, name, file, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(l.DataDir(name), file), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func readData(l *lab.Lab, name, file string) string {
	b, _ := os.ReadFile(filepath.Join(l.DataDir(name), file)) // a missing file is empty
	return string(b)
}

// TestClone checks that a clone runs beside its original, and that a fault of one doesn't reach the other.
func TestClone(t *testing.T) {
	l, c := running(t, 2)
	writeData(t, l, "n2", "state", "of n2")
	mustDo(t, c, "partition n1 n2")
	mustDo(t, c, "clone n2")
	if !l.Running("n2") || !l.Running("n3") || readData(l, "n3", "state") != "of n2" {
		t.Fatalf("n2 runs: %v; n3 runs: %v, with %q", l.Running("n2"), l.Running("n3"), readData(l, "n3", "state"))
	}
	if c.sharedIdentity() == nil {
		t.Error("two members share an identity, and a run wouldn't fail")
	}
	if n1 := c.planOf("n1").Links; !n1["n2"].Cut || n1["n3"].Cut || !c.planOf("n2").Links["n1"].Cut || c.planOf("n3").Links["n1"].Cut {
		t.Errorf("only the link between n1 and n2 should be cut: %+v, %+v, %+v", c.planOf("n1"), c.planOf("n2"), c.planOf("n3"))
	}
}

// TestRefusedClone checks that the lab forgets a clone that has ended as a copy.
func TestRefusedClone(t *testing.T) {
	l, c := running(t, 2)
	writeData(t, l, "n2", "of-n2", "")
	mustDo(t, c, "partition n1 n2")
	mustDo(t, c, "clone n2")
	<-l.Ended()
	if started, err := c.Revive(t.Context()); err != nil || len(started) > 0 || !slices.Equal(c.Gone(), []string{"n3"}) {
		t.Errorf("started %v; gone: %v; %v", started, c.Gone(), err)
	}
	if err := c.sharedIdentity(); err != nil || !c.planOf("n1").Links["n2"].Cut {
		t.Errorf("n1 has %+v; %v", c.planOf("n1"), err)
	}
}

// TestRollbackOfNode checks that only the named node goes back, to the newest snapshot that has its disk.
func TestRollbackOfNode(t *testing.T) {
	l, c := running(t, 2)
	for _, state := range []string{"oldest", "old"} {
		writeData(t, l, "n1", "state", state)
		mustDo(t, c, "snapshot n1")
	}
	if _, _, err := c.Do(t.Context(), planned(t, "rollback n2", 0).Action); !errors.Is(err, ErrAction) || !l.Running("n2") {
		t.Fatalf("a rollback without a snapshot gives %v", err)
	}
	mustDo(t, c, "snapshot n2")
	writeData(t, l, "n1", "later", "new")
	writeData(t, l, "n2", "later", "new")
	before, _ := l.PID("n1")
	mustDo(t, c, "rollback n1")
	if after, err := l.PID("n1"); err != nil || after == before {
		t.Errorf("n1 was not restarted: %v", err)
	}
	if got := readData(l, "n1", "state") + readData(l, "n1", "later"); got != "old" || readData(l, "n2", "later") != "new" {
		t.Errorf("n1 has %q, and n2 %q", got, readData(l, "n2", "later"))
	}
	if !slices.Equal(c.Damaged(), []string{"n1"}) || len(c.Active()) > 0 {
		t.Errorf("damaged: %v; faults: %v", c.Damaged(), c.Active())
	}
}
