package node

import (
	"context"
	"crypto/subtle"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/server"
)

// access identifies callers, based on the state that this node has applied. The leader checks
// forwarded calls again.
type access struct {
	// open is set if the genesis document names no principals. A node that has applied nothing
	// yet must not treat its chain as open.
	open bool
	// anonymous is the principal of requests without a token; "" refuses them.
	anonymous string
	view      func() *fsm.View
	waiting   func() string    // for what the node is waiting
	now       func() time.Time // the chain's time
	record    func(kind, cause, subject string, payload any) error
	used      func(gates.Token, time.Time)
	log       *slog.Logger

	mu       sync.Mutex // guards this group; flush resets all but recorded
	since    time.Time
	recorded uint64
	attempts map[attempt]int // how many more to record
	various  map[attempt]int // how many differ only in resource and reason
	hosts    map[string]int  // refused requests by remote address

	// soon queues the first attempt of each kind for run to record.
	soon chan attempt
}

var _ server.Access = (*access)(nil)

func newAccess(s *storage) *access {
	return &access{
		open: len(s.cfg.Cluster.Genesis.Grants) == 0, anonymous: s.cfg.API.Anonymous, view: s.view, now: s.clock.Now,
		waiting: func() string { return s.waiting.Load().(string) }, record: s.journal.write, log: s.log,
		since: time.Now(), attempts: map[attempt]int{}, various: map[attempt]int{}, hosts: map[string]int{}, soon: make(chan attempt, maxSoon),
	}
}

// attempt is a recorded action of a caller: a refused call, or a read that the policy logs.
type attempt struct {
	kind, principal, method, resource, reason string
	allowed                                   bool
}

const (
	// attemptEvery is the interval at which repeated attempts are recorded.
	attemptEvery = time.Minute
	// maxAttempts is the number of attempts per principal, method and interval that get their
	// own records. Callers choose the resource and reason freely, so further attempts are
	// counted together. The number of principals and methods is limited anyway.
	maxAttempts = 32
	// maxSoon is the number of attempts that may wait for the disk.
	maxSoon = 64
	// maxRefused is the number of requests per host and interval that are refused with a
	// reason. After that, the host is told to wait. Requests with a valid token are never
	// delayed.
	maxRefused = 100
)

// Open implements server.Access.
func (a *access) Open() bool { return a.open }

// Rights implements server.Access.
func (a *access) Rights() server.Rights {
	state := a.view().Gates()
	if !a.open && state.Open() {
		return unfounded{state}
	}
	return state
}

// unfounded is the state of a node that doesn't know the chain's principals yet. It grants no role.
type unfounded struct{ gates.State }

func (unfounded) Has(string, gates.Role) bool                           { return false }
func (unfounded) Holds(string, gates.Role, string, string, string) bool { return false }

// founded reports whether this node knows the chain's principals.
func (a *access) founded() bool { return !a.view().Gates().Open() }

// Identify implements server.Access. If it returns an error, the Caller still says whose token
// was tried, and how.
func (a *access) Identify(shown nodeapi.Secret) (nodeapi.Caller, error) {
	if a.open {
		return nodeapi.Caller{Principal: "local"}, nil
	}
	if !a.founded() {
		return nodeapi.Caller{}, &api.Error{
			Code: api.NotReady, Message: "this node can't check tokens yet: it is waiting " + a.waiting(),
			Hint: "start all nodes with the same cluster file, and check that they find each other (--seeds or --mdns)", RetryAfterMillis: 200,
		}
	}
	if shown == "" && a.anonymous != "" {
		return nodeapi.Caller{Principal: a.anonymous, Credential: "none"}, nil
	}
	method := "token"
	what := "token"
	hint := "ask an operator for a token: `exonode token issue`"
	var known gates.Token
	refuse := func(reason api.Reason, why, hint string) (nodeapi.Caller, error) {
		if p := a.view().Gates().Policy(); p != nil && len(p.SignIn) > 0 && method == "token" {
			hint = "run `exonode login`, or " + hint
		}
		return nodeapi.Caller{Principal: known.Principal, Credential: method}, &api.Error{Code: api.Unauthorized, Reason: reason, Message: why, Hint: hint}
	}
	if shown == "" {
		return refuse(api.CredentialMissing, "the request has no token", "set --token-file or EXONODE_TOKEN, or send the HTTP header `Authorization: Bearer TOKEN`; `exonode init --principals` writes tokens to credentials/; otherwise, ask an operator for one")
	}
	var hash [32]byte
	id, secret, ok := SplitToken(string(shown))
	cert := shown.Certificate()
	switch {
	case ok:
		hash = gates.TokenHash(id, secret)
	case cert != nil:
		method = "mtls"
		what = "certificate"
		hint = "ask an operator to register the certificate: `exonode token register`"
		id, hash = gates.CertificateToken(cert.RawSubjectPublicKeyInfo)
	default:
		return refuse(api.CredentialUnknown, "the credential is not an Exonode token", "use a token that begins with exo_")
	}
	known, ok = a.view().Gates().Token(id)
	now := a.now()
	switch {
	case !ok || subtle.ConstantTimeCompare(hash[:], known.Hash[:]) != 1:
		return refuse(api.CredentialUnknown, "the "+what+" is unknown or revoked", hint)
	case known.Expires != 0 && now.UnixNano() >= known.Expires:
		return refuse(api.CredentialExpired, "the "+what+" has expired", hint)
	case cert != nil && (now.Before(cert.NotBefore) || now.After(cert.NotAfter)):
		return refuse(api.CredentialExpired, "the certificate has expired or is not valid yet", "renew the certificate; if it keeps its key, you need not register it again")
	}
	a.used(known, now)
	return nodeapi.Caller{Principal: known.Principal, Credential: method + ":" + id, Token: shown}, nil
}

