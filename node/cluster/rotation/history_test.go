package rotation_test

import (
	"errors"
	"testing"

	"github.com/exonode/exonode/node/cluster/rotation"
	"github.com/exonode/exonode/transport"
)

func TestHistory(t *testing.T) {
	made := func(create func() (transport.Secret, error)) transport.Secret {
		s, err := create()
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	first, plain := made(transport.NewSecret), made(transport.NewSecret)
	renewed, later := made(rotation.NewSecret), made(rotation.NewSecret)
	record := func(h *rotation.History, epoch uint64, s rotation.State) {
		resource, reason, err := s.Record()
		if err != nil {
			t.Fatal(err)
		}
		h.Add(epoch, rotation.MethodRecord, resource, reason)
	}
	retires := func(when string, h rotation.History, want ...bool) {
		t.Helper()
		for i, s := range []transport.Secret{first, plain, renewed, later} {
			if h.Retires(s) != want[i] {
				t.Errorf("%s: secret %d: retired is %v", when, i, !want[i])
			}
		}
	}

	var h rotation.History
	h.Add(1, rotation.MethodRotate, "generation 1", "done")
	if h.Complete() {
		t.Error("a rotation by an earlier release counts as recorded")
	}
	retires("before the upgrade", h, false, false, false, false)
	one, err := rotation.State{}.Rotate(first, first, plain, rotation.Position{})
	if err != nil {
		t.Fatal(err)
	}
	record(&h, 1, one)
	if !h.Complete() {
		t.Error("the upgraded node's record doesn't complete the history")
	}
	retires("after the upgrade", h, true, false, false, false)

	record(&h, 2, h.Continue(renewed))
	record(&h, 2, one) // from a member that was down
	retires("after a restore with a new secret", h, true, true, false, false)
	record(&h, 3, h.Continue(later))
	retires("after another", h, true, true, true, false)

	// The first secret was lost before any rotation. A member that is started with it keeps the new one.
	if inForce, err := (rotation.History{}).Continue(renewed).InForce(first); err != nil || !inForce.Equal(renewed) {
		t.Errorf("the lost secret is in force again: %v", err)
	}
}

// TestMixedReleases checks rotations by the command line and the nodes of an earlier release, during an upgrade.
func TestMixedReleases(t *testing.T) {
	first, errFirst := transport.NewSecret()
	renewed, errRenewed := rotation.NewSecret()
	newest, errNewest := transport.NewSecret()
	state, errRotate := rotation.State{}.Rotate(first, first, renewed, rotation.Position{})
	resource, reason, errRecord := state.Record()
	if err := errors.Join(errFirst, errRenewed, errNewest, errRotate, errRecord); err != nil {
		t.Fatal(err)
	}
	if inForce, err := state.InForce(newest); err != nil || !inForce.Equal(newest) {
		t.Errorf("a member that missed the rotation ignores the newest file: %v", err)
	}
	var h rotation.History
	h.Add(1, rotation.MethodRecord, resource, reason)
	if h.Retires(newest) || h.Retires(renewed) || !h.Retires(first) {
		t.Error("a backup from before the rotation must retire only the first secret")
	}
	h.Add(1, rotation.MethodRotate, "generation 2", "done")
	if h.Retires(newest) || !h.Retires(renewed) {
		t.Error("a backup from after the rotation must retire the replaced secret, and not the newest")
	}
}
