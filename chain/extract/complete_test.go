package extract

import (
	"fmt"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/tally"
)

const firstEpoch = 10

// talliedLog is a log with tallies.
type talliedLog struct {
	*testLog
	trees map[uint64]*tally.Tree // by the begin's sequence
	open  tally.Statement
}

func (l *talliedLog) events(workspaces string) {
	for workspace := range strings.FieldsSeq(workspaces) {
		l.add(workspace, "app.order", "{}")
	}
}

func (l *talliedLog) begin(series uint64, empty string) {
	counts := tally.Counts{}
	for _, r := range l.records {
		counts[must(chain.DecodeHeader(r.Header)).Workspace]++
	}
	r := l.add(system, tally.BeginKind, "{}", func(in *chain.SealInput) { in.Event.Subject = empty })
	tree := tally.NewTree(r.Header, empty, counts)
	l.trees[r.Sequence] = tree
	l.open = tally.Statement{Moment: tally.Moment{Size: r.Sequence, Time: l.head.Time, Series: series}, Root: tree.Root()}
}

func (l *talliedLog) record(edits ...func(*chain.Event)) {
	l.add(system, tally.Kind, "{}", func(in *chain.SealInput) {
		in.Event.Source = tally.Source
		in.Event.Subject = l.open.Subject()
		for _, edit := range edits {
			edit(in.Event)
		}
	})
}

// between returns an extract with the true counts of a workspace at two begins.
func (l *talliedLog) between(workspace string, from, to uint64, picks string) file {
	count := func(size uint64) *Count {
		p, _ := l.trees[size].Prove(workspace)
		return &Count{p.Count, p.Salt, p.Path}
	}
	l.complete = &Complete{End: *count(to)}
	if from > 0 {
		l.complete.Start = count(from)
	}
	return l.extract(where(from, to, "workspace", workspace), l.head.Size, 0, picks)
}

func newTalliedLog() *talliedLog {
	l := &talliedLog{testLog: newLog(1), trees: map[uint64]*tally.Tree{}}
	l.epoch = firstEpoch
	l.events("acme solo acme acme") // 1 to 4
	l.begin(5, "")
	l.events("acme") // 6
	l.record()
	l.events("other acme") // 8 and 9
	l.begin(5, "acme empty")
	l.events("acme") // 11
	l.record()
	l.add(system, "chain.redact", `{"target_seq":3}`) // 13
	return l
}