// SplitToken returns the parts of a token, exo_<id>_<secret>.
func SplitToken(token string) (id, secret string, ok bool) {
	rest, ok := strings.CutPrefix(token, "exo_")
	id, secret, sep := strings.Cut(rest, "_")
	return id, secret, ok && sep && gates.ValidTokenID(id) && len(secret) >= 32 && len(secret) <= 128
}

// Refused implements server.Access.
func (a *access) Refused(caller nodeapi.Caller, remote string, err error) error {
	e := api.AsError(err)
	if e.Code != api.Unauthorized {
		return err
	}
	method, _, _ := strings.Cut(caller.Credential, ":")
	a.note(attempt{kind: catalog.KindAuthAttempt, principal: caller.Principal, method: method, resource: remote, reason: e.Message})
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.hosts) < 4*maxAttempts || a.hosts[remote] > 0 {
		a.hosts[remote]++
	}
	if a.hosts[remote] <= maxRefused {
		return err
	}
	left := attemptEvery - time.Since(a.since)
	return &api.Error{
		Code: api.QueueFull, Message: "too many refused requests from this address", Hint: "fix the cause of the first refusals, then retry after the given delay",
		RetryAfterMillis: max(left, time.Second).Milliseconds(),
	}
}

// Rejected implements server.Access. The first count is written at once, and later ones are added up and
// written every minute. Codes are few, so senders can't flood the chain.
func (a *access) Rejected(caller nodeapi.Caller, protocol string, code api.Code, count int) {
	a.noteMany(attempt{kind: catalog.KindAuthDecision, principal: caller.Principal, method: protocol, resource: "records", reason: string(code)}, count)
}

// note records an attempt. The first one is written at once. Repetitions are counted, and
// written every minute.
func (a *access) note(t attempt) { a.noteMany(t, 0) }

// noteMany is like note, for count attempts. A count of 0 is a single attempt, as for write.
func (a *access) noteMany(t attempt, count int) {
	a.mu.Lock()
	t = a.fold(t)
	waiting, seen := a.attempts[t]
	if seen {
		waiting += max(count, 1)
	}
	a.attempts[t] = waiting
	a.mu.Unlock()
	if !seen {
		a.write(t, count)
	}
}

// fold returns the attempt under which t is counted. If there are too many different ones, they
// are counted together. The caller holds mu.
func (a *access) fold(t attempt) attempt {
	if _, seen := a.attempts[t]; seen || t.allowed {
		return t
	}
	various := attempt{kind: t.kind, principal: t.principal, method: t.method, reason: "various"}
	a.various[various]++
	if a.various[various] > maxAttempts {
		return various
	}
	return t
}

// Shown implements server.Access. A principal's first read of a workspace is recorded at once.
// Further reads are counted, and recorded every minute. There are at most as many different
// records as principals times workspaces that the policy names.
func (a *access) Shown(principal string, header []byte, about func(*chain.Header) string) {
	policy := a.view().Gates().Policy()
	if policy == nil || len(policy.ReadLogging) == 0 {
		return
	}
	h, err := chain.DecodeHeader(header)
	if err != nil || h.Workspace == catalog.SystemWorkspace && h.Kind == catalog.KindAuthDecision {
		return // otherwise, reading these records would create new ones forever
	}
	for _, workspace := range slices.Compact([]string{h.Workspace, about(&h)}) {
		a.Searched(principal, workspace)
	}
}

