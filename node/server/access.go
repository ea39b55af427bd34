package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/otlp"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/tlogwitness"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// Access identifies callers and records what they do. Package node/access implements it. Its methods are safe for
// concurrent use and never block.
type Access interface {
	// Open reports whether the cluster has no principals. Every caller is then "local", with all roles.
	Open() bool
	// Identify returns the owner of a token or certificate. "" means that the caller presented
	// neither. Errors are *api.Error.
	Identify(shown nodeapi.Secret) (nodeapi.Caller, error)
	// Rights returns the current governance state.
	Rights() Rights
	// RecordUnauthorized records a request that authorization refused with err, and the address that it came from.
	// It returns the error for the caller: err, or another one after too many refusals.
	RecordUnauthorized(caller nodeapi.Caller, remote string, err error) error
	// RecordDroppedLogs counts records that a sender won't send again, by protocol and error code.
	RecordDroppedLogs(caller nodeapi.Caller, protocol string, code api.Code, count int)
	// Shown is called with the header of each entry that a principal reads, since policy can require a
	// record of that. about returns the workspace of the event that an entry is about.
	Shown(principal string, header []byte, about func(*chain.Header) string)
	// Searched is like Shown, for a search that tells a principal about a workspace's entries without returning them.
	Searched(principal, workspace string)
}

// Rights is the part of gates.State that says what a principal may do. Tests replace it.
type Rights interface {
	Has(principal string, role gates.Role) bool
	Holds(principal string, role gates.Role, workspace, kind, source string) bool
	Barred(principal string, role gates.Role, workspace, kind, source string) error
	Stopped(principal, workspace, kind string) error
	Curbed(principal string) error
	BranchFor(r *gates.Request, principal string) (gates.Branch, error)
}

// open is the Access of a server without one. The server calls no other method of an open Access.
type open struct{ Access }

func (open) Open() bool { return true }
func (open) Identify(nodeapi.Secret) (nodeapi.Caller, error) {
	return nodeapi.Caller{Principal: "local"}, nil
}
func (open) RecordDroppedLogs(nodeapi.Caller, string, api.Code, int) {}
func (open) Shown(string, []byte, func(*chain.Header) string)        {}
func (open) Searched(_, _ string)                                    {}

// need is what a procedure or route requires of its caller.
type need struct {
	// roles lists the sufficient roles.
	roles []gates.Role
	// everywhere requires an unrestricted role. Otherwise a role of any scope is sufficient, and each
	// event or entry is checked.
	everywhere bool
	// roleless requires no role. People have none before they join a team, or if they only sign in.
	roleless bool
	// public requires no identification.
	public bool
	// acts marks calls that change something. The node decides which of them a suspended principal may
	// make. All other calls are refused while the caller is suspended from everything.
	acts bool
	// records marks the calls with which applications add entries. Server.recording has their rules.
	records bool
}

// Common needs.
var (
	anybody  = need{roles: append(gates.Roles(), gates.AnyTeam)}
	changes  = need{roles: anybody.roles, acts: true}
	own      = need{roleless: true, acts: true}
	submits  = need{roles: []gates.Role{gates.Submitter}, acts: true, records: true}
	reads    = need{roles: append([]gates.Role{gates.Reader}, gates.SystemReaders()...)}
	operates = need{roles: []gates.Role{gates.Operator}, everywhere: true, acts: true}
	audits   = need{roles: []gates.Role{gates.Auditor}, everywhere: true}
	governs  = need{roles: gates.SystemReaders()}
)