func completeCases() (all []optionCase) {
	l := newTalliedLog()
	expect := func(name string, f file, x Expect, want string) {
		all = append(all, optionCase{testCase{"tallies: " + name, f, nil, byte(l.epoch), want}, Options{Expect: x}})
	}
	add := func(name string, f file, want string) { expect(name, f, Expect{}, want) }
	life := func(picks string) file { return l.between("acme", 0, 5, picks) }
	period := func(picks string) file { return l.between("acme", 5, 10, picks) }
	whole, month := life("1 3 4 7x"), period("6 7x 9 12x")
	acme := Expect{Workspace: "acme", Complete: true}

	expect("a whole life", whole, acme, "3+1")
	expect("a period", month, Expect{Workspace: "acme", From: timeOf(5, 0), To: timeOf(10, 0)}, "2+2")
	expect("an empty period", l.between("solo", 5, 10, "7x 12x"), Expect{Workspace: "solo", From: timeOf(6, 0)}, "0+2")
	expect("an empty workspace", l.between("empty", 0, 10, "12x"), Expect{Workspace: "empty", Complete: true}, "0+1")
	expect("absent payloads", life("1a 3a 4 7x 13x"), acme, "3+2 redacted 1 unexplained [1]")
	all = append(all, optionCase{testCase: testCase{"tallies: no trust file", whole, nil, 0, "3+1"}})

	add("without the first entry", life("3 4 7x"), "entry")
	add("without a middle entry", life("1 4 7x"), "entry")
	add("without the last entry", life("1 3 7x"), "entry")
	add("without the only entry", l.between("solo", 0, 5, "7x"), "entry")
	add("without a period's first entry", period("7x 9 12x"), "entry")
	add("without a period's last entry", period("6 7x 12x"), "entry")
	add("an earlier entry instead", period("4 7x 9 12x"), "entry")
	add("an entry after the begin instead", period("6 7x 11 12x"), "entry")
	add("another workspace's entry instead", life("1 2 4 7x"), "entry")
	add("the tally counted as an entry", life("1 3 7"), "entry")
	add("a lower count", life("1 3 7x").edit(0, `"count":3`, `"count":2`), "proof")
	add("a higher count at the start", period("7x 9 12x").edit(0, `"count":3`, `"count":4`), "proof")
	add("another workspace's proof", l.between("solo", 0, 5, "1 7x").edit(0, "solo", "acme"), "proof")
	add("an empty workspace's proof", l.between("empty", 0, 10, "12x").edit(0, "empty", "acme"), "proof")
	add("an earlier tally's proof", life("1 3 4 7x 12x").edit(0, `"to":5`, `"to":10`), "proof")
	add("no path", whole.edit(0, `,"path":"[^"]*"`, ""), "proof")
	add("no closing tally", life("1 3 4"), "proof")
	add("no opening tally", period("6 9 12x"), "proof")
	add("one tally at both ends", l.between("acme", 5, 5, "7x"), "entry")
	add("a later start without a count", whole.edit(0, `"from":0`, `"from":1`), "format")
	add("a count at entry 0", month.edit(0, `"from":5`, `"from":0`), "format")
	add("another filter", whole.edit(0, `"workspace"`, `"text":"a","workspace"`), "format")
	add("a limited reader", whole.edit(0, `"acme"}`, `"acme"},"partial":true`), "format")
	add("the workspace system", l.between(system, 0, 5, "0 7x"), "format")
	add("the first format", whole.edit(0, "extract/2", "extract/1"), "format")
	add("a later format", whole.edit(0, "extract/2", "extract/4"), "format")
	strip := func(f file) file { return f.edit(0, "extract/2", "extract/1").edit(0, `,"complete":.*`, "}") }
	add("a tally in an ordinary extract", strip(whole), "entry")
	expect("the proof removed", strip(life("1 3")), acme, "expected")
	expect("an end before the expected time", whole, Expect{Workspace: "acme", To: timeOf(5, 1)}, "expected")
	expect("a start after the expected time", month, Expect{Workspace: "acme", From: timeOf(5, -1)}, "expected")
	expect("a period for a whole life", month, acme, "expected")
	expect("one workspace for all", whole, Expect{Complete: true}, "expected")
	expect("another workspace than expected", l.between("solo", 0, 5, "2 7x"), acme, "expected")

	l.record(func(e *chain.Event) { e.Workspace = "solo" }) // 14
	add("an application's event as a tally", l.between("solo", 0, 10, "2 14x"), "entry")
	l.record(func(e *chain.Event) { e.Source = "exonode:node" })
	add("a tally that old voters would cosign", l.between("solo", 0, 10, "2 15x"), "entry")
	l.record(func(e *chain.Event) { e.Subject = "0" + e.Subject })
	add("a malformed tally", l.between("solo", 0, 10, "2 16x"), "entry")
	l.open.Time += 1e12
	l.record()
	add("a tally of the future", l.between("solo", 0, 10, "2 17x"), "entry")

	l.epoch++
	l.begin(5, "")
	l.record() // 19
	expect("after a recovery", life("1 3 4 7x 19x"), acme, "3+2")
	add("after a recovery, without a new tally", life("1 3 4 7x"), "entry")
	l.epoch++
	l.begin(20, "")
	l.record() // 21
	add("across two series", l.between("acme", 10, 20, "11 12x 21x"), "1+2")
	add("an end in an earlier series", life("1 3 4 7x 21x"), "entry")
	add("too many tallies", l.between("solo", 0, 20, "2 7x 12x 19x 21x"), "entry")
	return all
}

func TestCompleteSentence(t *testing.T) {
	text := newTalliedLog().between("acme", 0, 5, "1a 3a 4 7x 13x").String()
	trust := must(checkpoint.ParsePolicy([]byte(trustFile(firstEpoch))))
	lines := must(Verify(strings.NewReader(text), Options{Trust: trust})).Details()
	for _, words := range []string{"is complete", `"acme"`, "up to " + second(5), "1 payload absent", "denials and requests"} {
		if !strings.Contains(lines[0], words) {
			t.Errorf("%q lacks %q", lines[0], words)
		}
	}
	if !strings.Contains(fmt.Sprint(lines), "still trust a quorum") {
		t.Errorf("%q doesn't say whom the reader trusts", lines)
	}
	untrusted := must(Verify(strings.NewReader(text), Options{}))
	if said := fmt.Sprint(untrusted.Details(), untrusted.Completeness()); strings.Contains(said, "complete") {
		t.Errorf("without a trust file: %s", said)
	}
}
