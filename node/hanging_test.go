package node_test

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"net"
	"net/http"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/test/sim"
)

// archiveUse says what a route does while the archive hangs, if its caller sets no deadline.
type archiveUse string

const (
	never  archiveUse = "never asks the archive"
	copes  archiveUse = "asks the archive, and answers without it"
	blames archiveUse = "asks the archive, and reports its failure"
)

// readRoutes has a request for each route that reads. It needs an evicted entry if the route can. The input is a body,
// or the path and query of a GET request. Words in capitals stand for sequences: see evictedNode.
var readRoutes = map[string]struct {
	use   archiveUse
	input string
}{
	"LedgerService/Get":                 {blames, `{"sequence":EVENT}`},
	"LedgerService/Lookup":              {blames, `{"source":"s","id":"1"}`},
	"LedgerService/List":                {blames, `{"filter":{"timeFrom":"2000-01-01T00:00:00Z","text":"x"}}`},
	"LedgerService/Watch":               {blames, `{}`},
	"LedgerService/Head":                {never, `{"epoch":0,"size":EVENT}`},
	"LedgerService/GetInclusionProof":   {blames, `{"sequence":EVENT}`},
	"LedgerService/GetConsistencyProof": {blames, `{"sizeFrom":301}`},
	"LedgerService/GetCheckpoint":       {never, `{"minSize":EVENT}`},
	"LedgerService/GetTrustPolicy":      {never, `{}`},
	"ClusterService/Status":             {never, `{"askMembers":true}`},
	"ClusterService/Members":            {never, `{}`},
	"CatalogService/ListKinds":          {never, `{}`},
	"AccessService/WhoAmI":              {never, `{}`},
	"AccessService/ListPrincipals":      {blames, `{"at":EVENT,"tokenUse":true}`},
	"GovernanceService/ListRequests":    {copes, `{}`},
	"GovernanceService/GetRequest":      {blames, `{"sequence":PENDING}`},
	"GovernanceService/GetRequested":    {blames, `{"sequence":PENDING}`},
	"GovernanceService/DescribeRequest": {blames, `{"sequence":PENDING}`},
	"GovernanceService/ListPermits":     {blames, `{}`},
	"GovernanceService/ListReviews":     {blames, `{}`},
	"PolicyService/GetPolicy":           {blames, `{"at":EVENT}`},
	"RedactionService/GetPurge":         {never, `{"sequence":REDACTION}`},
	"RedactionService/ListHolds":        {copes, `{}`},
	"SignInService/ListProviders":       {never, `{}`},

	"POST /v1/deletion-preview":            {never, `{"release":"h"}`},
	"POST /v1/policy/retain":               {blames, `{"what":"*","for":"7y"}`},
	"GET /v1/retention":                    {never, ""},
	"GET /v1/entries/{sequence}/retention": {blames, "/v1/entries/EVENT/retention"},

	"GET /v1/entries":                          {blames, "/v1/entries?time_to=2000-01-01T00:00:30Z&reverse"},
	"GET /v1/entries/{sequence}":               {blames, "/v1/entries/EVENT"},
	"GET /v1/entries/{sequence}/receipt":       {blames, "/v1/entries/EVENT/receipt"},
	"GET /v1/entries/{sequence}/verdict":       {blames, "/v1/entries/PENDING/verdict"},
	"GET /v1/extract":                          {blames, "/v1/extract?workspace=default&complete=false"},
	"POST /v1/extract":                         {blames, `{"keep":[EVENT]}`},
	"GET /v1/histogram":                        {never, "/v1/histogram?to=700&user_events=true"},
	"GET /v1/names":                            {never, "/v1/names?of=kind"},
	"GET /v1/erasures":                         {never, ""}, // the chain has none
	"GET /v1/lookup":                           {blames, "/v1/lookup?source=s&id=1"},
	"GET /v1/watch":                            {blames, "/v1/watch?from=0"},
	"GET /v1/calls":                            {blames, ""},
	"GET /v1/sessions":                         {blames, ""},
	"GET /v1/permits":                          {blames, ""},
	"POST /v1/erasure-preview":                 {blames, `{"sequences":[EVENT]}`},
	"GET /v1/erasures/{sequence}":              {blames, "/v1/erasures/EVENT"},
	"GET /v1/erasures/{sequence}/confirmation": {blames, "/v1/erasures/EVENT/confirmation"},
	"GET /v1/policy":                           {blames, "/v1/policy?at=EVENT"},
	"POST /v1/policy/check":                    {never, evictedPolicy},
	"POST /v1/policy/try":                      {blames, evictedPolicy},
	"GET /tile/{level}/{index}":                {blames, "/tile/0/000"},
	"GET /checkpoint":                          {never, ""},
	"GET /v1/head":                             {never, ""},
	"GET /v1/status":                           {never, ""},
	"GET /v1/health":                           {never, ""},
	"GET /v1/activity":                         {never, ""},
	"GET /v1/hooks":                            {never, ""},
	"POST /v1/debug":                           {copes, `{}`},
	"GET /metrics":                             {copes, ""},
	"GET /livez":                               {never, ""},
	"GET /readyz":                              {never, ""},
	"GET /openapi.json":                        {never, ""},
	"GET /openapi.yaml":                        {never, ""},
}