// needs contains every procedure by its path, and every other route by its pattern. Requests for
// any other procedure are refused. TestAccessMatrix fails if one is missing.
var needs = map[string]need{
	"/exonode.v1.LedgerService/Append":              submits,
	"/exonode.v1.LedgerService/AppendBatch":         submits,
	"/exonode.v1.LedgerService/AppendStream":        submits,
	"/exonode.v1.LedgerService/Get":                 reads,
	"/exonode.v1.LedgerService/Lookup":              reads,
	"/exonode.v1.LedgerService/List":                reads,
	"/exonode.v1.LedgerService/Watch":               reads,
	"/exonode.v1.LedgerService/Head":                anybody,
	"/exonode.v1.LedgerService/GetInclusionProof":   anybody,
	"/exonode.v1.LedgerService/GetConsistencyProof": anybody,
	"/exonode.v1.LedgerService/GetCheckpoint":       anybody,
	"/exonode.v1.LedgerService/GetTrustPolicy":      anybody,

	"/exonode.v1.ClusterService/Status":        anybody,
	"/exonode.v1.ClusterService/Members":       anybody,
	"/exonode.v1.ClusterService/Remove":        operates,
	"/exonode.v1.ClusterService/Leave":         operates,
	"/exonode.v1.ClusterService/RotateLogKey":  operates,
	"/exonode.v1.ClusterService/Transfer":      operates,
	"/exonode.v1.ClusterService/Promote":       operates,
	"/exonode.v1.ClusterService/Scrub":         operates,
	"/exonode.v1.ArchiveService/RefillArchive": operates,

	"/exonode.v1.CatalogService/ListKinds":    anybody,
	"/exonode.v1.CatalogService/RegisterKind": operates,
	"/exonode.v1.CatalogService/RetireKind":   operates,

	// The state machine checks whether the caller may make the change.
	"/exonode.v1.AccessService/WhoAmI":         own, // suspended principals can see their state
	"/exonode.v1.AccessService/ListPrincipals": governs,
	"/exonode.v1.AccessService/Grant":          {roles: []gates.Role{gates.Operator}, acts: true},
	"/exonode.v1.AccessService/Revoke":         changes,                                                        // the caller's own, or any as an operator
	"/exonode.v1.AccessService/IssueToken":     {roles: []gates.Role{gates.Operator, gates.Judge}, acts: true}, // a judge replaces the tokens of others
	"/exonode.v1.AccessService/RevokeToken":    own,                                                            // the caller's own, or any as an operator or judge
	"/exonode.v1.AccessService/RegisterKey":    own,                                                            // the caller's own, or any as a judge
	"/exonode.v1.AccessService/RevokeKey":      changes,                                                        // the caller's own, or any as a judge
	"/exonode.v1.AccessService/Suspend":        {roles: []gates.Role{gates.Judge}, acts: true},
	"/exonode.v1.AccessService/Restore":        {roles: []gates.Role{gates.Judge}, acts: true},
	"/exonode.v1.AccessService/LockOut":        {roles: []gates.Role{gates.Operator, gates.Judge}, everywhere: true, acts: true},

	// The state machine checks who may decide a request, according to policy. Lists contain the
	// caller's own requests, and those that it may see.
	"/exonode.v1.GovernanceService/ListRequests":     anybody,
	"/exonode.v1.GovernanceService/GetRequest":       anybody,
	"/exonode.v1.GovernanceService/GetRequested":     anybody, // for its approvers, and readers of its entry
	"/exonode.v1.GovernanceService/DescribeRequest":  anybody,
	"/exonode.v1.GovernanceService/Decide":           changes,
	"/exonode.v1.GovernanceService/Withdraw":         changes,
	"/exonode.v1.GovernanceService/Veto":             {roles: []gates.Role{gates.Judge}, acts: true},
	"/exonode.v1.GovernanceService/Authorize":        submits,
	"/exonode.v1.GovernanceService/ListPermits":      anybody,
	"/exonode.v1.GovernanceService/DeclareEmergency": {roles: []gates.Role{gates.Responder}, acts: true, records: true},
	"/exonode.v1.GovernanceService/ListReviews":      anybody,
	"/exonode.v1.GovernanceService/CloseReview":      {roles: []gates.Role{gates.Judge}, acts: true},

	"/exonode.v1.SignInService/ListProviders": {public: true},
	"/exonode.v1.SignInService/SignIn":        {public: true}, // the ID token identifies the caller

	"/exonode.v1.PolicyService/GetPolicy": anybody,
	"/exonode.v1.PolicyService/Amend":     {roles: []gates.Role{gates.Legislator}, acts: true},

	"/exonode.v1.RedactionService/Redact":       operates,
	"/exonode.v1.RedactionService/GetPurge":     governs,
	"/exonode.v1.RedactionService/AddHold":      {roles: []gates.Role{gates.Operator, gates.Judge}, everywhere: true, acts: true},
	"/exonode.v1.RedactionService/PlaceHold":    {roles: []gates.Role{gates.Operator, gates.Judge}, everywhere: true, acts: true},
	"/exonode.v1.RedactionService/ReleaseHold":  {roles: []gates.Role{gates.Judge}, everywhere: true, acts: true},
	"/exonode.v1.RedactionService/ListHolds":    governs,
	"/exonode.v1.RedactionService/ResumeExpiry": operates,
	"/exonode.v1.RedactionService/RecordLoss":   operates,

	"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo":      anybody,
	"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo": anybody,

	"GET /v1/hooks":      {roles: []gates.Role{gates.Operator}},
	"POST /v1/debug":     operates,
	"POST /v1/secret":    operates,
	"POST /v1/node-key":  operates,
	"POST /v1/log-level": operates,
	"POST /v1/backup":    audits,

	"POST /v1/backup/verification": audits,

	"GET /v1/policy":                     anybody,
	"POST /v1/policy/check":              anybody,
	"POST /v1/policy/try":                reads,
	"GET /v1/entries/{sequence}/verdict": anybody, // for readers of the entry, and approvers of a pending request

	eraseRoute:        operates,
	previewRoute:      operates,
	erasureRoute:      anybody, // for readers of its entry, and approvers of its request
	confirmationRoute: anybody, // likewise
	erasuresRoute:     {roles: gates.SystemReaders(), everywhere: true},

	deletionRoute:       anybody, // for those who may propose or decide the change, or read all entries
	retentionRoute:      anybody,
	entryRetentionRoute: reads,
	retainRoute:         anybody,

	askRoute:           submits,
	permitsRoute:       anybody,
	outcomeRoute:       submits,
	"GET /v1/calls":    anybody, // approvers see the calls that they may decide, or have decided
	"GET /v1/sessions": anybody,

	"GET /v1/lab":          anybody,
	"GET /v1/lab/scenario": anybody,
	"POST /v1/lab/actions": operates,
	"POST /v1/lab/probes":  operates,

	framedRoute:                          {public: true, records: true}, // it checks the need of AppendStream after the upgrade
	verifyHookRoute:                      {public: true},
	hookRoute:                            {public: true, records: true},
	"POST " + otlp.Path:                  submits,
	otlp.Procedure:                       submits,
	"POST /v1/events":                    submits,
	"OPTIONS /v1/events":                 submits, // consent to deliveries, so only for senders that may deliver
	"GET /v1/entries":                    reads,
	"GET /v1/entries/{sequence}":         reads,
	"GET /v1/histogram":                  reads,
	"GET /v1/extract":                    reads,
	"POST /v1/extract":                   reads,
	watchRoute:                           reads,
	"GET /v1/names":                      reads,
	"GET /v1/lookup":                     reads,
	"GET /v1/entries/{sequence}/receipt": reads,
	"GET /v1/health":                     anybody,
	"POST /v1/health":                    anybody,
	"GET /v1/activity":                   anybody,
	"GET /v1/head":                       anybody,
	"GET /v1/status":                     anybody,
	"/":                                  {public: true}, // answers that there is no such route
	"GET /checkpoint":                    anybody,
	"GET /tile/":                         audits, // entry bundles contain all headers
	// The request has the signature of a log that this node knows.
	"POST /witness/" + tlogwitness.Path: {public: true},
}

