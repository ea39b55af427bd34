package extract

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
)

// newsCase is a case whose words matter.
type newsCase struct {
	optionCase
	// says is part of the verdict's first line, or of the error.
	says string
}

// at returns the time of entry n, as a verdict has it.
func at(n int64) string { return toSecond(second(n)) }

// ledgerFrom returns a log that has only entry 0.
func ledgerFrom(id byte, epoch uint64) *talliedLog {
	l := newTalliedLog()
	l.testLog = &testLog{id: chain.ID{id}, epoch: epoch, full: make(map[[2]uint64][]byte)}
	l.add(system, "chain.genesis", "{}")
	return l
}

// month returns an extract of acme with all entries so far, and the claims unless they are nil.
func (l *talliedLog) month(previous uint64, picks string, claims []BreakClaim) file {
	l.appendix = nil
	if claims != nil {
		l.appendix = &Appendix{Genesis: l.genesis(), Claims: claims}
	}
	return l.extract(where(0, l.head.Size, "workspace", "acme"), l.head.Size, previous, picks)
}

func (l *testLog) genesis() *Genesis {
	return &Genesis{l.records[0].Header, must(chain.InclusionProof(0, l.head.Size, l.tiles()))}
}

// without removes the first line that has some words.
func (f file) without(words string) file {
	i := slices.IndexFunc(f, func(line string) bool { return strings.Contains(line, words) })
	return slices.Delete(slices.Clone(f), i, i+1)
}

// newsTable collects cases. The trust file is that of an epoch.
type newsTable []newsCase

func (t *newsTable) add(name string, f, previous file, epoch uint64, x Expect, want, says string) {
	if want == "" {
		want = summary(must(Verify(strings.NewReader(f.String()), optionsWith(previous))))
	}
	*t = append(*t, newsCase{optionCase{testCase{"news: " + name, f, previous, seedOf(epoch), want}, Options{Expect: x}}, says})
}

func optionsWith(previous file) (opts Options) {
	opts.AllowLaterStart = true
	if previous != nil {
		opts.Previous = strings.NewReader(previous.String())
	}
	return opts
}

// valid is the wanted outcome of a case whose counts don't matter.
const valid = ""

var intact = Expect{Intact: true}

func newsCases() []newsCase {
	return slices.Concat(breakCases(), erasureCases(), ledgerCases(), stepCases())
}

