package chaos

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/faults"
)

func TestArchiveFaults(t *testing.T) {
	var c *Controller
	try := func(text string) error {
		a, err := ParseAction(text)
		if err == nil {
			_, _, err = c.Do(t.Context(), a)
		}
		return err
	}
	do := func(text string) {
		t.Helper()
		if err := try(text); err != nil {
			t.Fatal(err)
		}
	}
	_, c = running(t, 1)
	if !errors.Is(try("archive down"), ErrAction) {
		t.Error("a lab without an archive accepts the fault")
	}

	l, c := runningLab(t, lab.Config{Nodes: 1, Archive: true})
	do("archive full")
	do("archive slow 2s")
	if have := c.planOf("n1").Archive; have != (faults.Archive{Full: true, Slow: faults.Duration(2 * time.Second)}) {
		t.Errorf("the plan has %+v", have)
	}
	if try("archive missing") == nil {
		t.Error("an empty archive has lost an object")
	}

	object := filepath.Join(l.Archive(), "chain", "segments", "a.headers")
	write := func(text string) {
		if err := errors.Join(os.MkdirAll(filepath.Dir(object), 0o700), os.WriteFile(object, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	read := func() string { b, _ := os.ReadFile(object); return string(b) }
	for _, fault := range []string{"archive changed", "archive damaged", "archive missing", "archive empty"} {
		write("original")
		if err := os.Chtimes(object, time.Time{}, time.Unix(1e9, 0)); err != nil {
			t.Fatal(err)
		}
		before := describeObjects(l.Archive())["chain/segments/a.headers"]
		do(fault)
		if read() == "original" {
			t.Errorf("%s has left the object as it was", fault)
		}
		if silent := describeObjects(l.Archive())["chain/segments/a.headers"] == before; silent != (fault == "archive damaged") {
			t.Errorf("%s has kept the object's size and time: %v", fault, silent)
		}
		do("heal")
		if read() != "original" {
			t.Errorf("after %s and heal, the object has %q", fault, read())
		}
		do(fault)
		write("the leader's")
		do("heal")
		if read() != "the leader's" {
			t.Errorf("heal has replaced a newer object with %q", read())
		}
	}
}
