package segments

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestDraftOfCutEntries(t *testing.T) {
	f, _ := filled(t, 100)
	_, err := f.Draft(Range{To: 100}, func(from, to uint64, yield func(uint64, *Entry)) error {
		must(t, f.Cut(0))
		return f.Source()(from, to, yield)
	})
	if !errors.Is(err, ErrOvertaken) || errors.As(err, new(*DamageError)) {
		t.Errorf("got %v, want only %v", err, ErrOvertaken)
	}
}

func TestDraftInAHurry(t *testing.T) {
	list, f := typical(5*blockEntries+3), Open(vfs.NewMem(), "")
	sure(f.layout())
	f.SetHurry(true)
	must(t, sure(f.Draft(Range{To: uint64(len(list))}, sourceOf(list))).replace())
	check(t, f, list, Beside, 0, 1, len(list))
}
