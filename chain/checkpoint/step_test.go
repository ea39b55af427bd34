package checkpoint_test

import (
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/chain/checkpoint"
)

// signers returns a signer per letter. A capital is a key of the log, "w" is an outside witness, and any other letter is a voter.
func signers(t *testing.T, letters string) (list []*checkpoint.Signer) {
	t.Helper()
	for _, c := range []byte(letters) {
		switch {
		case c < 'a':
			list = append(list, logSigner(t, origin, c))
		case c == 'w':
			list = append(list, cosigner(t, "witness.example", c))
		default:
			list = append(list, cosigner(t, "exonode/node/"+string(c), c))
		}
	}
	return list
}

// timeAt is the time of the last of size entries.
func timeAt(size uint64) int64 { return (signedAt + int64(size)) * 1e9 }

// unsignedStep names some keys, of which the first is the log's.
func unsignedStep(t *testing.T, after, size uint64, keys string) *checkpoint.Step {
	t.Helper()
	all := signers(t, keys)
	s := &checkpoint.Step{After: after, Size: size, Time: timeAt(size), Log: all[0].Key()}
	for _, voter := range all[1:] {
		s.Voters = append(s.Voters, []checkpoint.Key{voter.Key()})
	}
	return s
}

func signStep(t *testing.T, s *checkpoint.Step, by ...*checkpoint.Signer) string {
	t.Helper()
	for _, signer := range by {
		s.Signatures = append(s.Signatures, must(signer.SignStep(s))(t))
	}
	return string(s.Bytes())
}

// trustFile is what a cluster with some keys exports at a size.
func trustFile(t *testing.T, size uint64, keys string, threshold int) string {
	t.Helper()
	s := unsignedStep(t, 0, size, keys)
	p := checkpoint.Policy{Size: size, Logs: []checkpoint.PolicyLog{{Key: s.Log}}, Quorum: checkpoint.VotersGroup}
	return p.WithVoters(s.Voters, threshold).String()
}

// withWitness makes a trust file require the outside witness too.
func withWitness(t *testing.T, file string) string {
	t.Helper()
	key := signers(t, "w")[0].Key()
	return strings.Replace(file, "quorum cluster\n", "witness outside "+key.String()+"\ngroup both 2 cluster outside\nquorum both\n", 1)
}

// stepCase is an element of testdata/steps.json.
type stepCase struct {
	Name  string   `json:"name"`
	Trust string   `json:"trust"`
	Steps []string `json:"steps"`
	// Followed is the trust file after the steps. It is empty if a verifier must refuse them.
	Followed string     `json:"followed,omitempty"`
	Notes    []noteCase `json:"notes,omitempty"`

	// keys, threshold and retired describe Followed. refusal is a part of the error instead.
	keys      string
	threshold int
	retired   int
	refusal   string
}

type noteCase struct {
	Name string `json:"name"`
	Note string `json:"note"`
	// Newest is the latest time of the proven entries.
	Newest int64 `json:"newest,string"`
	// Result is "current", "retired" or "refused".
	Result string `json:"result"`
}

