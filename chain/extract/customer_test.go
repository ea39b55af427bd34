package extract

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/sweeproot"
	"github.com/exonode/exonode/chain/tally"
)

// customerCase is a check with a known end.
type customerCase struct {
	optionCase
	// outcome is "ok", the doubts, or an error's code. says is a part of the summary, or of the error.
	outcome, says string
}

type customerTable []customerCase

func (t *customerTable) add(name string, f file, opts Options, outcome, says string) {
	*t = append(*t, customerCase{optionCase{testCase{name: "customer: " + name, extract: f, want: outcome}, opts}, outcome, says})
}

// provider is a log whose keys change by steps.
type provider struct {
	*talliedLog
	keys generation
	last uint64 // the newest begin
}

func newProvider(epoch uint64) *provider {
	p := &provider{talliedLog: &talliedLog{testLog: newLog(1), trees: map[uint64]*tally.Tree{}}}
	p.epoch = epoch
	p.appendix = new(Appendix)
	p.use(1)
	return p
}

// ownSigners returns the keys of a generation for the provider's origin.
func (p *provider) ownSigners(g generation) []*checkpoint.Signer {
	return g.signersFor(originOf(seedOf(p.epoch)))
}

func (p *provider) use(g generation) {
	p.keys = g
	p.signers = p.ownSigners(g)
}

func (p *provider) stepTo(g generation, size uint64, time int64) *checkpoint.Step {
	next := p.ownSigners(g)
	s := &checkpoint.Step{Size: size, Time: time, Log: next[0].Key(), Voters: [][]checkpoint.Key{{next[1].Key()}}}
	if n := len(p.appendix.Steps); n > 0 {
		s.After = must(checkpoint.ParseStep([]byte(p.appendix.Steps[n-1]))).Size
	}
	for _, signer := range p.signers {
		s.Signatures = append(s.Signatures, must(signer.SignStep(s)))
	}
	return s
}

// rotate replaces the keys, by a step with a size and a time.
func (p *provider) rotate(g generation, size uint64, time int64) {
	p.appendix.Steps = append(p.appendix.Steps, string(p.stepTo(g, size, time).Bytes()))
	p.use(g)
}

func (p *provider) trust() *checkpoint.Policy {
	keys := p.stepTo(p.keys, 1, 0)
	first := &checkpoint.Policy{Size: 1, Logs: []checkpoint.PolicyLog{{Key: keys.Log}}, Quorum: checkpoint.VotersGroup}
	return first.WithVoters(keys.Voters, 1)
}

// month records an event for each of some workspaces, and a tally.
func (p *provider) month(workspaces string) *provider {
	p.events(workspaces)
	p.last = p.head.Size
	p.begin(1, "")
	p.record()
	return p
}

// log returns a workspace's whole log. The picks lack the closing tally, which follows all others but later.
func (p *provider) log(workspace, picks string, later ...string) file {
	return p.between(workspace, 0, p.last, fmt.Sprintf("%s %dx %s", picks, p.last+1, strings.Join(later, " ")))
}

// remember returns the marks after some successful checks.
func remember(trust *checkpoint.Policy, files ...file) (marks []Mark) {
	for _, f := range files {
		marks = append(marks, *must(Verify(strings.NewReader(f.String()), Options{Trust: trust, Memory: marks})).Mark)
	}
	return marks
}

