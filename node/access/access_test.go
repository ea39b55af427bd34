//level:full
//race:gate

package access

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

const (
	goodToken = "exo_goodtoken_00112233445566778899aabbccddeeff"
	lateToken = "exo_latetoken_00112233445566778899aabbccddeeff"
)

// began is the time at which a watched access starts.
var began = time.Date(2026, 7, 1, 0, 0, 0, 0, time.UTC)

// watched is an access together with what it recorded. Its chain makes olga an operator.
type watched struct {
	*Access
	now     time.Time
	records []string
}

func newWatched(t *testing.T, logged []string, more ...gates.FirstToken) *watched {
	t.Helper()
	w := &watched{now: began}
	first := func(text string, expires int64) json.RawMessage {
		id, secret, ok := SplitToken(text)
		if !ok {
			t.Fatalf("%s is no token", text)
		}
		hash := gates.TokenHash(id, secret)
		b, err := json.Marshal(gates.FirstToken{ID: id, Principal: "olga", Hash: fmt.Sprintf("%x", hash), Expires: expires})
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	policy, err := gates.BuiltIn(gates.Development)
	if err != nil {
		t.Fatal(err)
	}
	policy.ReadLogging = logged
	g := fsm.Genesis{
		Format: fsm.GenesisFormat, ChainID: chain.ID{1}, ClusterName: "test", Created: w.now, Environment: "development", Policy: policy.Encode(),
		Grants: []json.RawMessage{json.RawMessage(`{"principal":"olga","role":"operator"}`)},
		Tokens: []json.RawMessage{first(goodToken, 0), first(lateToken, w.now.Add(time.Hour).UnixNano())},
	}
	for _, first := range more {
		b, err := json.Marshal(first)
		if err != nil {
			t.Fatal(err)
		}
		g.Tokens = append(g.Tokens, b)
	}
	document, err := g.Encode()
	if err != nil {
		t.Fatal(err)
	}
	store := ledgertest.NewMemory()
	machine, err := fsm.New(fsm.Config{Store: store, Staging: store, ChainID: g.ChainID, NodeID: "n1", Fatal: func(err error) { t.Error(err) }, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	w.Access = New(Config{
		Tokens: listedTokens{},
		View:   machine.View, Now: func() time.Time { return w.now }, Log: slog.New(slog.DiscardHandler), Waiting: func() (string, string) { return "for the cluster", "" },
		Record: func(kind, cause, subject string, payload any) error {
			b, err := json.Marshal(payload)
			w.records = append(w.records, kind+" "+string(b))
			return err
		},
	})
	w.soon = make(chan attempt, 2)
	if _, err := w.Identify(goodToken); api.CodeOf(err) != api.NotReady || w.Rights().Has("olga", "operator") || w.Open() {
		t.Errorf("before the node knows its chain: %v", err)
	}
	command, err := (&fsm.Command{Genesis: &fsm.GenesisCommand{Document: document, Node: "n1", Stamp: w.now.UnixNano(), LogKey: [32]byte{2}}}).AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	servers := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "n1.i1", Address: "n1"}}})
	machine.ApplyBatch([]*raft.Log{{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: servers}, {Index: 2, Term: 1, Type: raft.LogCommand, Data: command}})
	return w
}

// listedTokens knows only the tokens of the folded state.
type listedTokens struct{}

func (listedTokens) Lookup(state gates.State, id string) (gates.Token, bool)   { return state.Token(id) }
func (listedTokens) Presented(gates.Token, *x509.Certificate, bool, time.Time) {}

