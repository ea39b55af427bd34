// Package access identifies a node's callers by their tokens and certificates, and records refused calls and logged reads.
// It doesn't decide what a caller may do: the server and the gates do that.
package access

import (
	"cmp"
	"crypto/subtle"
	"crypto/x509"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
)

// Access identifies callers, based on the state that this node has applied. The leader checks
// forwarded calls again.
type Access struct {
	cfg Config

	mu       sync.Mutex // guards this group; flush resets all but recorded
	since    time.Time
	recorded uint64
	attempts map[attempt]int // how many more to record
	various  map[attempt]int // how many differ only in resource and reason
	hosts    map[string]int  // refused requests by remote address

	// soon queues the first attempt of each kind for Run to record.
	soon chan attempt
}

var _ server.Access = (*Access)(nil)

// Config connects an Access with its node. Its functions must be safe for concurrent use.
type Config struct {
	// Open is set if the genesis document names no principals. A node that has applied nothing yet must not treat its
	// chain as open.
	Open bool
	// Anonymous is the principal of requests without a token; "" refuses them.
	Anonymous string
	View      func() *fsm.View
	// Waiting says what a starting node waits for, with a hint if an operator must act. Now returns the chain's time.
	Waiting func() (what, hint string)
	Now     func() time.Time
	// Record stores an event of the node durably.
	Record func(kind, cause, subject string, payload any) error
	Tokens Tokens
	Log    *slog.Logger
}

// Tokens is what a node knows of tokens beyond the folded state. Its methods must be safe for concurrent use, and not block.
type Tokens interface {
	// Lookup returns the token with an ID, unless it is unknown or revoked. It may have expired.
	Lookup(state gates.State, id string) (gates.Token, bool)
	// Presented notes that a caller has proved to hold a token, with a certificate unless that is nil.
	Presented(token gates.Token, cert *x509.Certificate, valid bool, now time.Time)
}

// New returns an Access. It records repeated attempts only while Run runs.
func New(cfg Config) *Access {
	return &Access{
		cfg:      cfg,
		since:    time.Now(),
		attempts: map[attempt]int{},
		various:  map[attempt]int{},
		hosts:    map[string]int{},
		soon:     make(chan attempt, maxSoon),
	}
}

// Open implements server.Access.
func (a *Access) Open() bool { return a.cfg.Open }

// Rights implements server.Access.
func (a *Access) Rights() server.Rights {
	state := a.cfg.View().Gates()
	if !a.cfg.Open && state.Open() {
		return unfounded{state}
	}
	return state
}

// unfounded is the state of a node that doesn't know the chain's principals yet. It grants no role.
type unfounded struct{ gates.State }

func (unfounded) Has(string, gates.Role) bool                           { return false }
func (unfounded) Holds(string, gates.Role, string, string, string) bool { return false }

// founded reports whether this node knows the chain's principals.
func (a *Access) founded() bool { return !a.cfg.View().Gates().Open() }

// Identify implements server.Access. If it returns an error, the Caller still says whose token
// was tried, and how. Only if that has expired is the caller known to hold it.
func (a *Access) Identify(shown nodeapi.Secret) (nodeapi.Caller, error) {
	if a.cfg.Open {
		return nodeapi.Caller{Principal: "local"}, nil
	}
	if !a.founded() {
		what, hint := a.cfg.Waiting()
		return nodeapi.Caller{}, &api.Error{
			Code: api.NotReady, Message: "this node can't check tokens yet: it is waiting " + what,
			Hint: cmp.Or(hint, "start all nodes with the same cluster file, and check that they find each other (--seeds or --mdns)"), RetryAfterMillis: 200,
		}
	}
	if shown == "" && a.cfg.Anonymous != "" {
		return nodeapi.Caller{Principal: a.cfg.Anonymous, Credential: "none"}, nil
	}
	method := "token"
	what := "token"
	hint := "ask an operator for a token: `exonode token issue`"
	var known gates.Token
	refuse := func(reason api.Reason, why, hint string) (nodeapi.Caller, error) {
		if p := a.cfg.View().Gates().Policy(); p != nil && len(p.SignIn) > 0 && method == "token" {
			hint = "run `exonode login`, or " + hint
		}
		return nodeapi.Caller{Principal: known.Principal, Credential: method}, &api.Error{Code: api.Unauthorized, Reason: reason, Message: why, Hint: hint}
	}
	if shown == "" {
		return refuse(api.CredentialMissing, "the request has no token", "set --token-file or EXONODE_TOKEN, or send the HTTP header `Authorization: Bearer TOKEN`; `exonode init` writes tokens to credentials/; otherwise, ask an operator for one")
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
	case strings.HasPrefix(string(shown), "exo_"):
		return refuse(api.CredentialUnknown, "the token is incomplete or mistyped", "copy the whole token again, which has the form exo_ID_SECRET")
	default:
		return refuse(api.CredentialUnknown, "the credential is not an Exonode token", "use a token that begins with exo_")
	}
	known, ok = a.cfg.Tokens.Lookup(a.cfg.View().Gates(), id)
	if !ok || subtle.ConstantTimeCompare(hash[:], known.Hash[:]) != 1 {
		return refuse(api.CredentialUnknown, "the "+what+" is unknown or revoked", hint)
	}
	now := a.cfg.Now()
	expired := known.Expires != 0 && now.UnixNano() >= known.Expires
	outOfDate := cert != nil && (now.Before(cert.NotBefore) || now.After(cert.NotAfter))
	a.cfg.Tokens.Presented(known, cert, !expired && !outOfDate, now)
	caller := nodeapi.Caller{Principal: known.Principal, Credential: method + ":" + id}
	var err error
	switch {
	case expired:
		_, err = refuse(api.CredentialExpired, "the "+what+" has expired", hint)
	case outOfDate:
		_, err = refuse(api.CredentialExpired, "the certificate has expired or is not valid yet", "renew the certificate; if it keeps its key, you need not register it again")
	default:
		caller.Token = shown
	}
	return caller, err
}

// SplitToken returns the parts of a token, exo_<id>_<secret>.
func SplitToken(token string) (id, secret string, ok bool) {
	rest, ok := strings.CutPrefix(token, "exo_")
	id, secret, sep := strings.Cut(rest, "_")
	return id, secret, ok && sep && gates.ValidTokenID(id) && len(secret) >= 32 && len(secret) <= 128
}

// Recheck checks the caller of a forwarded action by its token or certificate, on the leader.
// Nodes are never callers. For a certificate, the leader relies on the forwarding member to
// have checked that the caller holds the key.
func (a *Access) Recheck(caller nodeapi.Caller, shown nodeapi.Secret) error {
	known, err := a.Identify(shown)
	if err != nil {
		return err
	}
	if known.Principal != caller.Principal || known.Credential != caller.Credential {
		return &api.Error{Code: api.Unauthorized, Message: fmt.Sprintf("the token does not belong to %q", caller.Principal)}
	}
	return nil
}