// needOf returns what a request requires, and whether it is listed in needs.
func (s *Server) needOf(mux *http.ServeMux, r *http.Request) (need, bool) {
	_, pattern := mux.Handler(r)
	n, ok := needs[pattern]
	if !ok {
		n, ok = needs[r.URL.Path]
	}
	n.public = n.public || s.cfg.PublicLog && (pattern == "GET /checkpoint" || pattern == "GET /tile/")
	return n, ok
}

// authorize passes a request to mux if its caller is allowed to make it, with the Caller in its context.
func (s *Server) authorize(mux *http.ServeMux) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.cfg.Access.Open() {
			mux.ServeHTTP(w, r)
			return
		}
		need, known := s.needOf(mux, r)
		ctx, err := s.authorized(r, need, known)
		if err != nil {
			Refuse(w, r, err)
			return
		}
		mux.ServeHTTP(w, r.WithContext(ctx))
	})
}

// authorized returns the context of a request with its Caller, or an error if the caller lacks what it needs.
func (s *Server) authorized(r *http.Request, n need, known bool) (context.Context, error) {
	if s.cfg.Access.Open() || n.public {
		return r.Context(), nil
	}
	caller, err := identify(s.cfg.Access, r)
	if err := s.admit(r, caller, err, n, known); err != nil {
		return nil, err
	}
	return context.WithValue(r.Context(), callerKey{}, caller), nil
}

