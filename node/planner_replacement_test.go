package node

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestOneNodeRejoinsAtATime(t *testing.T) {
	var turn rejoinTurn
	began := time.Unix(1e9, 0)
	for _, step := range []struct {
		why         string
		id, missing raft.ServerID
		at          time.Duration
		want        bool
	}{
		{"the first to ask", "a", "", 0, true},
		{"while a is missing", "b", "a", time.Second, false},
		{"a asks again", "a", "a", 2 * time.Second, true},
		{"once a is replaced", "b", "", 3 * time.Second, true},
		{"just before b's time is up", "c", "b", 2*time.Second + turnFor, false},
		{"when b's time is up", "c", "b", 3*time.Second + turnFor, true},
	} {
		if _, got := turn.take(step.id, began.Add(step.at), func(s raft.ServerID) bool { return s == step.missing }); got != step.want {
			t.Errorf("%s: %s gets the turn: %v, want %v", step.why, step.id, got, step.want)
		}
	}
}