func TestIdentify(t *testing.T) {
	w := newWatched(t, nil)
	caller, err := w.Identify(goodToken)
	if want := (nodeapi.Caller{Principal: "olga", Credential: "token:goodtoken", Token: goodToken}); err != nil || caller != want {
		t.Errorf("%+v, %v", caller, err)
	}
	if _, err := w.Identify(lateToken); err != nil {
		t.Error(err)
	}
	w.now = w.now.Add(time.Hour)
	for name, token := range map[string]nodeapi.Secret{
		"none": "", "no token": "olga", "expired": lateToken, "unknown": "exo_notthere1_00112233445566778899aabbccddeeff",
		"another's secret": "exo_goodtoken_ffeeddccbbaa99887766554433221100", "short": "exo_goodtoken_00",
	} {
		_, err := w.Identify(token)
		if api.CodeOf(err) != api.Unauthorized || token != "" && strings.Contains(err.Error(), string(token)) {
			t.Errorf("%s: %v", name, err)
		}
	}
	w.cfg.Anonymous = "olga"
	if caller, err := w.Identify(""); err != nil || caller.Principal != "olga" {
		t.Errorf("for development: %+v, %v", caller, err)
	}
}

// TestRejectedRecordsAreCounted checks that the counts in the chain add up to the rejected records.
func TestRejectedRecordsAreCounted(t *testing.T) {
	w := newWatched(t, nil)
	expect := func(want ...string) {
		t.Helper()
		for i, rest := range want {
			want[i] = `auth.decision {"principal":"olga","method":"otlp","resource":"records","allowed":false,` + rest + "}"
		}
		if !slices.Equal(w.records, want) {
			t.Errorf("recorded %s, want %s", w.records, want)
		}
		w.records = nil
	}
	olga := nodeapi.Caller{Principal: "olga"}
	w.RecordDroppedLogs(olga, "otlp", api.BadField, 5)
	w.RecordDroppedLogs(olga, "otlp", api.UnknownKind, 1)
	w.RecordDroppedLogs(olga, "otlp", api.BadField, 3)
	w.RecordDroppedLogs(olga, "otlp", api.BadField, 1)
	expect(`"reason":"bad_field","count":5`, `"reason":"unknown_kind","count":1`)
	w.flush()
	expect(`"reason":"bad_field","count":4`)
	w.flush()
	expect()
}

// TestRefusedSignInRecordsNoClaim checks also the message of a leader that sends no reason.
func TestRefusedSignInRecordsNoClaim(t *testing.T) {
	for reason, want := range map[api.Reason]string{api.IdentityNotAccepted: "identity_not_accepted", "": "unauthorized"} {
		w := newWatched(t, nil)
		refusal := &api.Error{Code: api.Unauthorized, Reason: reason, Message: `its claim email is "zoe@example.com"`}
		if err := w.RecordUnauthorized(nodeapi.Caller{Credential: "oidc"}, "192.0.2.1", refusal); !strings.Contains(err.Error(), "zoe@") {
			t.Errorf("the caller gets %v", err)
		}
		if len(w.records) != 1 || strings.Contains(w.records[0], "zoe") || !strings.Contains(w.records[0], `"reason":"`+want+`"`) {
			t.Errorf("recorded %s, want only the reason %s", w.records, want)
		}
	}
}

// certified returns a certificate for a key that is valid for one hour from the given time.
func certified(t *testing.T, key ed25519.PrivateKey, from time.Time) nodeapi.Secret {
	t.Helper()
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: from, NotAfter: from.Add(time.Hour)}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return nodeapi.Secret(der)
}

