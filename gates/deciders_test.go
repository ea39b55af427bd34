package gates_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/exonode/exonode/gates"
)

// TestDeciders checks that the listed principals are exactly those whose approval the fold accepts.
func TestDeciders(t *testing.T) {
	s := court(t)
	for name, s := range map[string]gates.State{"open": s, "anna is suspended": after(t, s, suspend("jane", "anna", "", "", 0))} {
		r, _ := s.Request(10)
		var want []string
		for _, who := range []string{"abel", "anna", "jane", "olga", "sven"} {
			accepted := approves(who, 10).try(t, s) == nil
			if accepted {
				want = append(want, who)
			}
			if err := s.Awaits(&r, who); (err == nil) != accepted {
				t.Errorf("%s: %s: accepted is %v, but Awaits returns %v", name, who, accepted, err)
			}
		}
		if got := s.Deciders(&r); len(got) == 0 || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}

	s, err := approves("anna", 10).on(t, s)
	if err != nil {
		t.Fatal(err)
	}
	r, _ := s.Request(10)
	if got := s.Deciders(&r); len(got) > 0 {
		t.Errorf("an approved request awaits %v", got)
	}
	if err := s.Awaits(&r, "anna"); !errors.Is(err, gates.ErrDecidedTwice) {
		t.Errorf("after her approval: %v", err)
	}
}
