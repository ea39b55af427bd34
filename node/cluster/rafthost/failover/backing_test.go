package failover

import "testing"

func TestPrefers(t *testing.T) {
	self := contender{"b", 3, 10}
	for _, test := range []struct {
		name       string
		candidate  contender
		couldStand bool
		want       bool
	}{
		{"a later term", contender{"c", 4, 1}, true, true},
		{"a longer log", contender{"c", 3, 11}, true, true},
		{"a lower ID", contender{"a", 3, 10}, true, true},
		{"a higher ID", contender{"c", 3, 10}, true, false},
		{"a higher ID, for an unfit voter", contender{"c", 3, 10}, false, true},
		{"a shorter log, even for an unfit voter", contender{"a", 3, 9}, false, false},
		{"an earlier term", contender{"a", 2, 99}, false, false},
	} {
		if got := prefers(test.candidate, self, test.couldStand); got != test.want {
			t.Errorf("%s: got %t", test.name, got)
		}
		if test.couldStand && prefers(self, test.candidate, true) == test.want {
			t.Errorf("%s: the two voters disagree", test.name)
		}
	}
}