// TestIdentifyCertificate checks that a certificate's key identifies the caller, as long as the
// key's token and the certificate are valid. The leader must come to the same result.
func TestIdentifyCertificate(t *testing.T) {
	var keys []ed25519.PrivateKey
	var tokens []gates.FirstToken
	for i := range 3 {
		key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(i)}, ed25519.SeedSize))
		public, err := x509.MarshalPKIXPublicKey(key.Public())
		if err != nil {
			t.Fatal(err)
		}
		id, hash := gates.CertificateToken(public)
		keys = append(keys, key)
		tokens = append(tokens, gates.FirstToken{ID: id, Principal: "olga", Hash: fmt.Sprintf("%x", hash)})
	}
	tokens[1].Expires = began.Add(time.Minute).UnixNano()
	w := newWatched(t, nil, tokens[:2]...)
	olga := nodeapi.Caller{Principal: "olga", Credential: "mtls:" + tokens[0].ID}
	w.now = began.Add(time.Minute)
	for name, test := range map[string]struct {
		shown nodeapi.Secret
		want  string // part of the error; "" if it is accepted
		// credential is what a refusal tells about the caller.
		credential string
	}{
		"registered":     {certified(t, keys[0], began), "", ""},
		"renewed":        {certified(t, keys[0], began.Add(time.Second)), "", ""},
		"over":           {certified(t, keys[0], began.Add(-time.Hour)), "is not valid yet", olga.Credential},
		"not yet":        {certified(t, keys[0], began.Add(time.Hour)), "is not valid yet", olga.Credential},
		"expired token":  {certified(t, keys[1], began), "the certificate has expired", "mtls:" + tokens[1].ID},
		"not registered": {certified(t, keys[2], began), "the certificate is unknown or revoked", "mtls"},
	} {
		caller, err := w.Identify(test.shown)
		again := w.Recheck(olga, test.shown)
		if test.want == "" {
			if want := (nodeapi.Caller{Principal: "olga", Credential: olga.Credential, Token: test.shown}); err != nil || again != nil || caller != want {
				t.Errorf("%s: %+v, %v, %v", name, caller, err, again)
			}
			continue
		}
		if api.CodeOf(err) != api.Unauthorized || !strings.Contains(err.Error(), test.want) || api.CodeOf(again) != api.Unauthorized || caller.Credential != test.credential {
			t.Errorf("%s: %+v, %v, %v", name, caller, err, again)
		}
	}
	if err := w.Recheck(nodeapi.Caller{Principal: "jane", Credential: olga.Credential}, certified(t, keys[0], began)); api.CodeOf(err) != api.Unauthorized {
		t.Errorf("another's name: %v", err)
	}
	if err := w.RecordUnauthorized(nodeapi.Caller{Credential: "mtls"}, "192.0.2.1", &api.Error{Code: api.Unauthorized}); err == nil || !strings.Contains(w.records[0], `"method":"mtls"`) {
		t.Errorf("%v; recorded %s", err, w.records)
	}
}

// TestLeaderAsksAgain checks that no member can act for a caller without that caller's token,
// or as a node.
func TestLeaderAsksAgain(t *testing.T) {
	w := newWatched(t, nil)
	olga := nodeapi.Caller{Principal: "olga", Credential: "token:goodtoken"}
	if err := w.Recheck(olga, goodToken); err != nil {
		t.Error(err)
	}
	for name, test := range map[string]struct {
		caller nodeapi.Caller
		token  nodeapi.Secret
	}{
		"no token":      {olga, ""},
		"another name":  {nodeapi.Caller{Principal: "jane", Credential: "token:goodtoken"}, goodToken},
		"a node":        {nodeapi.Caller{Principal: fsm.NodePrincipal("n2")}, ""},
		"another token": {olga, lateToken},
	} {
		if err := w.Recheck(test.caller, test.token); api.CodeOf(err) != api.Unauthorized {
			t.Errorf("%s: %v", name, err)
		}
	}
	open := &Access{cfg: Config{Open: true}}
	if err := open.Recheck(nodeapi.Caller{Principal: "local"}, ""); err != nil {
		t.Errorf("in an open chain: %v", err)
	}
	if err := open.Recheck(nodeapi.Caller{Principal: fsm.NodePrincipal("n1")}, ""); api.CodeOf(err) != api.Unauthorized {
		t.Errorf("a node, in an open chain: %v", err)
	}
}