// otherRoutes change something, or are not served from the ledger.
var otherRoutes = strings.Split(strings.Join(strings.Fields(`
	LedgerService/Append, LedgerService/AppendBatch, LedgerService/AppendStream,
	ClusterService/Remove, ClusterService/Leave, ClusterService/Transfer, ClusterService/Promote, ClusterService/RotateLogKey, ClusterService/Scrub,
	ArchiveService/RefillArchive,
	CatalogService/RegisterKind, CatalogService/RetireKind, PolicyService/Amend, SignInService/SignIn,
	AccessService/Grant, AccessService/Revoke, AccessService/IssueToken, AccessService/RevokeToken,
	AccessService/RegisterKey, AccessService/RevokeKey, AccessService/Suspend, AccessService/Restore, AccessService/LockOut,
	GovernanceService/Decide, GovernanceService/Withdraw, GovernanceService/Veto, GovernanceService/Authorize,
	GovernanceService/DeclareEmergency, GovernanceService/CloseReview,
	RedactionService/PlaceHold,
	RedactionService/Redact, RedactionService/AddHold, RedactionService/ReleaseHold, RedactionService/ResumeExpiry,
	RedactionService/RecordLoss,
	POST /v1/events, OPTIONS /v1/events, POST /v1/append, POST /v1/logs, POST /v1/hooks/{name}, GET /v1/hooks/{name},
	POST /v1/permits, POST /v1/permits/{sequence}/outcome, POST /witness/add-checkpoint, POST /v1/health,
	POST /v1/log-level, POST /v1/node-key, POST /v1/secret, POST /v1/backup, POST /v1/backup/verification, POST /v1/erasures,
	GET /v1/lab, GET /v1/lab/scenario, POST /v1/lab/actions, POST /v1/lab/probes`), " "), ", ")