func expiryCases() (t customerTable) {
	p := newProvider(firstEpoch)
	two := Options{Trust: p.trust()}
	p.events("acme acme other") // 1 to 3
	p.add("acme", "app.order", "{}", func(in *chain.SealInput) { in.Event.Source = "erp" })
	p.add("acme", "legal.note", "{}") // 5
	p.month("acme")                   // 6, and the tally in 7 and 8
	sweep := &chain.Sweep{
		Size: 9, Clock: 1, Open: []uint64{2, 3},
		Rules: []chain.Cutoff{{What: "*", Before: epochStart + 6e9}, {What: "acme/legal.*"}, {What: "other/*", Before: epochStart + 9e9}},
		Holds: []chain.SweepHold{{ID: "erp-case", Source: "erp"}, {ID: "other-case", Workspace: "other"}},
	}
	tree := sweeproot.NewTree(sweeproot.Input{
		Header: p.add(system, chain.ExpireKind, string(sweep.Encode())).Header, Expiry: chain.NewExpiry([]*chain.Sweep{sweep}),
		Workspaces: []string{system, "acme", "other"}, Owners: map[uint64]string{2: "acme", 3: "other"},
	})
	root := func(workspace string, epoch uint64) {
		p.add(workspace, sweeproot.Kind, "{}", func(in *chain.SealInput) {
			in.Event.Source = sweeproot.Source
			in.Event.Subject = sweeproot.Statement{Sweep: 9, Epoch: epoch, Root: tree.Root()}.Subject()
		})
	}
	root(system, firstEpoch)   // 10
	root(system, firstEpoch-1) // 11
	root("acme", firstEpoch)   // 12
	plain := p.log("acme", "1a 2 4 5 6")
	t.add("an older extract with an absence", plain, two, "absent", "the content of 1 event is missing, and no erasure or expiry explains that (entry 1)")
	t.add("the same, excused", plain, Options{Trust: two.Trust, Expect: Expect{Kept: "1s"}}, "ok", "absent, as you allow")
	t.add("the same, with no period for its kind", plain, Options{Trust: two.Trust, Expect: Expect{Kept: "debug.*=1s"}}, "absent", "")
	t.add("a payload that is called withheld", p.log("acme", "1w 2 4 5 6"), two, "absent", "")
	withoutViews := slices.Collect(strings.Lines(regexp.MustCompile(`,"entry":.*`).ReplaceAllString(p.log("acme", "1w 2 4 5 6").String(), "}")))
	t.add("a log that looks like a report", withoutViews, Options{Trust: two.Trust, AllowIncomplete: true}, "absent", "")
	p.add(system, chain.LossKind, `{"ranges":[{"first":6,"last":6,"headers":false}]}`) // 13
	t.add("a recorded loss", p.log("acme", "1 2 4 5 6a", "13x"), two, "absent", "")

	p.provesExpiry = true
	p.appendix.Shares = []Share{ShareOf(tree.Prove("acme")[0])}
	honest := p.log("acme", "1a 2 4 5 6", "10x")
	const share = 8 // the line
	t.add("a proven expiry", honest, two, "ok", "The content of 1 event has expired")
	t.add("an expiry before the promised period", honest, Options{Trust: two.Trust, Expect: Expect{Kept: "1y"}}, "expected", "")
	for _, c := range []struct{ name, picks string }{
		{"an open entry", "1a 2a 4 5 6"}, {"an entry under a hold", "1a 2 4a 5 6"}, {"a kind that is kept", "1a 2 4 5a 6"}, {"a young entry", "1a 2 4 5 6a"},
	} {
		t.add("the payload of "+c.name+" removed", p.log("acme", c.picks, "10x"), two, "absent", "1 event is missing")
	}
	t.add("the share removed", slices.Delete(slices.Clone(honest), share, share+1), two, "absent", "")
	t.add("a later cut-off", honest.edit(share, `6000000000`, "7000000000"), two, "proof", "")
	t.add("a share without its open entry", honest.edit(share, `\[2\]`, "[]"), two, "proof", "")
	t.add("no root", p.log("acme", "1a 2 4 5 6"), two, "proof", "")
	t.add("a root from another epoch", p.log("acme", "1a 2 4 5 6", "11x"), two, "proof", "")
	t.add("an application's event as a root", p.log("acme", "1a 2 4 5 6", "12x"), two, "entry", "")
	t.add("a share in an earlier format", honest.edit(0, "extract/3", "extract/2+steps"), two, "entry", "")
	p.complete = nil
	selection := p.extract(where(0, 7, "workspace", "acme", "kind", "app.*"), p.head.Size, 0, "1a 2 4 6 10x")
	t.add("a selection with a proven expiry", selection, Options{Trust: two.Trust, AllowIncomplete: true}, "ok", "It is a selection")
	t.add("a selection in place of the log", selection, two, "incomplete", "nothing proves that none was left out")
	p.appendix.Shares = []Share{ShareOf(tree.Prove("other")[0])}
	t.add("another workspace's share", p.log("acme", "1a 2 4 5 6a", "10x"), two, "proof", "")
	return t
}