func breakCases() (t newsTable) {
	l := ledgerFrom(1, 10000)
	l.events("acme other") // 1 and 2
	april := l.month(0, "1", nil)
	l.epoch = 10001
	l.events("other acme") // 3 and 4
	takeover := BreakClaim{10000, 10001, Takeover, second(4), second(2)}
	may := l.month(3, "1 4", nil)
	maySteps := l.month(3, "1 4", []BreakClaim{takeover})
	l.events("acme") // 5
	quiet := l.month(5, "1 4 5", nil)
	l.epoch = 20000
	l.events("other") // 6
	l.signed = uint64(timeOf(60, 0).Unix())
	fresh := l.month(5, "1 4 5", nil)
	l.signed = 0
	l.epoch = 20001
	l.events("other acme") // 7 and 8
	restore := BreakClaim{10001, 20000, Restore, second(6), second(5)}
	recovery := BreakClaim{20000, 20001, Recovery, second(7), second(6)}
	june := l.month(5, "1 4 5 8", nil)
	claimed := func(claims ...BreakClaim) file { return l.month(5, "1 4 5 8", append([]BreakClaim{}, claims...)) }
	all := claimed(takeover, restore, recovery)
	between := fmt.Sprintf("recovered between its entries of %s and %s, so", at(1), at(4))
	tookOver := fmt.Sprintf("recovered (the provider claims a takeover by a standby at %s, which kept the old history up to %s)", at(4), at(2))

	t.add("no break", april, nil, 10000, intact, valid, "")
	t.add("a recovery", may, nil, 10001, Expect{}, valid, between)
	t.add("a recovery, unwanted", may, nil, 10001, intact, "expected", between)
	t.add("a new recovery", may, april, 10001, Expect{}, valid, "since the previous extract: the log was "+between)
	t.add("a new recovery, unwanted", may, april, 10001, intact, "expected", "new since the previous extract: the log was "+between)
	t.add("a known recovery", quiet, may, 10001, intact, valid, "no new restore")
	t.add("a claimed takeover", maySteps, april, 10001, Expect{}, valid, tookOver)
	t.add("a restore after a known recovery", fresh, may, 20000, Expect{}, valid,
		fmt.Sprintf("extract: the log was restored from a backup between its entry of %s and its checkpoint of %s", at(5), at(61)))
	t.add("a restore that only the epoch implies", june, may, 20001, intact, "expected", "at least 2 times")
	t.add("three claims", all, nil, 20001, Expect{}, valid, "at least 3 times, and was last recovered (the provider claims a recovery at "+at(7))
	t.add("an omitted first claim", claimed(restore, recovery), nil, 20001, Expect{}, valid, "at least 3 times")
	t.add("an omitted middle claim", claimed(takeover, recovery), maySteps, 20001, Expect{}, valid, "at least 2 times")
	t.add("an omitted last claim", claimed(takeover, restore), maySteps, 20001, intact, "expected", "last recovered between its entries of "+at(5))
	t.add("no claims", claimed(), may, 20001, intact, "expected", "at least 2 times")
	t.add("a break before the first entry", l.month(0, "8", []BreakClaim{}), nil, 20001, intact, "expected", "at least 2 times")
	t.add("the same, without steps", l.month(0, "8", nil), nil, 20001, intact, valid, "")
	t.add("a time that was set back", claimed(BreakClaim{20000, 20001, Recovery, second(0), ""}), nil, 20001, Expect{}, valid,
		fmt.Sprintf("and %s (the provider claims a recovery at %s, which set the log's time back)", at(8), at(0)))

	for name, claims := range map[string][]BreakClaim{
		"in the wrong order":         {restore, takeover},
		"twice":                      {takeover, takeover},
		"after the checkpoint":       {{20001, 20002, Recovery, "", ""}},
		"before the log":             {{0, 10000, Restore, "", ""}},
		"across an epoch":            {{10000, 20000, Restore, "", ""}},
		"across a restore":           {{10001, 20001, Recovery, "", ""}},
		"backwards":                  {{10001, 10000, Restore, "", ""}},
		"a restore as a takeover":    {{10001, 20000, Takeover, "", ""}},
		"a recovery as a restore":    {{10000, 10001, Restore, "", ""}},
		"dated back":                 {{10001, 20000, Restore, second(5), second(4)}},
		"that keeps too much":        {{10000, 10001, Takeover, second(5), second(4)}},
		"before its own old history": {{10000, 10001, Takeover, second(2), second(2)}},
	} {
		t.add("a false claim, "+name, claimed(claims...), nil, 20001, Expect{}, "entry", "the log contradicts")
	}
	backdated := l.month(6, "8", []BreakClaim{{10001, 20000, Restore, second(2), second(1)}}).edit(0, `"from":0`, `"from":8`)
	t.add("a claim that only the previous extract contradicts", backdated, quiet, 20001, Expect{}, "entry", "contradicts the times")
	t[len(t)-1].opts.AllowLaterStart = true
	t.add("a false claim in the previous extract", all, claimed(takeover, takeover), 20001, Expect{}, "entry", "the previous extract")
	slices.SortFunc(t, func(a, b newsCase) int { return strings.Compare(a.name, b.name) }) // the map has no order

	const genesis, firstClaim = 5, 6 // lines of all
	altered := func(name string, f file, want string) { t.add(name, f, nil, 20001, Expect{}, want, "") }
	altered("no genesis", all.without(genesisStart), valid)
	altered("an appendix in another format", all.edit(0, `\+steps`, ""), "format")
	altered("an unknown kind", all.edit(firstClaim, "takeover", "upgrade"), "format")
	altered("a time in another form", all.edit(firstClaim, `\.0+Z`, "Z"), "format")
	altered("a claim with a reason", all.edit(firstClaim, `}}`, `,"reason":"fire"}}`), "format")
	altered("a claim before the genesis", slices.Insert(all.without(breakStart), genesis, all[firstClaim]), "format")
	altered("a claim before an entry", slices.Insert(all.without(breakStart), 1, all[firstClaim]), "format")
	altered("two geneses", slices.Insert(slices.Clone(all), genesis, all[genesis]), "format")
	altered("a changed proof of the genesis", all.edit(genesis, `"proof":".{8}`, `"proof":"AAAAAAAA`), "proof")
	altered("another ledger's genesis", withGenesis(all, genesis, ledgerFrom(1, 0).records[0].Header), "proof")
	altered("another entry as the genesis", withGenesis(all, genesis, l.records[1].Header), "entry")

	t.add("an old trust file", may, nil, 10000, Expect{}, "quorum", "another epoch, and going by the unverified extract, the log was "+between)
	t.add("an old trust file, with claims", maySteps, nil, 10000, Expect{}, "quorum", tookOver)
	t.add("a later trust file", april, nil, 10001, Expect{}, "quorum", "recovered after its entry of "+at(1))
	return t
}

