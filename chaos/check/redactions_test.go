package check_test

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chaos/check"
	"github.com/exonode/exonode/chaos/history"
)

// event is one of a source that legal holds may cover.
func event(source, id string, redacted bool) history.Entry {
	e := history.Entry{Kind: "note.store", Time: 100, Redacted: redacted}
	e.Key.Workspace, e.Key.Source, e.Key.ID = "w", source, id
	return e
}

func redacts(target int64) history.Entry {
	return governs(catalog.KindChainRedact, catalog.ChainRedact{TargetSeq: target})
}

func keeps(h catalog.ChainHold) history.Entry { return governs(catalog.KindChainHold, h) }

func releases(id string) history.Entry {
	return governs(catalog.KindChainRelease, catalog.ChainRelease{HoldID: id})
}

func TestRedactions(t *testing.T) {
	waits := held(1, 1) // of source held
	waits.Redacted = true
	redact := history.Op{Kind: history.Redact, Outcome: history.OK, Target: 1, Sequence: 2, Call: ms, Return: 2 * ms}
	get := history.Op{Kind: history.Get, Consistency: history.Linearizable, Outcome: history.OK, Sequence: 1, Hash: hashOf(1), Call: 3 * ms, Return: 4 * ms, Redacted: true}
	told, early, stale := get, get, get
	told.Redacted, early.Redacted, stale.Redacted = false, false, false
	early.Call, stale.Consistency = 2*ms, history.Stale
	for _, test := range []struct {
		name    string
		entries []history.Entry
		ops     []history.Op
		says    string // "" where all is well
	}{
		{"redacted", []history.Entry{event("s", "1", true), redacts(1)}, nil, ""},
		{"redacted twice", []history.Entry{event("s", "1", true), redacts(1), redacts(1)}, nil, ""},
		{"a request is redacted", []history.Entry{waits, redacts(1)}, nil, ""},
		{"beside what is held", []history.Entry{event("s", "1", true), keeps(catalog.ChainHold{HoldID: "h", Source: "t"}), redacts(1)}, nil, ""},
		{"of another kind than is held", []history.Entry{event("s", "1", true), keeps(catalog.ChainHold{HoldID: "h", Kind: "agent.*"}), redacts(1)}, nil, ""},
		{"before the time that is held", []history.Entry{event("s", "1", true), keeps(catalog.ChainHold{HoldID: "h", From: 101}), redacts(1)}, nil, ""},
		{"after the time that is held", []history.Entry{event("s", "1", true), keeps(catalog.ChainHold{HoldID: "h", To: 100}), redacts(1)}, nil, ""},
		{"after the release", []history.Entry{event("s", "1", true), keeps(catalog.ChainHold{HoldID: "h"}), releases("h"), redacts(1)}, nil, ""},
		{"read before, and as it was before", []history.Entry{event("s", "1", true), redacts(1)}, []history.Op{redact, early, stale, get}, ""},

		{"missing", []history.Entry{event("s", "1", true)}, nil, "missing: entry 1"},
		{"missing beside what is redacted", []history.Entry{event("s", "1", true), event("s", "2", true), redacts(1)}, nil, "missing: entry 2"},
		{"kept", []history.Entry{event("s", "1", false), redacts(1)}, nil, "kept: entry 1"},
		{"held", []history.Entry{event("s", "1", true), keeps(catalog.ChainHold{HoldID: "h", Workspace: "w", Source: "s", Kind: "note.*"}), redacts(1)}, nil, "held: entry 3 redacts entry 1"},
		{"a request is held", []history.Entry{waits, keeps(catalog.ChainHold{HoldID: "h", Source: "held"}), redacts(1)}, nil, "held: entry 3 redacts entry 1"},
		{"by one of two holds", []history.Entry{event("s", "1", true), keeps(catalog.ChainHold{HoldID: "g"}), keeps(catalog.ChainHold{HoldID: "h"}), releases("g"), redacts(1)}, nil, "the legal hold h covers"},
		{"what is not there yet", []history.Entry{redacts(2), event("s", "1", false)}, nil, "it redacts entry 2"},
		{"read again", []history.Entry{event("s", "1", true), redacts(1)}, []history.Op{redact, told}, "read again"},
		{"a payload that is none", []history.Entry{{Kind: catalog.KindChainHold, Payload: []byte("{")}}, nil, "chain.hold"},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := &history.Final{Entries: []history.Entry{numbered(0, history.Entry{Kind: catalog.KindChainGenesis})}}
			last := event("last", "1", true)
			// What comes last is right, and there for the checker to have looked at something.
			for i, e := range append(test.entries, last, releases("h"), redacts(int64(len(test.entries)+1))) {
				f.Entries = append(f.Entries, numbered(uint64(i+1), e))
			}
			v := verdictOf(t, &history.History{Ops: test.ops}, f, check.Redactions)
			if said := strings.Join(v.Evidence, "\n"); v.OK != (test.says == "") || !strings.Contains(said, test.says) {
				t.Errorf("it says %q, want %q", said, test.says)
			}
		})
	}
}

