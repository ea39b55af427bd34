package fsm_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/ledgertest"
)

func TestGenesisDocument(t *testing.T) {
	g := testGenesis(t, gates.Staging)
	document, err := g.Encode()
	if err != nil {
		t.Fatal(err)
	}
	back, err := fsm.ParseGenesis(document)
	if err != nil {
		t.Fatal(err)
	}
	if back.ChainID != g.ChainID || string(back.Policy) != string(g.Policy) || !back.Created.Equal(g.Created) ||
		back.Grants == nil || back.Keys == nil {
		t.Errorf("came back as %+v", back)
	}
	if got, want := back.OriginAt(2), "exonode/"+testID.String()+"/2"; got != want {
		t.Errorf("origin %q, want %q", got, want)
	}
	back.Origin = "example.org/log"
	if got := back.OriginAt(0); got != "example.org/log/0" {
		t.Errorf("origin %q", got)
	}
}

// TestGenesisPeople checks that the document's principals exist from the first entry on, and that
// they survive encoding and decoding the state.
func TestGenesisPeople(t *testing.T) {
	g := testGenesis(t, gates.Development)
	g.Grants = []json.RawMessage{json.RawMessage(`{"principal":"eve","role":"reader"}`)}
	if g.Validate() == nil {
		t.Error("a chain that nobody operates")
	}
	g.Grants = append(g.Grants, json.RawMessage(`{"principal":"olga","role":"operator"}`))
	g.Tokens = []json.RawMessage{json.RawMessage(`{"id":"token001","principal":"eve","hash":"` + strings.Repeat("ab", 32) + `"}`)}
	document, err := g.Encode()
	if err != nil {
		t.Fatal(err)
	}
	r, h := newReplica(t, ledgertest.NewMemory()), newHistory(t)
	r.apply(h.servers("n1"), h.command(fsm.Command{Genesis: &fsm.GenesisCommand{Document: document, Node: "n1", Stamp: h.stamp, LogKey: [32]byte{2}}}))
	r = newReplica(t, r.store) // loads the encoded state
	state := r.View().Gates()
	if token, ok := state.Token("token001"); state.Open() || !ok || token.Principal != "eve" || len(state.Grants()) != 2 || !state.Has("olga", gates.Operator) {
		t.Errorf("grants %+v, tokens %+v", state.Grants(), state.Tokens())
	}
}

// TestGenesisDecides checks that a new chain must have enough principals to approve an amendment
// and a veto without the requester. Documents of older chains are still accepted.
func TestGenesisDecides(t *testing.T) {
	g := testGenesis(t, gates.Staging)
	add := func(principal string, role gates.Role) {
		g.Grants = append(g.Grants, json.RawMessage(fmt.Sprintf(`{"principal":%q,"role":%q}`, principal, role)))
	}
	add("olga", gates.Operator)
	add("anna", gates.Approver)
	add("lena", gates.Legislator)
	add("jane", gates.Judge)
	for _, more := range []gates.Role{gates.Legislator, gates.Judge} {
		if _, err := g.Encode(); !errors.Is(err, gates.ErrHolders) {
			t.Errorf("with one %s: %v", more, err)
		}
		if err := g.Validate(); err != nil {
			t.Errorf("an old document with one %s: %v", more, err)
		}
		add("nina", more)
	}
	if _, err := g.Encode(); err != nil {
		t.Errorf("with enough: %v", err)
	}
}

func TestGenesisRefuses(t *testing.T) {
	good := string(testDocument(t, gates.Production))
	edit := func(old, new string) string {
		if !strings.Contains(good, old) {
			t.Fatalf("no %q in %s", old, good)
		}
		return strings.Replace(good, old, new, 1)
	}
	for name, document := range map[string]string{
		"nothing":          "",
		"null":             "null",
		"array":            "[]",
		"cut":              good[:len(good)-2],
		"more":             good + "{}",
		"not UTF-8":        edit("test", "te\xffst"),
		"unknown field":    edit(`"format"`, `"x": 1, "format"`),
		"field twice":      edit(`"format"`, `"cluster_name": "test", "format"`),
		"deep field twice": edit(`"norm"`, `"environment": "production", "norm"`),
		"another format":   edit("exonode-genesis/1", "exonode-genesis/2"),
		"short chain id":   edit(testID.String(), testID.String()[2:]),
		"no chain id":      edit(testID.String(), strings.Repeat("0", 32)),
		"no name":          edit(`"cluster_name": "test"`, `"cluster_name": ""`),
		"long name":        edit(`"cluster_name": "test"`, `"cluster_name": "`+strings.Repeat("x", 65)+`"`),
		"no time":          edit(`"created": "2023-11-14T22:13:20Z"`, `"created": "0001-01-01T00:00:00Z"`),
		"bad time":         edit(`"created": "2023-11-14T22:13:20Z"`, `"created": 5`),
		"environments":     edit(`"environment": "production"`, `"environment": "staging"`),
		"policy":           edit(`"norm": 0.75`, `"norm": 7.5`),
		"policy's form":    edit(`"norm": 0.75`, `"norm": 0.750`),
		"grants":           edit(`"grants": []`, `"grants": {}`),
		"no keys":          edit(`"keys": []`, `"keys": null`),
	} {
		if _, err := fsm.ParseGenesis([]byte(document)); !errors.Is(err, fsm.ErrGenesis) {
			t.Errorf("%s: %v", name, err)
		}
	}
	g := testGenesis(t, gates.Production)
	g.Policy = nil
	if _, err := g.Encode(); !errors.Is(err, fsm.ErrGenesis) {
		t.Errorf("encode without a policy: %v", err)
	}
	g = testGenesis(t, gates.Production)
	g.Origin = strings.Repeat("x", 201)
	if _, err := g.Encode(); !errors.Is(err, fsm.ErrGenesis) {
		t.Errorf("encode with a long origin: %v", err)
	}
}

func TestGenesisIsEncodedInUTC(t *testing.T) {
	g := testGenesis(t, gates.Production)
	document, err := g.Encode()
	if err != nil {
		t.Fatal(err)
	}
	g.Created = g.Created.In(time.FixedZone("x", 3600))
	again, err := g.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(document), string(again)); diff != "" {
		t.Error(diff)
	}
}

// TestGenesisEpoch checks that a ledger keeps its first epoch, and that recoveries continue from
// it.
func TestGenesisEpoch(t *testing.T) {
	const epoch = 3 * fsm.EpochsPerLedger
	document := testDocument(t, gates.Development)
	r, h := newReplica(t, ledgertest.NewMemory()), newHistory(t)
	r.apply(h.servers("n1"), h.command(fsm.Command{Genesis: &fsm.GenesisCommand{Epoch: epoch, Document: document, Node: "n1", Stamp: h.stamp, LogKey: [32]byte{2}}}))
	if v := r.View(); v.Epoch() != epoch || v.CheckEpoch(epoch) == nil || v.CheckEpoch(epoch+1) != nil {
		t.Errorf("epoch %d, want %d and recoveries after it", v.Epoch(), uint64(epoch))
	}
	r.verify()
	odd := fsm.Command{Genesis: &fsm.GenesisCommand{Epoch: epoch + 1, Document: document}}
	b, err := odd.AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := new(fsm.Command).UnmarshalBinary(b); !errors.Is(err, fsm.ErrCommand) {
		t.Errorf("a first epoch that leaves no room for recoveries: %v", err)
	}
}
