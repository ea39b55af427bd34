package extract

import (
	"bytes"
	"crypto/ed25519"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
)

// generation is a log's key, and that of its only voter.
type generation byte

func (g generation) signers() []*checkpoint.Signer { return g.signersFor(origin) }

func (g generation) signersFor(origin string) []*checkpoint.Signer {
	key := func(n byte) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, 32)) }
	return []*checkpoint.Signer{
		must(checkpoint.NewLogSigner(origin, key(2*byte(g)))),
		must(checkpoint.NewCosigner("exonode/node/n1", key(2*byte(g)+1))),
	}
}

// step returns the step in which g names its successor.
func (g generation) step(next generation, after, size uint64) *checkpoint.Step {
	keys := next.signers()
	s := &checkpoint.Step{
		After: after, Size: size, Time: epochStart + int64(size-1)*1e9,
		Log: keys[0].Key(), Voters: [][]checkpoint.Key{{keys[1].Key()}},
	}
	for _, signer := range g.signers() {
		s.Signatures = append(s.Signatures, must(signer.SignStep(s)))
	}
	return s
}

// trust returns the trust file of a generation's first day, after some steps.
func (g generation) trust(steps ...*checkpoint.Step) *checkpoint.Policy {
	keys := g.step(g, 0, 1)
	p := &checkpoint.Policy{Size: 1, Logs: []checkpoint.PolicyLog{{Key: keys.Log}}, Quorum: checkpoint.VotersGroup}
	p = p.WithVoters(keys.Voters, 1)
	for _, s := range steps {
		p = must(p.Follow(s))
	}
	return p
}

// export returns an extract of the entries 1 and 3 that a generation has signed.
func (g generation) export(l *testLog, size, previous uint64, steps ...*checkpoint.Step) file {
	l.appendix = new(Appendix)
	for _, s := range steps {
		l.appendix.Steps = append(l.appendix.Steps, string(s.Bytes()))
	}
	l.signers = g.signers()
	return l.extract(where(0, 4, "workspace", "acme"), size, previous, "1 3")
}

func stepCases() (t newsTable) {
	add := func(name string, f, previous file, trust *checkpoint.Policy, want, says string) {
		c := optionCase{testCase{name: name, extract: f, previous: previous, want: want}, Options{Trust: trust}}
		t = append(t, newsCase{c, says})
	}
	const first, second, third, thief generation = 1, 2, 3, 4
	l := shop(1, 10)
	one := first.step(second, 0, 100)
	two := second.step(third, 100, 200)
	stolen := first.step(thief, 0, 300)
	followed := first.trust(one, two)
	today := third.export(l, 600, 0, one, two)
	may := second.export(l, 150, 0, one)

	witnessed := first.trust()
	witnessed.Witnesses = append(witnessed.Witnesses, checkpoint.PolicyWitness{Name: "outside", Key: signers(50)[1].Key()})
	witnessed.Groups = append(witnessed.Groups, checkpoint.PolicyGroup{Name: "both", Threshold: 2, Members: []string{checkpoint.VotersGroup, "outside"}})
	witnessed.Quorum = "both"

	// postdated is a short log whose entries claim to be recent.
	postdated := newLog(1)
	for range 9 {
		postdated.add("acme", "app.order", "{}", func(in *chain.SealInput) { in.Stamp += 1000e9 })
	}

	const continued = "2+0 previous 150: 2 kept, 0 earlier"
	const retired = "Only retired keys have signed this: they stopped being enough by 2023-11-14T22:14:59Z"
	add("two steps", today, nil, first.trust(), "2+0", "")
	add("steps that the trust file has", today, nil, followed, "2+0", "")
	add("steps without a trust file", today, nil, nil, "2+0", "")
	add("a further step since the previous extract", third.export(l, 600, 150, one, two), may, first.trust(), continued, "")
	add("a trust file that was followed since the previous extract", third.export(l, 600, 150), may, followed, continued, "")
	add("retired keys, in their time", first.export(l, 100, 0), nil, followed, "2+0", retired)
	add("keys that the extract itself retires", first.export(l, 50, 0, one), nil, first.trust(), "2+0", retired)
	add("stolen keys, and a customer who has seen no step", thief.export(l, 600, 0, stolen), nil, first.trust(), "2+0", "")

	add("no steps for new keys", third.export(l, 600, 0), nil, first.trust(), "quorum", "no steps lead to its keys")
	add("no witness for new keys", today, nil, witnessed, "quorum", "export --wait witnessed")
	add("the last step left out", third.export(l, 600, 0, one), nil, first.trust(), "quorum", "")
	add("the first step left out", third.export(l, 600, 0, two), nil, first.trust(), "step", "step at size 100 is missing")
	add("a step that the wrong keys have signed", thief.export(l, 600, 0, thief.step(thief, 0, 100)), nil, first.trust(), "step", "not proven")
	add("a changed step", today.edit(3, "size 100", "size 101"), nil, first.trust(), "step", "not proven")
	add("a malformed step", today.edit(3, "size 100", "size +100"), nil, nil, "format", "")
	add("retired keys, for a larger log", first.export(l, 101, 0), nil, followed, "quorum", "")
	add("retired keys, for later entries", first.export(postdated, 10, 0), nil, followed, "quorum", "")
	add("retired keys name a successor", thief.export(l, 600, 0, stolen), nil, followed, "step", "not proven")
	add("retired keys after the previous extract's step", first.export(l, 600, 150), may, first.trust(), "previous", "lacks a change of keys")
	add("another step than the previous extract's", thief.export(l, 600, 150, stolen), may, first.trust(), "previous", "lacks a change of keys")
	add("another step in front of the previous extract's", thief.export(l, 600, 150, stolen, one), may, first.trust(), "previous", "lacks a change of keys")
	return t
}

func TestVerdictNamesChangedKeys(t *testing.T) {
	c := stepCases()[0]
	r := must(Verify(strings.NewReader(c.extract.String()), c.opts))
	const want = "The keys have changed since your trust file, in 2 steps that the previous keys have signed, the last at 2023-11-14T22:16:39Z."
	if !slices.ContainsFunc(r.Details(), func(line string) bool { return strings.HasPrefix(line, want) }) {
		t.Errorf("the summary is %q", r.Details())
	}
}