// Searched is like Shown, for the entries of a workspace that a principal has counted or searched.
func (a *access) Searched(principal, workspace string) {
	if policy := a.view().Gates().Policy(); policy != nil && policy.LogsReads(workspace) {
		a.noteSoon(attempt{
			kind:      catalog.KindAuthDecision,
			principal: principal,
			method:    "read",
			resource:  workspace,
			reason:    "read_logging",
			allowed:   true,
		})
	}
}

// noteSoon is like note, but doesn't wait for the disk. It must not delay readers, or callers
// whose events follow a denied one.
func (a *access) noteSoon(t attempt) {
	a.mu.Lock()
	defer a.mu.Unlock()
	t = a.fold(t)
	if _, seen := a.attempts[t]; !seen {
		select {
		case a.soon <- t:
			a.attempts[t] = 0
			return
		default: // count it with later ones
		}
	}
	a.attempts[t]++
}

// write records an attempt. count is the number of repetitions that it stands for, or 0 for a
// single attempt.
func (a *access) write(t attempt, count int) {
	a.mu.Lock()
	a.recorded++
	cause := fmt.Sprintf("caller/%d", a.recorded)
	a.mu.Unlock()
	// Callers chose these texts, which may contain secrets.
	t.resource = api.Blank(t.resource)
	t.reason = api.Blank(t.reason)
	var payload any = catalog.AuthAttempt{Principal: t.principal, Method: t.method, Remote: t.resource, Reason: t.reason, Count: int64(count)}
	if t.kind == catalog.KindAuthDecision {
		payload = catalog.AuthDecision{Principal: t.principal, Method: t.method, Resource: t.resource, Allowed: t.allowed, Reason: t.reason, Count: int64(count)}
	}
	if err := a.record(t.kind, cause, t.principal, payload); err != nil {
		a.log.Error("failed to record caller activity", "kind", t.kind, "error", err)
	}
}

// run writes queued and counted attempts until ctx ends.
func (a *access) run(ctx context.Context) error {
	minute := time.NewTicker(attemptEvery)
	defer minute.Stop()
	for {
		select {
		case t := <-a.soon:
			a.write(t, 0)
		case <-minute.C:
			a.flush()
		case <-ctx.Done():
			a.flush()
			return nil
		}
	}
}

func (a *access) flush() {
	for len(a.soon) > 0 { // this goroutine is the only receiver
		a.write(<-a.soon, 0)
	}
	a.mu.Lock()
	gathered := a.attempts
	a.attempts = map[attempt]int{}
	a.various = map[attempt]int{}
	a.hosts = map[string]int{}
	a.since = time.Now()
	a.mu.Unlock()
	for t, count := range gathered {
		if count > 0 {
			a.write(t, count)
		}
	}
}

// again checks the caller of a forwarded action by its token or certificate, on the leader.
// Nodes are never callers. For a certificate, the leader relies on the forwarding member to
// have checked that the caller holds the key.
func (a *access) again(caller nodeapi.Caller, shown nodeapi.Secret) error {
	known, err := a.Identify(shown)
	if err != nil {
		return err
	}
	if known.Principal != caller.Principal || known.Credential != caller.Credential {
		return &api.Error{Code: api.Unauthorized, Message: fmt.Sprintf("the token does not belong to %q", caller.Principal)}
	}
	return nil
}

// refusedAct records that a caller tried something that it is not allowed to do.
func (a *access) refusedAct(caller nodeapi.Caller, kind, subject string, err error) {
	e := api.AsError(err)
	switch {
	case a.open, e == nil, e.HasSequence, e.Code == api.GateDenied, e.Code.Retryable(), e.Code == api.DeadlineExceeded, e.Code == api.Canceled:
		return // allowed, already recorded, or undecided
	}
	a.note(attempt{kind: catalog.KindAuthDecision, principal: caller.Principal, method: kind, resource: subject, reason: e.Message})
}

// did records an action that a node performed for a caller, if no entry names the caller.
func (a *access) did(caller nodeapi.Caller, what, subject string) {
	if !a.open {
		a.noteSoon(attempt{kind: catalog.KindAuthDecision, principal: caller.Principal, method: what, resource: subject, reason: "done", allowed: true})
	}
}

// denied records an event that was denied, refused or not evaluated, and has no entry of its
// own.
func (a *access) denied(d pipeline.Denial) {
	t := attempt{kind: catalog.KindAuthDecision, principal: d.Principal, method: d.Gate, resource: d.Workspace + " " + d.Kind, reason: d.Reasons}
	if d.Gate == "" {
		t.method = "submit"
	}
	if d.Kind == "" {
		t.resource = ""
		t.reason = "denied too often: not decided"
	}
	a.noteSoon(t)
}