func memoryCases() (t customerTable) {
	// Each log has the same first month: the events 1 to 3, and a tally in 4 and 5.
	begin := func() *provider { return newProvider(firstEpoch).month("acme other acme") }
	p := begin()
	trust := p.trust()
	april := p.log("acme", "1 3")
	p.rotate(2, p.head.Size, p.head.Time)
	followed := must(trust.Follow(must(checkpoint.ParseStep([]byte(p.appendix.Steps[0])))))
	may := p.month("acme").log("acme", "1 3 6") // the tally is in 7 and 8
	neighbour := p.log("other", "2")
	p.add(system, "chain.redact", `{"target_seq":1,"reason":"asked"}`) // 9
	june := p.month("acme acme").log("acme", "1a 3 6 9x 10 11")
	marks := remember(trust, april, may)
	knows := Options{Trust: trust, Memory: marks}
	with := func(x Expect) Options { return Options{Trust: trust, Memory: marks, Expect: x} }

	t.add("a first check", may, Options{Trust: trust}, "ok",
		"The log of acme is genuine and complete up to 14 November 2023, 22:13 UTC. It has 3 events.")
	t.add("the next month", june, knows, "ok", `It has 2 new events since your last check, which reached 14 November 2023, 22:13 UTC. `+
		`The provider has erased the content of 1 further event (reasons given: "asked").`)
	t.add("the same file again", may, knows, "ok", "It ends at the same time as your last check")
	t.add("a trust file that was followed since", june, Options{Trust: followed, Memory: marks}, "ok", "2 new events")
	t.add("an older end", april, knows, "end", "pass --expect-to")
	t.add("an older end, as asked", april, with(Expect{Workspace: "acme", To: timeOf(4, 0)}), "ok", "")
	t.add("an older end, as asked without the workspace", april, with(Expect{To: timeOf(4, 0)}), "ok", "")
	t.add("another workspace", neighbour, knows, "workspace", "it is the log of other, but your earlier checks were of acme")
	t.add("another workspace, as asked", neighbour, with(Expect{Workspace: "other"}), "ok", "The log of other")
	hiding := begin()
	hiding.add(system, "chain.redact", `{"target_seq":1}`) // 6
	hiding.add(system, "chain.redact", `{"target_seq":3}`)
	sawOne := Options{Trust: trust, Memory: remember(trust, hiding.log("acme", "1 3a", "7x"))}
	t.add("an erasure that was held back", hiding.month("").log("acme", "1a 3a 6x 7x"), sawOne, "ok", "has erased the content of 2")
	period := p.between("acme", 7, p.last, "8x 10 11 13x")
	t.add("a later start", period, knows, "start", "pass --expect-from")
	t.add("a later start, as asked", period, with(Expect{From: timeOf(7, 0)}), "ok", "")
	p.appendix.Steps = nil
	t.add("a step that the memory has, removed", p.log("acme", "1a 3 6 9x 10 11"), knows, "ok", "")
	t.add("a step that is needed, removed", p.log("acme", "1a 3 6 9x 10 11"), Options{Trust: trust}, "quorum", "keep your trust file")

	thief := begin().month("acme acme").month("acme")
	forged := thief.log("acme", "1 3 6 7 10")
	t.add("retired keys, without a memory", forged, Options{Trust: trust}, "ok", "")
	t.add("retired keys", forged, knows, "quorum", "retired keys have signed it")
	thief.rotate(3, thief.head.Size, thief.head.Time)
	t.add("retired keys name a successor", thief.log("acme", "1 3 6 7 10"), knows, "step", "forged with retired keys, so keep your trust file")
	short := newProvider(firstEpoch).month("acme other")
	t.add("retired keys, before their step", short.log("acme", "1"), Options{Trust: followed}, "retired", "only retired keys have signed it")

	for _, ahead := range []struct {
		name string
		size uint64
		time int64
	}{{"a step in 2058", 6, 2_790_000_000e9}, {"a step beyond the log", 1e9, epochStart}} {
		thief = begin()
		thief.rotate(3, ahead.size, ahead.time)
		t.add(ahead.name, thief.log("acme", "1 3"), Options{Trust: trust}, "future", "keep your trust file")
	}
	thief = begin()
	thief.add("other", "app.order", "{}", func(in *chain.SealInput) { in.Stamp = 2_790_000_000e9 })
	t.add("a tally in 2058", thief.month("").log("acme", "1 3"), Options{Trust: trust}, "future", "")

	first := Options{Trust: trust, Memory: remember(trust, april)}
	changed := func(months ...string) *provider {
		p := newProvider(firstEpoch)
		for _, workspaces := range months {
			p.month(workspaces)
		}
		return p
	}
	t.add("another log of the same size", changed("acme solo acme").log("acme", "1 3"), first, "memory", "have changed")
	t.add("a changed past", changed("acme solo acme", "acme").log("acme", "1 3 6"), first, "memory", "has changed")
	t.add("a dropped event", changed("acme other other", "acme").log("acme", "1 6"), first, "memory", "has lost an event")
	late := newProvider(firstEpoch)
	late.events("acme other acme")
	late.add("acme", "app.order", "{}", func(in *chain.SealInput) { in.Stamp -= 1e8 })
	t.add("a backdated event", late.month("").log("acme", "1 3 4"), first, "memory", "has gained an event")

	recovered := begin()
	recovered.epoch++
	recovered.use(1)
	recovered.month("acme")
	next := Options{Trust: recovered.trust(), Memory: first.Memory}
	t.add("another epoch", recovered.log("acme", "1 3 6"), next, "other_log", "are all in this one")
	next.Memory = marks
	t.add("another epoch, which lacks events", recovered.log("acme", "1 3 6"), next, "other_log", "are not all in this one")
	stranger := begin()
	stranger.use(5)
	t.add("other keys for the same log", stranger.log("acme", "1 3"), Options{Trust: stranger.trust(), Memory: marks[1:]}, "other_log end", "")
	return t
}