func withGenesis(f file, line int, header []byte) file {
	return f.edit(line, `:"[^"]*"`, ":"+string(must(encode(header))))
}

func erasureCases() (t newsTable) {
	l := ledgerFrom(1, 10000)
	l.events("acme acme acme")
	april := l.month(0, "1 2 3", nil)
	l.add(system, "chain.redact", `{"target_seq":1,"reason":"Ann asked"}`) // 4
	may := l.month(4, "1a 2 3 4x", nil)
	stripped := l.month(4, "1a 2 3", nil)
	l.events("acme") // 5
	quiet := l.month(5, "1a 2 3 4x 5", nil)
	l.add(system, "chain.redact", `{"target_seq":2,"reason":"awkward"}`)
	l.add(system, "chain.redact", `{"target_seq":5,"reason":"Ann asked"}`)
	l.add(system, "chain.loss", `{"ranges":[{"first":3,"last":3,"headers":false}]}`) // 8
	l.events("other")
	june := func(picks string) file { return l.month(5, picks, nil) }
	erased := func(events string, last int64, reason string) string {
		return fmt.Sprintf("since the previous extract: the provider has erased the content of %s, last at %s (reasons given: %q)", events, at(last), reason)
	}
	short := Expect{Intact: true, Kept: "1s"}

	t.add("an erasure", may, nil, 10000, Expect{}, valid, "erased the content of 1 event, last at "+at(4))
	t.add("an erasure, unwanted", may, nil, 10000, intact, "expected", `"Ann asked"`)
	t.add("a new erasure", may, april, 10000, Expect{}, valid, erased("1 event", 4, "Ann asked"))
	t.add("a known erasure", quiet, may, 10000, intact, valid, "no new restore, recovery, erasure or loss since the previous one, but it isn't proven")
	t.add("a later start", l.extract(where(5, 6), l.head.Size, 5, "5"), may, 10000, intact, valid, "but it leaves out 3 entries of that one")
	t[len(t)-1].opts.AllowLaterStart = true
	t.add("a second erasure", june("1a 2a 3 4x 5 6x"), may, 10000, Expect{}, valid, erased("1 event", 6, "awkward"))
	t.add("a second erasure, unwanted", june("1a 2a 3 4x 5 6x"), may, 10000, intact, "expected", erased("1 event", 6, "awkward"))
	t.add("a new event, erased for a known reason", june("1a 2 3 4x 5a 7x"), may, 10000, intact, "expected", erased("1 event", 7, "Ann asked"))
	t.add("an erasure that the previous extract hid", quiet, stripped, 10000, intact, "expected", erased("1 event", 4, "Ann asked"))
	t.add("an erasure without its redaction", stripped, april, 10000, intact, "expected", "extract: 1 event has no content")
	t.add("content that was absent before", june("1a 2 3 5"), stripped, 10000, intact, valid, "no new restore")
	t.add("content that is old enough", stripped, april, 10000, short, valid, "no new restore")
	t.add("a new loss", june("1a 2 3a 4x 5 8x"), may, 10000, short, "expected", "extract: the ledger has lost the content of 1 event")
	t.add("a known loss", june("1a 2 3a 4x 5 8x"), june("1a 2 3a 4x 5 8x"), 10000, short, valid, "no new restore")
	return t
}