// TestRoutesWithHangingArchive checks that no read outlasts its caller. All times are those of a bubble.
func TestRoutesWithHangingArchive(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		n := evictedNode(t)
		want := slices.Concat(slices.Collect(maps.Keys(readRoutes)), otherRoutes)
		slices.Sort(want)
		if !slices.Equal(n.routes(), want) {
			t.Errorf("readRoutes and otherRoutes must list each route once:\n got %q\nwant %q", want, n.routes())
		}
		if a := n.call("root", "RedactionService/AddHold", `{"hold":{"id":"h","source":"s","reason":"test"}}`, stays); a.status != http.StatusOK {
			t.Fatalf("a hold, which ListHolds is to count: %v", a)
		}
		for _, route := range slices.Sorted(maps.Keys(readRoutes)) {
			n.checkRoute(route, readRoutes[route].input, readRoutes[route].use)
		}
		n.checkRoute("GET /tile/{level}/{index}", "/tile/entries/000", blames)
		n.checkRoute("GET /v1/histogram", "/v1/histogram?to=500&text=x", blames)
		n.checkRoute("GET /v1/entries", "/v1/entries?time_from=2000-01-01T00:01:00Z&limit=1000", never)
		n.checkRoute("LedgerService/Get", `{"sequence":APPROVAL}`, never)
		n.checkRoute("GET /v1/entries", "/v1/entries?kind=governance.approve&reverse&limit=1", never) // the next one is archived
		n.checkRoute("GET /v1/calls", "/v1/calls?session=two", never)
		n.checkRoute("AccessService/ListPrincipals", `{"tokenUse":true}`, copes)

		// An answer that does without the archive says what it lacks.
		if a := n.call("root", "RedactionService/ListHolds", `{}`, stays); !strings.Contains(a.body, "ran out of time") || strings.Contains(a.body, "exact") ||
			!strings.Contains(a.body, `"603"`) { // the index has 600 events and 3 calls
			t.Errorf("the count for a hold: %v", a)
		}
		if a := n.call("root", "RedactionService/GetPurge", `{"sequence":REDACTION,"firstErased":EVENT}`, expires); !strings.Contains(a.body, "can't all be read") {
			t.Errorf("the list of copies: %v", a)
		}

		// Only the index has spared these the archive: a recent approval belongs to the workspace of its evicted request.
		// A reader must not get it before that read is on record, nor a list that omits what the deadline cut off.
		n.forgetFirstSection()
		for route, input := range map[string]string{
			"LedgerService/Get":              `{"sequence":APPROVAL}`,
			"LedgerService/List":             `{"sequenceFrom":APPROVAL,"pageSize":1}`,
			"GovernanceService/ListRequests": `{}`,
			"GovernanceService/ListPermits":  `{}`,
		} {
			if a := n.call("root", route, input, expires); !a.asked || a.status < 500 {
				t.Errorf("%s %s with a deadline: %v", route, input, a)
			}
		}
		if a := n.call("root", "GET /v1/watch", "/v1/watch?from=BATCH", leaves); !a.asked || strings.Contains(a.body, "governance.approve") {
			t.Errorf("a watch whose first batch ends with the approval: %v", a)
		}
		// The time limit of a page must not end the wait for the entries that decide who may see it.
		if a := n.call("ann", "LedgerService/List", `{"sequenceFrom":APPROVAL}`, stays); a.use() != blames {
			t.Errorf("a page with the approval: %v", a)
		}

		waiting := n.send("root", "LedgerService/Get", `{"sequence":EVENT}`, stays)
		defer waiting.Close()
		synctest.Wait()
		began := time.Now()
		n.stop()
		if time.Since(began) > 10*time.Second {
			t.Errorf("the node took %v to stop", time.Since(began))
		}
	})
}

// patience is how a caller waits for its answer.
type patience int

const (
	leaves  patience = iota // as soon as the node is idle
	expires                 // after callerDeadline; only RPCs can tell the node
	stays
)

// callerDeadline is longer than a page's time limit, and shorter than the archive's.
const callerDeadline = 5 * time.Second

