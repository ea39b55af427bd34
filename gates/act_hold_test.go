package gates_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
)

// held returns a state with holds of each form.
func held(t testing.TB) gates.State {
	s := eventful(t)
	for _, h := range []catalog.ChainHold{
		{HoldID: "case-2", Workspace: "legal", Source: "s:1", Kind: "agent.exit", From: 10, To: 20, Reason: "case 2"},
		{HoldID: "case-1", Workspace: "trial"},
		{HoldID: "case-3", From: 1000},
	} {
		s = fold(t, s, "system", catalog.KindChainHold, h)
	}
	return s
}

func TestLegalHolds(t *testing.T) {
	s := held(t)
	for _, test := range []struct {
		workspace, source, kind string
		time                    int64
		want                    string
	}{
		{"legal", "s:1", "agent.exit", 10, "case-2"},
		{"legal", "s:1", "agent.exit", 9, ""},
		{"legal", "s:1", "agent.exit", 20, ""},
		{"legal", "s:2", "agent.exit", 10, ""},
		{"legal", "s:1", "agent.kill", 10, ""},
		{"other", "s:1", "agent.exit", 10, ""},
		{"trial", "x", "y", 0, "case-1"},
		{"other", "x", "y", 999, ""},
		{"other", "x", "y", 1000, "case-3"},
		{"", "", "", 15, "case-1"}, // not known: kept
	} {
		got := ""
		if h := s.Held(test.workspace, test.source, test.kind, test.time); h != nil {
			got = h.ID
		}
		if got != test.want {
			t.Errorf("%+v: held by %q", test, got)
		}
	}
	group := gates.Hold{Kind: "agent.*"}
	if !group.Covers("w", "s", "agent.exit", 0) || group.Covers("w", "s", "agents.exit", 0) {
		t.Error("what a hold of agent.* covers")
	}
	if _, err := s.Fold(gates.Fact{Workspace: "system", Kind: catalog.KindChainHold, Payload: marshal(t, catalog.ChainHold{HoldID: "x", Kind: "agent.*"})}); err != nil {
		t.Error(err)
	}
	for _, bad := range []catalog.ChainHold{{HoldID: "x", Kind: "agent*"}, {HoldID: "x", Kind: "Agent.exit"}, {HoldID: "x", Workspace: "legal*"}} {
		if _, err := s.Fold(gates.Fact{Workspace: "system", Kind: catalog.KindChainHold, Payload: marshal(t, bad)}); !errors.Is(err, gates.ErrFold) {
			t.Errorf("%+v holds nothing, and is taken: %v", bad, err)
		}
	}
	before := s
	s = fold(t, s, "system", catalog.KindChainRelease, catalog.ChainRelease{HoldID: "case-1", Reason: "over"})
	if s.Held("trial", "x", "y", 0) != nil || before.Held("trial", "x", "y", 0) == nil {
		t.Error("a release must end its hold, and leave the state before it as it is")
	}
	if s.Revision() != before.Revision()+1 {
		t.Errorf("revision %d after %d", s.Revision(), before.Revision())
	}
}

func TestHoldsRefuse(t *testing.T) {
	s := held(t)
	for name, test := range map[string]struct{ kind, payload string }{
		"no id":           {"chain.hold", `{"reason":"r"}`},
		"id twice":        {"chain.hold", `{"hold_id":"case-1"}`},
		"ends at once":    {"chain.hold", `{"hold_id":"x","from":5,"to":5}`},
		"negative time":   {"chain.hold", `{"hold_id":"x","from":-5}`},
		"fraction":        {"chain.hold", `{"hold_id":"x","from":1.5}`},
		"large time":      {"chain.hold", `{"hold_id":"x","to":9223372036854775808}`},
		"long text":       {"chain.hold", `{"hold_id":"x","reason":"` + strings.Repeat("r", 1025) + `"}`},
		"workspace":       {"chain.hold", `{"hold_id":"x","workspace":7}`},
		"unknown release": {"chain.release", `{"hold_id":"case-9","reason":"r"}`},
		"release of none": {"chain.release", `{"reason":"r"}`},
	} {
		if _, err := s.Fold(gates.Fact{Workspace: "system", Kind: test.kind, Payload: []byte(test.payload)}); !errors.Is(err, gates.ErrFold) {
			t.Errorf("%s: %v, want ErrFold", name, err)
		}
	}
	// Elsewhere it is somebody's own word.
	if got := fold(t, s, "app", catalog.KindChainHold, catalog.ChainHold{HoldID: "x"}); len(got.LegalHolds()) != 3 {
		t.Errorf("holds %+v", got.LegalHolds())
	}
	s = genesis(t, gates.Production)
	for i := range gates.MaxHolds {
		s = fold(t, s, "system", catalog.KindChainHold, catalog.ChainHold{HoldID: fmt.Sprint(i)})
	}
	if _, err := s.Fold(gates.Fact{Workspace: "system", Kind: "chain.hold", Payload: []byte(`{"hold_id":"x"}`)}); !errors.Is(err, gates.ErrFold) {
		t.Errorf("one hold too many: %v", err)
	}
}

// TestRoomForJudgesHolds checks that judges can place holds, however many operators have placed.
func TestRoomForJudgesHolds(t *testing.T) {
	s := founded(t, gates.Production)
	fill := func(by string) (n int, err error) {
		for ; err == nil; n++ {
			s, err = s.Fold(gates.Fact{
				Workspace: "system", Kind: catalog.KindChainHold, Principal: by, Payload: marshal(t, catalog.ChainHold{HoldID: fmt.Sprint(by, n)}),
			})
		}
		return n - 1, err
	}
	if n, err := fill("olga"); n != gates.MaxOperatorsHolds || !errors.Is(err, gates.ErrFull) {
		t.Errorf("an operator: %d, then %v", n, err)
	}
	if n, err := fill("jane"); n != gates.MaxHolds-gates.MaxOperatorsHolds || !errors.Is(err, gates.ErrFull) {
		t.Errorf("a judge after that: %d, then %v", n, err)
	}
}

func TestHoldsEncoding(t *testing.T) {
	s := held(t)
	b := encode(t, s)
	golden(t, "state_held.bin", b)
	got, err := gates.DecodeState(slices.Clone(b), hash)
	if err != nil || !gocmp.Equal(got.LegalHolds(), s.LegalHolds()) || !slices.Equal(encode(t, got), b) {
		t.Fatalf("%v: %s", err, gocmp.Diff(got.LegalHolds(), s.LegalHolds()))
	}
	for n := range b {
		// What is left of whole parts is another state.
		if cut, err := gates.DecodeState(b[:n], hash); !errors.Is(err, gates.ErrState) && len(cut.LegalHolds()) > 0 {
			t.Fatalf("cut to %d of %d bytes: %v", n, len(b), err)
		}
	}
	swapped := []byte(strings.Replace(string(b), "case-1", "case-9", 1))
	if _, err := gates.DecodeState(swapped, hash); !errors.Is(err, gates.ErrState) {
		t.Errorf("holds out of order: %v", err)
	}
}