// TestAttemptsAreFolded checks that the first attempt of a kind is recorded at once, and that
// repetitions share an entry. A flood of different attempts must not fill the chain.
func TestAttemptsAreFolded(t *testing.T) {
	w := newWatched(t, nil)
	refused := &api.Error{Code: api.Unauthorized, Message: "no"}
	for i := range 150 {
		err := w.RecordUnauthorized(nodeapi.Caller{Credential: "token"}, "192.0.2.1", refused)
		if want := api.Unauthorized; i < maxRefused && api.CodeOf(err) != want {
			t.Fatalf("request %d: %v", i, err)
		} else if i >= maxRefused && api.CodeOf(err) != api.QueueFull {
			t.Fatalf("request %d: %v", i, err)
		}
	}
	if _, err := w.Identify(goodToken); err != nil {
		t.Errorf("a good token is held up: %v", err)
	}
	if err := w.RecordUnauthorized(nodeapi.Caller{Credential: "token"}, "192.0.2.2", refused); err != refused {
		t.Errorf("another host is told to wait: %v", err)
	}
	w.flush()
	want := []string{
		`auth.attempt {"principal":"","success":false,"method":"token","remote":"192.0.2.1","reason":"no"}`,
		`auth.attempt {"principal":"","success":false,"method":"token","remote":"192.0.2.2","reason":"no"}`,
		`auth.attempt {"principal":"","success":false,"method":"token","remote":"192.0.2.1","reason":"no","count":149}`,
	}
	if !slices.Equal(w.records, want) {
		t.Errorf("recorded %s", strings.Join(w.records, "\n"))
	}
	w.records = nil
	for i := range 1000 {
		w.RecordRefusedAct(nodeapi.Caller{Principal: "olga"}, catalog.KindAuthGrant, fmt.Sprint(i), refused)
	}
	// Attempts by another method or principal are still recorded separately.
	w.RecordRefusedAct(nodeapi.Caller{Principal: "olga"}, catalog.KindAuthRevoke, "judge", refused)
	w.RecordRefusedAct(nodeapi.Caller{Principal: "jane"}, catalog.KindAuthGrant, "jane", refused)
	w.RecordDeniedEvent(pipeline.Denial{Principal: "olga", Workspace: "payments", Kind: "tool.execute", Gate: "tool.execute", Reasons: "tool.rate"})
	w.RecordDeniedEvent(pipeline.Denial{Principal: "olga"})
	w.flush()
	for _, want := range []string{
		`auth.decision {"principal":"olga","method":"auth.revoke","resource":"judge","allowed":false,"reason":"no"}`,
		`auth.decision {"principal":"jane","method":"auth.grant","resource":"jane","allowed":false,"reason":"no"}`,
		`auth.decision {"principal":"olga","method":"tool.execute","resource":"payments tool.execute","allowed":false,"reason":"tool.rate"}`,
		`auth.decision {"principal":"olga","method":"submit","resource":"","allowed":false,"reason":"denied too often: not decided"}`,
	} {
		i := slices.Index(w.records, want)
		if i < 0 {
			t.Fatalf("not on record: %s", want)
		}
		w.records = slices.Delete(w.records, i, i+1)
	}
	if len(w.records) != maxAttempts+2 || !strings.Contains(w.records[maxAttempts+1], `"principal":"olga","method":"auth.grant","resource":"","allowed":false,"reason":"various","count":967`) {
		t.Errorf("%d records, the last %s", len(w.records), w.records[len(w.records)-1])
	}
	w.records = nil
	w.RecordRefusedAct(nodeapi.Caller{Principal: "olga"}, catalog.KindAuthGrant, "x", &api.Error{Code: api.Escalated, HasSequence: true})
	w.RecordRefusedAct(nodeapi.Caller{Principal: "olga"}, catalog.KindAuthGrant, "x", &api.Error{Code: api.NoLeader})
	w.RecordRefusedAct(nodeapi.Caller{Principal: "olga"}, catalog.KindGovernancePermit, "x", &api.Error{Code: api.GateDenied})
	if len(w.records) != 0 {
		t.Errorf("recorded %s", w.records)
	}
	w.RecordOperation(nodeapi.Caller{Principal: "olga"}, catalog.KindClusterTransfer, "n2")
	w.flush()
	if want := []string{`auth.decision {"principal":"olga","method":"cluster.transfer","resource":"n2","allowed":true,"reason":"done"}`}; !slices.Equal(w.records, want) {
		t.Errorf("recorded %s, want %s", w.records, want)
	}
}