func stepCases(t *testing.T) []stepCase {
	step := func(after, size uint64, keys, by string) string {
		return signStep(t, unsignedStep(t, after, size, keys), signers(t, by)...)
	}
	note := func(name string, size uint64, newest int64, by, result string) noteCase {
		n := &checkpoint.Note{Checkpoint: testCheckpoint()}
		n.Checkpoint.Size = size
		for _, s := range signers(t, by) {
			n.Add(must(s.Sign(&n.Checkpoint, signedAt))(t))
		}
		return noteCase{name, string(n.Bytes()), newest, result}
	}
	first := trustFile(t, 10, "Aabc", 2)
	formed := step(0, 8, "Aabc", "Aabc")
	added := step(8, 100, "Aabcd", "Aabd")
	removed := step(100, 200, "Abcd", "Abcd")
	rotated := step(200, 300, "Bbcd", "BAbc")
	replaced := step(300, 400, "Befg", "Bbcef")
	history := []string{formed, added, removed, rotated, replaced}

	foreign := unsignedStep(t, 0, 500, "Axyz")
	foreign.Log = logSigner(t, "exonode/e0e1e2e30405060708090a0b0c0d0e0f/1", 'A').Key()
	impostor := unsignedStep(t, 8, 100, "Aabc")
	impostor.Voters[2][0] = cosigner(t, "exonode/node/c", 'w').Key()
	dual := unsignedStep(t, 8, 100, "Aabc")
	dual.Voters[0] = append(dual.Voters[0], mldsaCosigner(t, "exonode/node/a", 3).Key())
	outside := signers(t, "w")[0].Key()
	inside := strings.Replace(first, "group cluster 2 a b c", "witness outside "+outside.String()+"\ngroup cluster 2 a b c outside", 1)
	forged := unsignedStep(t, 8, 100, "Aabcd")
	signStep(t, forged, signers(t, "Aabc")...)
	forged.Signatures[3].Bytes[0] ^= 1

	return []stepCase{
		{Name: "every key is replaced", Trust: first, Steps: history, keys: "Befg", threshold: 2, retired: 4, Notes: []noteCase{
			note("current keys", 900, timeAt(900), "Bef", "current"),
			note("current keys, for old entries", 50, timeAt(50), "Bef", "current"),
			note("the first keys, in their time", 50, timeAt(50), "Aab", "retired"),
			note("the first keys, at their step", 100, timeAt(100), "Aab", "retired"),
			note("the first keys, one entry later", 101, timeAt(100), "Aab", "refused"),
			note("the first keys, a nanosecond later", 50, timeAt(100)+1, "Aab", "refused"),
			note("too few retired keys", 50, timeAt(50), "Aa", "refused"),
			note("the previous keys, in their time", 350, timeAt(350), "Bcd", "retired"),
			note("a retired log key with later voters", 350, timeAt(350), "Acd", "refused"),
			note("a retired log key with the current voters", 50, timeAt(50), "Aef", "refused"),
		}},
		{Name: "a step with the same keys retires none", Trust: first, Steps: []string{step(8, 20, "Aabc", "Aab")}, keys: "Aabc", threshold: 2},
		{Name: "a file from the middle of a change", Trust: trustFile(t, 299, "Bbcd", 2), Steps: history[:4], keys: "Bbcd", threshold: 2},
		{Name: "a first step after an upgrade", Trust: first, Steps: []string{step(0, 900, "Bbcd", "BAbcd")}, keys: "Bbcd", threshold: 2, retired: 1},
		{Name: "a voter adds an ML-DSA key", Trust: first, Steps: []string{signStep(t, dual, signers(t, "Aab")...)}, keys: "Aabc", threshold: 2},
		{Name: "retired keys can't go back", Trust: first, Steps: []string{added, step(8, 90, "Xxyz", "Aab")}, keys: "Aabcd", threshold: 3, retired: 1},
		{Name: "a step of another epoch", Trust: first, Steps: []string{signStep(t, foreign, signers(t, "abc")...)}, keys: "Aabc", threshold: 2},
		{Name: "a file without a size", Trust: trustFile(t, 0, "Aabc", 2), Steps: history, keys: "Aabc", threshold: 2},
		{Name: "all voters stay required", Trust: trustFile(t, 10, "Aabc", 3), Steps: []string{step(8, 100, "Aabcd", "Aabcd")}, keys: "Aabcd", threshold: 4, retired: 1},
		{Name: "an outside witness stays required", Trust: withWitness(t, first), Steps: history, keys: "Befg", threshold: 2, retired: 4, Notes: []noteCase{
			note("current keys alone", 900, timeAt(900), "Befg", "refused"),
			note("current keys and the witness", 900, timeAt(900), "Befw", "current"),
			note("retired keys alone", 50, timeAt(50), "Aabc", "refused"),
			note("retired keys and the witness", 50, timeAt(50), "Aabw", "retired"),
		}},

		{Name: "a step is left out", Trust: first, Steps: []string{formed, removed}, refusal: "step at size 100 is missing"},
		{Name: "steps are swapped", Trust: first, Steps: []string{removed, added}, refusal: "step at size 100 is missing"},
		{Name: "one voter signs", Trust: first, Steps: []string{step(8, 100, "Aaxy", "Aaxy")}, refusal: "not enough signatures"},
		{Name: "the voters lack the log's key", Trust: first, Steps: []string{step(8, 100, "Xabc", "Xabc")}, refusal: "no log in the trust file signed this step"},
		{Name: "retired keys sign a later step", Trust: first, Steps: append(slices.Clone(history), step(400, 500, "Xxyz", "ABabcd")), refusal: "not enough signatures"},
		{Name: "too few for a raised threshold", Trust: trustFile(t, 10, "Aabc", 3), Steps: []string{added}, refusal: "not enough signatures"},
		{Name: "the time was changed", Trust: first, Steps: []string{strings.Replace(added, "time 1", "time 2", 1)}, refusal: "invalid signature"},
		{Name: "a spare signature is invalid", Trust: first, Steps: []string{string(forged.Bytes())}, refusal: "invalid signature"},
		{Name: "a voter has the witness's key", Trust: withWitness(t, first), Steps: []string{signStep(t, impostor, signers(t, "Aab")...)}, refusal: "same key"},
		{Name: "a witness is among the voters", Trust: inside, Steps: []string{added}, refusal: `"outside" is not one voter`},

		{Name: "another label", Trust: first, Steps: []string{strings.Replace(formed, "v1", "v2", 1)}, refusal: "want a step"},
		{Name: "a leading zero", Trust: first, Steps: []string{strings.Replace(formed, "size 8", "size 08", 1)}, refusal: "leading zeroes"},
		{Name: "a misnamed line", Trust: first, Steps: []string{strings.Replace(formed, "\nvoter", "\nvetoer", 1)}, refusal: "wrong names"},
		{Name: "a step follows itself", Trust: first, Steps: []string{step(8, 8, "Aabc", "Aab")}, refusal: "claims to follow"},
		{Name: "a voter is listed twice", Trust: first, Steps: []string{step(8, 100, "Aaab", "Aab")}, refusal: "ascending order"},
		{Name: "a voter isn't a node", Trust: first, Steps: []string{step(8, 100, "Aabw", "Aab")}, refusal: "names that start with"},
		{Name: "no voter", Trust: first, Steps: []string{step(8, 100, "A", "Aab")}, refusal: "want a step"},
	}
}