// checkRoute calls a route in each way, as a principal who may see everything and as one who may not.
func (n *hangingNode) checkRoute(route, input string, want archiveUse) {
	for _, who := range []string{"root", "ann"} {
		missed := func(a answer) bool { return who == "root" && a.asked != (want != never) }
		// Metrics have no context, and wait half a second for entry 0.
		if a := n.call(who, route, input, leaves); a.took > time.Second || missed(a) {
			n.t.Errorf("%s, after %s has left: %v", route, who, a)
		}
		if !strings.Contains(route, " ") {
			a := n.call(who, route, input, expires)
			// Clients show the last error that they get, so that one too must name the archive. A watch just ends.
			vague := a.asked && a.status >= 500 && !strings.Contains(a.body, "from the archive")
			if a.took > callerDeadline || missed(a) || vague {
				n.t.Errorf("%s, for %s with a deadline: %v", route, who, a)
			}
		}
	}
	a := n.call("root", route, input, stays)
	if a.use() != want || a.took > 30*time.Second {
		n.t.Errorf("%s without a deadline: %v; want: %s", route, a, want)
	}
}

// answer is the result of a handler that has returned.
type answer struct {
	status int
	body   string
	took   time.Duration
	asked  bool // the node waited for the archive
}

func (a answer) use() archiveUse {
	switch ok := a.status == http.StatusOK; {
	case !a.asked && ok:
		return never
	case a.asked && strings.Contains(a.body, "has not answered within 15s") && (ok || a.status == http.StatusServiceUnavailable):
		return blames // a stream has already sent its status
	case ok:
		return copes
	}
	return "fails"
}

func (a answer) String() string {
	return fmt.Sprintf("%s (status %d after %v: %.200q)", a.use(), a.status, a.took, a.body)
}

// hangingNode is a node in a bubble, whose archive can hang.
type hangingNode struct {
	*testNode
	t         *sim.T
	dir       string
	api       *pipeListener
	bucket    *hangingBucket
	sequences []string // pairs of a word and its value
}

const (
	evictedSecret = "00112233445566778899aabbccddeeff"
	evictedPolicy = `environment: development
protect: [{what: agent.tool, if: "has(risky)", by: sre, approvals: 3}, {what: test.ask, by: sre}]
teams: {sre: [ann, bob, cat]}
read_logging: [default]
`
)