func ledgerCases() (t newsTable) {
	start := func(id byte, epoch uint64) (plain, steps file) {
		l := ledgerFrom(id, epoch)
		l.events("other acme") // 1 and 2
		l.begin(3, "")
		l.record() // 4
		plain = l.between("acme", 0, 3, "2 4x")
		l.appendix = &Appendix{Genesis: l.genesis()}
		return plain, l.between("acme", 0, 3, "2 4x")
	}
	plain, steps := start(1, 10000)
	again, againSteps := start(1, 20000)
	foreign, _ := start(2, 10000)
	from := func(n int64) Expect { return Expect{Workspace: "acme", From: timeOf(n, 0)} }

	t.add("the log's start", plain, nil, 10000, Expect{}, valid, "(the log began by "+at(2))
	t.add("a start before the log", steps, nil, 10000, from(-9), valid, "log began only at "+at(0))
	t.add("a start with the log", steps, nil, 10000, from(0), valid, "(the log began at "+at(0)+")")
	t.add("a start that may be before the log", plain, nil, 10000, from(1), valid, "shows that the log began before "+at(2))
	t.add("a start with the oldest entry", plain, nil, 10000, from(2), valid, "(the log began by "+at(2))
	t.add("a start that the previous extract proves", plain, steps, 10000, from(0), valid, "no new restore")
	t.add("a ledger with another name", steps, nil, 1, Expect{}, "quorum", "for another ledger, and the extract's log began at "+at(0))
	t.add("a restore or a new ledger", again, nil, 10000, Expect{}, "quorum", "or this is another ledger: the extract shows nothing older than "+at(2))
	t.add("a new ledger with the same name", againSteps, nil, 10000, Expect{}, "quorum", "extract, this is another ledger: the extract's log began at "+at(0))
	t.add("the previous extract of an old ledger", againSteps, plain, 20000, Expect{}, "previous", "epochs: this is another ledger")
	t.add("the previous extract of another chain", foreign, plain, 10000, Expect{}, "previous", "of another ledger")
	return t
}

func TestFirstLineSaysWhatIsNew(t *testing.T) {
	for _, c := range newsCases() {
		opts := optionsWith(c.previous)
		opts.Expect = c.opts.Expect
		opts.AllowLaterStart = c.opts.AllowLaterStart
		opts.Trust = c.opts.Trust
		if c.trust != 0 {
			opts.Trust = must(checkpoint.ParsePolicy([]byte(trustFile(c.trust))))
		}
		r, err := Verify(strings.NewReader(c.extract.String()), opts)
		first := fmt.Sprint(err)
		if err == nil {
			first = r.Details()[0]
		}
		if !strings.Contains(first, c.says) {
			t.Errorf("%s: %s\nlacks: %s", c.name, first, c.says)
		}
		if err != nil || r.Known == nil {
			continue
		}
		old := strings.Join(r.Known.clauses(false), "; ")
		if old != "" && (strings.Contains(first, old) || !strings.Contains(r.Details()[1], old)) {
			t.Errorf("%s: want %q only in the second line: %q", c.name, old, r.Details())
		}
	}
}