func followAll(p *checkpoint.Policy, steps []string) (*checkpoint.Policy, error) {
	for _, text := range steps {
		s, err := checkpoint.ParseStep([]byte(text))
		if err != nil {
			return nil, err
		}
		if p, err = p.Follow(s); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// check runs a case, and sets its Followed.
func (c *stepCase) check(t *testing.T) {
	trust := must(checkpoint.ParsePolicy([]byte(c.Trust)))(t)
	before := trust.String()
	followed, err := followAll(trust, c.Steps)
	if trust.String() != before {
		t.Error("following has changed the first policy")
	}
	if c.refusal != "" {
		if err == nil || !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("error %v, want one with %q", err, c.refusal)
		}
		return
	}
	c.Followed = must(followed, err)(t).String()
	p := must(checkpoint.ParsePolicy([]byte(c.Followed)))(t)
	want := must(checkpoint.ParsePolicy([]byte(trustFile(t, 1, c.keys, c.threshold))))(t)
	voters := slices.DeleteFunc(p.VoterKeys(), func(k checkpoint.Key) bool { return k.Type != checkpoint.Cosigner })
	hasGroup := slices.ContainsFunc(p.Groups, func(g checkpoint.PolicyGroup) bool { return cmp.Equal(g, want.Groups[len(want.Groups)-1]) })
	if !cmp.Equal(p.Logs, want.Logs) || !cmp.Equal(voters, want.VoterKeys()) || !hasGroup || len(p.Retired) != c.retired {
		t.Errorf("want %d of the keys %s, and %d retired sets:\n%s", c.threshold, c.keys, c.retired, c.Followed)
	}
	for _, n := range c.Notes {
		n.check(t, p)
	}
}

func (c *noteCase) check(t *testing.T, p *checkpoint.Policy) {
	note := must(checkpoint.ParseNote([]byte(c.Note)))(t)
	by, err := p.VerifyPast(note, c.Newest)
	result := "current"
	switch {
	case errors.Is(err, checkpoint.ErrQuorum):
		result = "refused"
	case must(by, err)(t).Retired != nil:
		result = "retired"
	}
	if result != c.Result {
		t.Errorf("%s: %s, want %s", c.Name, result, c.Result)
	}
	if _, err := p.Verify(note); (err == nil) != (c.Result == "current") {
		t.Errorf("%s: Verify returns %v, but must accept just the current keys", c.Name, err)
	}
}

func TestSteps(t *testing.T) {
	cases := stepCases(t)
	for i := range cases {
		t.Run(cases[i].Name, cases[i].check)
	}
	vector := append(must(json.MarshalIndent(cases, "", " "))(t), '\n')
	const file = "testdata/steps.json"
	if *update {
		if err := os.WriteFile(file, vector, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff(string(must(os.ReadFile(file))(t)), string(vector)); diff != "" {
		t.Errorf("%s is out of date; run the test with -update:\n%s", file, diff)
	}
}

// TestStepWithMLDSA checks that a voter's second key can sign a step in place of its first.
func TestStepWithMLDSA(t *testing.T) {
	second := mldsaCosigner(t, "exonode/node/a", 3)
	withKey := unsignedStep(t, 0, 20, "Aa")
	withKey.Voters[0] = append(withKey.Voters[0], second.Key())
	steps := []string{
		signStep(t, withKey, signers(t, "Aa")...),
		signStep(t, unsignedStep(t, 20, 30, "Ab"), signers(t, "A")[0], second),
	}
	first := must(checkpoint.ParsePolicy([]byte(trustFile(t, 10, "Aa", 1))))(t)
	if p := must(followAll(first, steps))(t); p.Size != 30 {
		t.Errorf("the steps lead to\n%s", p)
	}
}

// TestEveryChangeOfAStepIsRefused changes each byte of a step that has no spare signature.
func TestEveryChangeOfAStepIsRefused(t *testing.T) {
	first := must(checkpoint.ParsePolicy([]byte(trustFile(t, 10, "Aabc", 2))))(t)
	step := []byte(signStep(t, unsignedStep(t, 8, 100, "Aabd"), signers(t, "Aab")...))
	for i := range step {
		changed := slices.Clone(step)
		changed[i] ^= 1
		if p, err := followAll(first, []string{string(changed)}); err == nil && p != first {
			t.Errorf("a step with byte %d changed is taken:\n%s", i, changed)
		}
	}
}

func TestMalformedRetiredKeys(t *testing.T) {
	keys := unsignedStep(t, 0, 1, "Aa")
	log := keys.Log.String()
	voter := keys.Voters[0][0].String()
	otherLog := logSigner(t, "elsewhere.example", 'B').Key()
	for _, line := range []string{
		"5 6",
		"5 -6 1 " + log + " " + voter,
		"5 6 0 " + log + " " + voter,
		"5 6 2 " + log + " " + voter,
		"5 6 1 " + voter,
		"5 6 2 " + log + " " + voter + " " + voter,
		"5 6 1 " + log + " " + voter[:30],
		"5 6 1 " + log + " " + otherLog.String() + " " + voter,
	} {
		_, err := checkpoint.ParsePolicy([]byte("quorum none\n# exonode retired " + line + "\n"))
		if !errors.Is(err, checkpoint.ErrFormat) || !strings.Contains(err.Error(), "line 2") {
			t.Errorf("%s: %v", line, err)
		}
	}
}