// evictedNode returns a node that has evicted an EVENT, a REDACTION, a PENDING call with one approval, an event that has
// ASKED for approval, permits, an emergency, a token, a checkpoint and two policies. A second APPROVAL is on its
// disk, and ends the first message of a watch from BATCH. Its cache is empty, and its archive hangs.
func evictedNode(t *sim.T) *hangingNode {
	policy, err := policyfile.Parse([]byte(evictedPolicy))
	if err != nil {
		t.Fatal(err)
	}
	open := newCluster(t, gates.Development)
	g, keys := open.Genesis, map[string]ed25519.PrivateKey{}
	g.Policy = policy.Encode()
	add := func(list *[]json.RawMessage, v any) {
		b, _ := json.Marshal(v) // texts and numbers always marshal
		*list = append(*list, b)
	}
	for _, role := range []gates.Role{gates.Auditor, gates.Operator, gates.Submitter, gates.Legislator, gates.Responder} {
		add(&g.Grants, gates.FirstGrant{Principal: "root", Role: role})
	}
	for _, who := range []string{"root", "ann", "bob", "cat"} {
		hash := gates.TokenHash(who+"token", evictedSecret)
		keys[who] = ed25519.NewKeyFromSeed(hash[:])
		add(&g.Tokens, gates.FirstToken{ID: who + "token", Principal: who, Hash: hex.EncodeToString(hash[:])})
		add(&g.Keys, gates.FirstKey{Principal: who, PublicKey: hex.EncodeToString(keys[who].Public().(ed25519.PublicKey))})
	}
	n := &hangingNode{t: t, dir: t.TempDir(), bucket: new(hangingBucket)}
	cfg := config(t, clusterOf(t, open.Secret, g), n.dir, "n1")
	n.pipeAPI(cfg)
	cfg.Storage.Tiers = node.Tiers{SegmentAge: time.Minute, Archive: t.TempDir(), Window: ledger.Window{Bytes: 1}}
	cfg.Platform = node.Platform{
		Ledger: func(o *ledger.Options) {
			o.OpenBucket = func(location string) (_ bucket.Bucket, err error) {
				n.bucket.Bucket, err = bucket.Open(location)
				return n.bucket, err
			}
		},
	}
	n.testNode = start(t, cfg)
	n.ready(t, t.Context())
	<-time.After(5 * time.Second) // for the newest rules

	do := func(who, route, input string) (fields map[string]any) {
		a := n.call(who, route, input, stays)
		if err := json.Unmarshal([]byte(a.body), &fields); err != nil || a.status >= 300 && route != "POST /v1/permits" {
			t.Fatalf("%s: %v", route, a)
		}
		return fields
	}
	name := func(word string, sequence any) { n.sequences = append(n.sequences, word, fmt.Sprint(sequence)) }
	approve := func(who string) any {
		message := do(who, "GovernanceService/GetRequest", `{"sequence":PENDING}`)["approveMessage"].(string)
		signature, _ := json.Marshal(ed25519.Sign(keys[who], []byte(message)))
		id := gates.KeyID([32]byte(keys[who].Public().(ed25519.PublicKey)))
		decision := fmt.Sprintf(`{"sequence":PENDING,"approve":true,"keyId":%q,"signature":%s}`, id, signature)
		return do(who, "GovernanceService/Decide", decision)["sequence"]
	}
	root, err := n.Identify("exo_roottoken_" + evictedSecret)
	if err != nil {
		t.Fatal(err)
	}
	fill := func(source string, count int) (first uint64) {
		for from := 0; from < count; from += 600 {
			events := make([]chain.Event, 600)
			for i := range events {
				events[i] = event(source, from+i)
			}
			pending, err := n.Submit(t.Context(), root, events)
			if err != nil {
				t.Fatal(err)
			}
			acks, err := pending.Wait(t.Context())
			if err != nil || acks[0].Err != nil {
				t.Fatal(err, acks)
			}
			first = cmp.Or(first, acks[0].Sequence)
		}
		return first
	}
	first, someBytes := fill("s", 600), `"`+strings.Repeat("B", 42)+`A="` // 32, in base64
	name("EVENT", first+1)
	redacted := do("root", "RedactionService/Redact", fmt.Sprintf(`{"sequences":[%d],"reason":"test"}`, first))
	name("REDACTION", redacted["redactions"].([]any)[0].(map[string]any)["sequence"])
	do("root", "AccessService/Grant", `{"principal":"ann","role":"reader","scope":"workspace=default"}`)
	do("root", "AccessService/IssueToken", `{"principal":"bob","name":"unused","tokenId":"unusedtoken","tokenHash":`+someBytes+`}`)
	policy.ReadLogging = append(policy.ReadLogging, "staff")
	do("root", "PolicyService/Amend", fmt.Sprintf(`{"id":"a","fromRevision":1,"reason":"test","policy":%q}`, policy.Encode()))
	const call = `{"source":"s","kind":"agent.tool","subject":"Bash","session":"one","ttl_seconds":86400,"arguments":{%q:true}}`
	for range 2 { // with the emergency's, more permits than a list has time for
		do("root", "POST /v1/permits", fmt.Sprintf(call, "safe"))
	}
	name("PENDING", do("root", "POST /v1/permits", fmt.Sprintf(call, "risky"))["sequence"])
	approve("ann")
	asks := event("asks", 0)
	asks.Kind, asks.Payload = "test.ask", []byte("{}")
	pending, err := n.Submit(t.Context(), root, []chain.Event{asks})
	if err != nil {
		t.Fatal(err)
	}
	acks, err := pending.Wait(t.Context())
	if err != nil || api.CodeOf(acks[0].Err) != api.Escalated {
		t.Fatal(err, acks)
	}
	name("ASKED", api.AsError(acks[0].Err).Sequence)
	do("root", "GovernanceService/Withdraw", `{"sequence":ASKED,"reason":"test"}`)
	do("root", "GovernanceService/DeclareEmergency",
		`{"reason":"test","event":{"source":"s","id":"e","kind":"agent.tool","salt":`+someBytes+`}}`)
	do("root", "LedgerService/GetCheckpoint", `{"minSize":PENDING}`)
	<-time.After(2 * cfg.Storage.Tiers.SegmentAge)
	fill("recent", 4096)                                 // a node keeps that many of the newest entries
	approval, _ := strconv.Atoi(approve("bob").(string)) // JSON has sequences as texts
	name("APPROVAL", approval)
	name("BATCH", approval-255)
	<-time.After(time.Minute) // for the eviction
	n.stop()
	n.bucket.hang()
	n.testNode = n.again()
	n.ready(t, t.Context())
	<-time.After(time.Minute) // the reads of the start have ended
	n.bucket.release()
	return n
}