// TestRefusedEventsAreFolded checks that a flood of refused events creates only a few entries,
// even if each event has a different kind.
func TestRefusedEventsAreFolded(t *testing.T) {
	w := newWatched(t, nil)
	for i := range 1000 {
		kind := fmt.Sprintf("my.kind%d", i)
		for range 2 {
			w.RecordDeniedEvent(pipeline.Denial{Principal: "olga", Workspace: "w", Kind: kind, Reasons: "no " + kind})
		}
	}
	if len(w.records) != 0 {
		t.Errorf("who submits waits for the disk: %s", w.records)
	}
	w.flush()
	if first := `auth.decision {"principal":"olga","method":"submit","resource":"w my.kind0","allowed":false,"reason":"no my.kind0"}`; w.records[0] != first {
		t.Errorf("recorded %s, want %s", w.records[0], first)
	}
	total := 0
	for _, r := range w.records {
		var counted struct{ Count int }
		if err := json.Unmarshal([]byte(strings.TrimPrefix(r, "auth.decision ")), &counted); err != nil {
			t.Fatal(err)
		}
		total += max(1, counted.Count)
	}
	if len(w.records) > 2*maxAttempts || total != 2000 {
		t.Errorf("%d entries stand for %d refusals:\n%s", len(w.records), total, strings.Join(w.records, "\n"))
	}
}

// TestReadsAreOnRecord checks that reads are recorded for the workspaces that the policy names.
// Reading these records must not create new ones.
func TestReadsAreOnRecord(t *testing.T) {
	type read struct {
		header []byte
		about  string
	}
	entry := func(workspace, kind, about string) read {
		event := chain.Event{Workspace: workspace, Source: "test", ID: "1", Kind: kind, Payload: []byte("{}"), ContentType: "application/json", Salt: new([chain.SaltSize]byte)}
		sealed, err := chain.Seal(&chain.SealInput{ChainID: chain.ID{1}, Stamp: 1, Event: &event, Principal: "x", SealingNode: "n1"})
		if err != nil {
			t.Fatal(err)
		}
		return read{sealed.Record.Header, about}
	}
	show := func(w *watched, who string, r read) {
		w.Shown(who, r.header, func(*chain.Header) string { return r.about })
	}
	payments, other := entry("payments", "agent.exit", "payments"), entry("other", "agent.exit", "other")
	denied := entry("system", catalog.KindGovernanceDeny, "payments")
	for _, test := range []struct {
		logged []string
		reads  []read
		want   []string
	}{
		{nil, []read{payments, denied}, nil},
		{[]string{"payments"}, []read{other}, nil},
		{[]string{"payments"}, []read{payments, other, payments, denied}, []string{`payments`, `payments 2`}},
		{[]string{"payments", "system"}, []read{denied}, []string{`system`, `payments`}},
		{[]string{"system"}, []read{entry("system", catalog.KindAuthDecision, "system")}, nil},
	} {
		w := newWatched(t, test.logged)
		for _, r := range test.reads {
			show(w, "olga", r)
		}
		if len(w.records) != 0 {
			t.Errorf("who reads writes to the disk: %s", w.records)
		}
		w.flush()
		w.flush() // nothing is left
		var want []string
		for _, text := range test.want {
			workspace, count, more := strings.Cut(text, " ")
			if more {
				count = `,"count":` + count
			}
			want = append(want, `auth.decision {"principal":"olga","method":"read","resource":"`+workspace+`","allowed":true,"reason":"read_logging"`+count+`}`)
		}
		if !slices.Equal(w.records, want) {
			t.Errorf("%v: recorded %s, want %s", test.logged, w.records, want)
		}
	}
	// If more reads arrive at once than the queue holds, none is lost.
	w := newWatched(t, []string{"payments"})
	for _, who := range []string{"a", "b", "c"} {
		show(w, who, payments)
	}
	w.flush()
	if len(w.records) != 3 || !strings.Contains(w.records[2], `"principal":"c"`) {
		t.Errorf("recorded %s", w.records)
	}
}