func customerCases() customerTable { return slices.Concat(expiryCases(), memoryCases()) }

func TestCustomersCheck(t *testing.T) {
	for _, c := range customerCases() {
		r, err := Verify(strings.NewReader(c.extract.String()), c.opts)
		said := fmt.Sprint(err)
		if err == nil { // TestCases checks the errors' codes
			said = strings.Join(r.Summary(), " ")
			outcome := strings.Trim(fmt.Sprint(r.Inconclusive), "[]")
			if outcome != strings.TrimPrefix(c.outcome, "ok") || outcome != "" && r.Mark != nil {
				t.Errorf("%s: the doubts are %q, want %s; the mark is %v", c.name, outcome, c.outcome, r.Mark)
			}
		}
		if !strings.Contains(said, c.says) {
			t.Errorf("%s: %s\nlacks: %s", c.name, said, c.says)
		}
	}
}

func TestMarksHaveOnlyKeysAndHashes(t *testing.T) {
	p := newProvider(firstEpoch).month("acme")
	marks := remember(p.trust(), p.log("acme", "1"))
	var members map[string]any
	check(json.Unmarshal(must(json.Marshal(marks[0].Log)), &members))
	for name := range members {
		if !slices.Contains([]string{"workspace", "to", "next", "root", "erasure", "erasures", "expired"}, name) {
			t.Errorf("a mark has the member %s", name)
		}
	}
	if again := must(Verify(strings.NewReader(p.log("acme", "1").String()), Options{Trust: p.trust(), Memory: marks})); again.Mark != nil {
		t.Errorf("the same file leaves a second mark: %+v", again.Mark)
	}
}