// pipeAPI serves the API on pipes, of which a caller can close one direction.
func (n *hangingNode) pipeAPI(cfg node.Config) {
	hostOf(n.t, cfg).Adapt = func(c *node.Config) {
		listen := c.Platform.Listen
		c.Platform.Listen = func(addr string) (net.Listener, error) {
			if addr != cfg.API.Listen {
				return listen(addr)
			}
			tcp, err := net.ResolveTCPAddr("tcp", addr)
			n.api = &pipeListener{addr: tcp, conns: make(chan net.Conn), closed: make(chan struct{})}
			return n.api, err
		}
	}
}

type quiet struct{ pebble.Logger }

func (quiet) Infof(string, ...any) {}

// forgetFirstSection restarts the node with a search index that lacks the first entries.
func (n *hangingNode) forgetFirstSection() {
	n.stop()
	db, err := pebble.Open(filepath.Join(n.dir, "ledger", "db"), &pebble.Options{Logger: quiet{pebble.DefaultLogger}})
	if err == nil {
		err = errors.Join(db.DeleteRange([]byte("t\xfc"), []byte("t\xfd"), pebble.Sync), db.Close())
	}
	if err != nil {
		n.t.Fatal(err)
	}
	n.testNode = n.again()
	n.ready(n.t, n.t.Context())
}

// routes returns the sorted names of all RPCs and plain routes.
func (n *hangingNode) routes() (all []string) {
	var api struct {
		Paths map[string]map[string]json.RawMessage
	}
	if err := json.Unmarshal([]byte(n.call("root", "GET /openapi.json", "", stays).body), &api); err != nil {
		n.t.Fatal(err)
	}
	for path, methods := range api.Paths { // package server checks that the document lists every route
		for method := range methods {
			if method != "parameters" {
				all = append(all, strings.ToUpper(method)+" "+path)
			}
		}
	}
	protoregistry.GlobalFiles.RangeFilesByPackage("exonode.v1", func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			for s, j := f.Services().Get(i), 0; j < s.Methods().Len(); j++ {
				all = append(all, fmt.Sprintf("%s/%s", s.Name(), s.Methods().Get(j).Name()))
			}
		}
		return true
	})
	slices.Sort(all)
	return all
}

// send sends a request on a connection of its own. It returns the caller's end.
func (n *hangingNode) send(who, route, input string, p patience) duplex {
	input = strings.NewReplacer(n.sequences...).Replace(input)
	method, target, plain := strings.Cut(route, " ")
	body := []byte(input)
	header := http.Header{"Authorization": {"Bearer exo_" + who + "token_" + evictedSecret}, "Content-Type": {"application/json"}}
	switch {
	case !plain:
		method, target = http.MethodPost, "/exonode.v1."+route
	case method == http.MethodGet:
		target, body = cmp.Or(input, target), nil
	}
	if route == "LedgerService/Watch" {
		header.Set("Content-Type", "application/connect+json")
		body = append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body))), body...)
	}
	if p == expires {
		header.Set("Connect-Timeout-Ms", fmt.Sprint(callerDeadline.Milliseconds()))
	}
	req, err := http.NewRequest(method, "http://127.0.0.1"+target, bytes.NewReader(body))
	if err != nil {
		n.t.Fatal(err)
	}
	req.Header, req.Close = header, true
	requests, requested := net.Pipe()
	answers, answered := net.Pipe()
	n.api.conns <- duplex{requested, answers}
	if err := req.Write(requests); err != nil {
		n.t.Fatal(err)
	}
	return duplex{answered, requests}
}