func verdictOf(t *testing.T, h *history.History, f *history.Final, name string) history.Verdict {
	t.Helper()
	for _, v := range check.All(h, f, small) {
		if v.Name == name {
			return v
		}
	}
	t.Fatalf("there is no checker %s", name)
	return history.Verdict{}
}

// Of an event that was redacted while it waited for approval, a lookup finds the redaction.
func TestLookupOfRedacted(t *testing.T) {
	for kind, ok := range map[string]bool{catalog.KindChainRedact: true, catalog.KindChainHold: false} {
		f := &history.Final{Entries: []history.Entry{numbered(0, history.Entry{Kind: catalog.KindChainGenesis}), numbered(1, history.Entry{Kind: kind})}}
		lookup := history.Op{Kind: history.Lookup, Consistency: history.Linearizable, Outcome: history.OK, Key: heldKey(1), Found: true, Sequence: 1, Hash: hashOf(1), Return: ms}
		if v := verdictOf(t, &history.History{Ops: []history.Op{lookup}}, f, check.Linearizable); v.OK != ok {
			t.Errorf("a %s: %q", kind, v.Evidence)
		}
	}
}

// What an operator was told of stands where he was told.
func TestOperatorsAcknowledged(t *testing.T) {
	waits := governs(catalog.KindGovernanceEscalate, catalog.GovernanceEscalate{})
	for _, test := range []struct {
		name  string
		entry history.Entry
		op    history.Op
		says  string
	}{
		{"a hold", keeps(catalog.ChainHold{HoldID: "h"}), history.Op{Kind: history.Hold, Sequence: 1}, ""},
		{"a veto that another judge confirms", waits, history.Op{Kind: history.Veto, Sequence: 1}, ""},
		{"a rotation that is none", keeps(catalog.ChainHold{HoldID: "h"}), history.Op{Kind: history.Rotate, Sequence: 1}, "lost"},
		{"a hold that waits", waits, history.Op{Kind: history.Hold, Sequence: 1}, "lost"},
		{"beyond the end", waits, history.Op{Kind: history.Release, Sequence: 2}, "the chain has 2 entries"},
		{"a release of unknown outcome", waits, history.Op{Kind: history.Release, Sequence: 2, Outcome: history.Unknown}, ""},
	} {
		f := &history.Final{Entries: []history.Entry{numbered(0, history.Entry{Kind: catalog.KindChainGenesis}), numbered(1, test.entry)}}
		if test.op.Outcome == "" {
			test.op.Outcome = history.OK
		}
		genesis := history.Op{Kind: history.Append, Outcome: history.OK, Key: f.Entries[0].Key, Hash: hashOf(0)}
		v := verdictOf(t, &history.History{Ops: []history.Op{genesis, test.op}}, f, check.Acknowledged)
		if said := strings.Join(v.Evidence, "\n"); v.OK != (test.says == "") || !strings.Contains(said, test.says) {
			t.Errorf("%s: it says %q, want %q", test.name, said, test.says)
		}
	}
}

func TestOverwritten(t *testing.T) {
	f := &history.Final{Overwritten: []string{"a.payloads"}}
	if v := verdictOf(t, &history.History{}, f, check.Redactions); v.OK || !strings.Contains(strings.Join(v.Evidence, "\n"), "wrote a.payloads") {
		t.Errorf("it says %q", v.Evidence)
	}
}