// admit returns nil if a caller has what a request needs, and otherwise records the refusal. err is the
// result of identifying the caller.
func (s *Server) admit(r *http.Request, caller nodeapi.Caller, err error, n need, known bool) error {
	access := s.cfg.Access
	unidentified := err
	unknown := err != nil
	if !unknown && !access.Open() {
		err = permitted(access.Rights(), caller.Principal, n, known)
	}
	s.noteAdmission(r, caller, unidentified, err)
	if err != nil && !access.Open() {
		host, _, _ := net.SplitHostPort(r.RemoteAddr)
		err = access.RecordUnauthorized(caller, host, err)
	}
	if doubt := s.doubtsRefusal(r, caller, unidentified); doubt != nil {
		return doubt
	}
	if e, ok := errors.AsType[*api.Error](err); ok && unknown && e.Code == api.Unauthorized {
		err = &statusError{err: e, status: http.StatusUnauthorized, header: map[string]string{"WWW-Authenticate": challenge(r)}}
	}
	return err
}

// doubtsRefusal returns an error that sends a caller to another node, if its token may be newer than what this node has.
// Services replace their tokens every hour, and no client tries another node once its token is refused.
func (s *Server) doubtsRefusal(r *http.Request, caller nodeapi.Caller, unidentified error) error {
	neverSeen := api.ReasonOf(unidentified) == api.CredentialUnknown && caller.Principal == ""
	looksLikeToken := strings.Contains(r.Header.Get("Authorization"), " exo_")
	if !neverSeen || !looksLikeToken || unfenced[r.URL.Path] { // those paths are about this node
		return nil
	}
	behind := api.AsError(s.cfg.Node.Ready())
	if behind == nil {
		return nil
	}
	return &api.Error{
		Code: api.NotReady, Message: "this node doesn't know the token, but may be missing new entries: " + behind.Message,
		Hint: "use another node; if the token is revoked, that will say so", RetryAfterMillis: 500,
	}
}

// challenge returns the value of WWW-Authenticate (RFC 6750).
func challenge(r *http.Request) string {
	if r.Header.Get("Authorization") == "" {
		return `Bearer realm="exonode"`
	}
	return `Bearer realm="exonode", error="invalid_token"`
}

// identify returns the owner of a request's bearer token, or of the connection's client certificate if there
// is no token. Access decides about requests without either. The error never quotes the Authorization header,
// because a token without a scheme looks like a scheme.
func identify(access Access, r *http.Request) (nodeapi.Caller, error) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	shown := nodeapi.Secret(strings.TrimSpace(token))
	switch {
	case strings.EqualFold(scheme, "bearer") && shown != "":
		if shown.Certificate() != nil { // certificates are public; only a handshake proves possession
			return nodeapi.Caller{Credential: "token"}, &api.Error{Code: api.Unauthorized, Message: "a certificate cannot be used as a bearer token", Hint: "present it in the TLS handshake"}
		}
		return access.Identify(shown)
	case r.TLS != nil && len(r.TLS.PeerCertificates) > 0:
		return access.Identify(nodeapi.Secret(r.TLS.PeerCertificates[0].Raw))
	}
	caller, err := access.Identify("")
	if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.Unauthorized && r.Header.Get("Authorization") != "" {
		err = &api.Error{
			Code: api.Unauthorized, Message: "the Authorization header has no bearer token",
			Hint: "send the HTTP header `Authorization: Bearer TOKEN`, with the word Bearer",
		}
	}
	return caller, err
}

// permitted returns an error unless a principal has what a request needs.
func permitted(rights Rights, principal string, n need, known bool) error {
	if !known {
		return &api.Error{Code: api.Unauthorized, Message: "no role is defined for this call", Hint: "this is a bug; please report it"}
	}
	if !n.acts {
		err := rights.Stopped(principal, "", "")
		if n.everywhere { // these calls can't omit what the caller may not see
			err = rights.Curbed(principal)
		}
		if err != nil {
			return visibility.Suspension(err)
		}
	}
	if n.roleless {
		return nil
	}
	for _, role := range n.roles {
		if n.everywhere && rights.Holds(principal, role, "", "", "") || !n.everywhere && rights.Has(principal, role) {
			return nil
		}
	}
	var names []string
	for _, role := range n.roles {
		names = append(names, string(role))
	}
	want := strings.Join(names, ", ")
	if n.everywhere {
		for _, role := range n.roles {
			if err := rights.Barred(principal, role, "", "", ""); err != nil {
				return visibility.Suspension(err)
			}
		}
		want += " without a restriction"
	}
	return &api.Error{
		Code: api.Unauthorized, Message: fmt.Sprintf("%s lacks a role for this call; it requires one of: %s", principal, want),
		Hint: "ask an operator for a role: `exonode grant add`",
	}
}
