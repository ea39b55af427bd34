package runout

import (
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

const teamPolicy = `
environment: production
separation: dynamic
teams: {finance: [eve, joe]}
protect:
  - {what: refund.issue, approvals: 2, by: finance}
sign_in:
  - {issuer: "https://ci.example.com", audience: exonode, match: {sub: job}, principal: job, ttl: 1h}
`

var beginning = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// world is a folded state with a clock. ann, bob and cho govern, eve and joe are a team, shop and job submit, and olga
// operates one workspace. All but shop and job have a key, and a lasting token such as "ann00000".
type world struct {
	t     *testing.T
	state gates.State
	now   time.Time
	times []time.Time // by sequence
	uses  map[string]Use
	nodes []Node
}

func newWorld(t *testing.T) *world { return newWorldUnder(t, teamPolicy) }

func newWorldUnder(t *testing.T, text string) *world {
	w := &world{t: t, now: beginning, times: []time.Time{beginning}, uses: make(map[string]Use)}
	policy, err := policyfile.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	var grants, keys, tokens [][]byte
	for _, name := range []string{"ann", "bob", "cho"} {
		for _, role := range []gates.Role{gates.Operator, gates.Approver, gates.Legislator, gates.Judge} {
			grants = append(grants, w.json(gates.FirstGrant{Principal: name, Role: role}))
		}
	}
	grants = append(grants, w.json(gates.FirstGrant{Principal: "shop", Role: gates.Submitter}), w.json(gates.FirstGrant{Principal: "job", Role: gates.Submitter}))
	for _, name := range []string{"ann", "bob", "cho", "eve", "joe", "olga"} {
		public := publicKey(name)
		keys = append(keys, w.json(gates.FirstKey{Principal: name, PublicKey: hex.EncodeToString(public[:])}))
		tokens = append(tokens, w.json(gates.FirstToken{ID: firstToken(name), Principal: name, Hash: strings.Repeat("0", 64)}))
	}
	state, err := gates.NewState(func(p []byte) [32]byte { return chain.PolicyHash(p) }).Found(&policy, grants, keys, tokens)
	if err != nil {
		t.Fatal(err)
	}
	w.state = state.Under(&policy)
	w.act("ann", catalog.AuthGrant{Principal: "olga", Role: "operator", Scope: "workspace=shop", GrantedBy: "ann"})
	return w
}

func firstToken(name string) string { return (name + "00000000")[:8] }

func publicKey(name string) [32]byte {
	seed := make([]byte, ed25519.SeedSize)
	copy(seed, name)
	return [32]byte(ed25519.NewKeyFromSeed(seed).Public().(ed25519.PublicKey))
}

func (w *world) json(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		w.t.Fatal(err)
	}
	return b
}

// act folds an act as if it were approved.
func (w *world) act(by string, payload any) {
	w.t.Helper()
	if err := w.try(by, payload); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) try(by string, payload any) error {
	kind := catalog.KindOf(payload)
	text := w.json(payload)
	next, err := w.state.Fold(gates.Fact{
		Sequence: uint64(len(w.times)), Time: w.now.UnixNano(), Workspace: catalog.SystemWorkspace, Kind: kind,
		Subject: w.state.Subject(kind, text), Principal: by, Payload: text, Asked: true,
	})
	if err == nil {
		w.state = next
		w.times = append(w.times, w.now)
	}
	return err
}

// issue has ann issue a token, and returns its ID.
func (w *world) issue(principal string, ttl time.Duration) string {
	w.t.Helper()
	id := fmt.Sprintf("token%05d", len(w.times))
	w.act("ann", catalog.AuthTokenIssue{TokenID: id, AgentID: principal, TTLSecs: int64(ttl / time.Second), TokenHash: strings.Repeat("0", 64)})
	return id
}

// register is like issue, for a certificate.
func (w *world) register(principal string, ttl time.Duration) string {
	w.t.Helper()
	id, hash := gates.CertificateToken(fmt.Append(nil, len(w.times)))
	w.act("ann", catalog.AuthTokenIssue{TokenID: id, AgentID: principal, TTLSecs: int64(ttl / time.Second), TokenHash: hex.EncodeToString(hash[:])})
	return id
}

// signIn starts a session of the job.
func (w *world) signIn() string {
	w.t.Helper()
	id := fmt.Sprintf("token%05d", len(w.times))
	item := w.state.Policy().SignIn[0]
	hash := item.Hash()
	w.act("node:n1", catalog.GovernanceSignIn{
		TokenID: id, Principal: "job", Issuer: item.Issuer, Subject: "job", Item: hex.EncodeToString(hash[:]), TTLSecs: 3600, TokenHash: strings.Repeat("0", 64),
	})
	return id
}

func (w *world) revoke(id string) {
	w.t.Helper()
	w.act("ann", catalog.AuthTokenRevoke{TokenID: id})
}

// rotate replaces people's lasting tokens with ones that expire.
func (w *world) rotate(ttl time.Duration, names ...string) {
	w.t.Helper()
	for _, name := range names {
		w.issue(name, ttl)
		w.revoke(firstToken(name))
	}
}

// passDeadlines folds the two checkpoints by which deadlines pass.
func (w *world) passDeadlines() {
	for range 2 {
		w.act("node:n1", catalog.ChainCheckpoint{TreeSize: int64(len(w.times))})
	}
}

func (w *world) pass(d time.Duration) { w.now = w.now.Add(d) }

func (w *world) use(id string) {
	u := w.uses[id]
	if u.First.IsZero() {
		u.First = w.now
		w.succeed(id)
	}
	u.Last = w.now
	u.Unrecorded = w.now.Add(time.Second)
	w.uses[id] = u
}

// succeed notes a token's first use in the records of its principal's earlier tokens.
func (w *world) succeed(id string) {
	next, _ := w.state.Token(id)
	for _, old := range w.state.Tokens() {
		if old.Principal == next.Principal && old.Sequence < next.Sequence {
			u := w.uses[old.ID]
			u.Succeeded = w.now
			w.uses[old.ID] = u
		}
	}
}

func (w *world) input() Input {
	return Input{
		State: w.state, Now: w.now, Tokens: w.state.Tokens(), Nodes: w.nodes,
		Use:    func(t *gates.Token) Use { return w.uses[t.ID] },
		TimeOf: func(sequence uint64) time.Time { return w.times[sequence] },
	}
}

// shows checks the list. Each item is its kind, then its principal, node or subject, and "!" for a warning.
func (w *world) shows(want ...string) []Item {
	w.t.Helper()
	items := List(w.input())
	w.check(items, want...)
	return items
}

func (w *world) check(items []Item, want ...string) {
	w.t.Helper()
	var got []string
	for _, i := range items {
		name := slices.Compact(slices.DeleteFunc([]string{i.Principal, i.Node, i.Subject}, func(s string) bool { return s == "" }))
		text := strings.Join(append([]string{string(i.What)}, name[:min(len(name), 1)]...), " ")
		if i.Warning {
			text += "!"
		}
		got = append(got, text)
		if i.Problem == "" || i.Remedy == "" || i.Expires.IsZero() == (i.Limit == 0) {
			w.t.Errorf("an item needs a problem, a remedy, and either a date or an amount: %+v", i)
		}
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("after %v, the list has %q, want %q\n%+v", w.now.Sub(beginning), got, want, items)
	}
}

func (w *world) says(item Item, texts ...string) {
	w.t.Helper()
	for _, text := range texts {
		if whole := item.Problem + "\n" + item.Remedy; !strings.Contains(whole, text) {
			w.t.Errorf("%q is missing from:\n%s", text, whole)
		}
	}
}
