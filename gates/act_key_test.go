package gates_test

import (
	"errors"
	"testing"

	"github.com/exonode/exonode/gates"
)

// TestRoomForKeys checks that operators can't use up the room for keys, which are never deleted.
func TestRoomForKeys(t *testing.T) {
	s := founded(t, gates.Staging).WithKeys(gates.MaxKeysAlone)
	for name, test := range map[string]struct {
		act  act
		want error
	}{
		"by anybody":              {register("anna", "anna", "new", "anna"), gates.ErrFull},
		"by a judge, for anybody": {register("jane", "anna", "new", "jane"), nil},
		"by a judge, for himself": {register("joel", "joel", "joel", ""), nil},
	} {
		if err := test.act.try(t, s); !errors.Is(err, test.want) {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
	}
}