// call returns once the server has closed the connection, which it does only after its handler has returned. A caller
// leaves by closing only its own direction.
func (n *hangingNode) call(who, route, input string, p patience) answer {
	began, conn := time.Now(), n.send(who, route, input, p)
	defer conn.Close()
	_ = conn.SetReadDeadline(began.Add(2 * time.Minute))
	received := make(chan []byte)
	go func() {
		b, _ := io.ReadAll(conn) // a timeout shows in answer.took
		received <- b
	}()
	if p == leaves {
		synctest.Wait()
		conn.out.Close()
	}
	raw := <-received
	a := answer{took: time.Since(began), asked: n.bucket.release()}
	if res, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(raw)), nil); err == nil {
		body, _ := io.ReadAll(res.Body) // a stream may break off
		a.status, a.body = res.StatusCode, string(body)
	}
	return a
}

// hangingBucket is a bucket whose reads can hang.
type hangingBucket struct {
	bucket.Bucket

	mu       sync.Mutex    // guards the fields below
	released chan struct{} // nil until the bucket hangs
	asked    bool
}

func (b *hangingBucket) hang() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.released = make(chan struct{})
}

// mend lets later requests through.
func (b *hangingBucket) mend() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.released = nil
}

// release fails the requests for entries, so that the next caller can't share them. It reports whether there were any
// since the previous call.
func (b *hangingBucket) release() (asked bool) {
	for again := true; again; asked = asked || again {
		synctest.Wait()
		b.mu.Lock()
		if again = b.asked; again {
			close(b.released)
			b.released, b.asked = make(chan struct{}), false
		}
		b.mu.Unlock()
	}
	return asked
}

// wait returns nil unless the bucket hangs.
func (b *hangingBucket) wait(ctx context.Context, name string) error {
	b.mu.Lock()
	released := b.released
	b.asked = b.asked || released != nil && (path.Ext(name) == ".headers" || path.Ext(name) == ".payloads")
	b.mu.Unlock()
	if released == nil {
		return nil
	}
	select {
	case <-released:
		return net.ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (b *hangingBucket) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	if err := b.wait(ctx, name); err != nil {
		return nil, err
	}
	return b.Bucket.Get(ctx, name, offset, length)
}

func (b *hangingBucket) Stat(ctx context.Context, name string) (bucket.Object, error) {
	if err := b.wait(ctx, name); err != nil {
		return bucket.Object{}, err
	}
	return b.Bucket.Stat(ctx, name)
}

func (b *hangingBucket) List(ctx context.Context, prefix, after string) iter.Seq2[bucket.Object, error] {
	if err := b.wait(ctx, ""); err != nil {
		return func(yield func(bucket.Object, error) bool) { yield(bucket.Object{}, err) }
	}
	return b.Bucket.List(ctx, prefix, after)
}

// pipeListener accepts the connections that are sent to conns.
type pipeListener struct {
	addr   *net.TCPAddr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *pipeListener) Addr() net.Addr { return l.addr }

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// duplex is a connection with one pipe per direction.
type duplex struct {
	net.Conn
	out net.Conn
}

func (d duplex) Write(b []byte) (int, error) { return d.out.Write(b) }
func (d duplex) Close() error                { return cmp.Or(d.Conn.Close(), d.out.Close()) }
