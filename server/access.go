package server

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/tlogwitness"
	"github.com/exonode/exonode/gates"
)

// Access identifies callers and knows their roles, according to the chain. Package node implements it. Its
// methods are safe for concurrent use and never block.
type Access interface {
	// Open reports whether the cluster has no principals. Every caller is then "local", with all roles.
	Open() bool
	// Identify returns the owner of a token or certificate. "" means that the caller presented
	// neither. Errors are *api.Error.
	Identify(shown Secret) (Caller, error)
	// Has reports whether a principal has a role, in any scope.
	Has(principal, role string) bool
	// Holds reports whether a principal has a role that covers a workspace, kind and source. "" stands
	// for all of them.
	Holds(principal, role, workspace, kind, source string) bool
	// Barred returns an error if a principal can't use an unrestricted role because of a suspension.
	Barred(principal, role string) error
	// Suspended returns an error if a principal is suspended from a kind in a workspace; "" stands for
	// all. Curbed returns an error if a principal is suspended from anything.
	Suspended(principal, workspace, kind string) error
	Curbed(principal string) error
	// Decides reports whether a principal may approve or reject a request.
	Decides(principal string, r *gates.Request) bool
	// Refused records a request that authorization refused with err, and the address that it came from.
	// It returns the error for the caller: err, or another one after too many refusals.
	Refused(caller Caller, remote string, err error) error
	// Shown is called with the header of each entry that a principal reads, since policy can require a
	// record of that. about returns the workspace of the event that an entry is about.
	Shown(principal string, header []byte, about func(*chain.Header) string)
}

// open is the Access of a server without one. The server calls no other method of an open Access.
type open struct{ Access }

func (open) Open() bool                                       { return true }
func (open) Identify(Secret) (Caller, error)                  { return Caller{Principal: "local"}, nil }
func (open) Shown(string, []byte, func(*chain.Header) string) {}

// Secret is a caller's credential: the text of a token, or the client certificate (DER) of its TLS
// connection. It is hidden in logs and JSON; code that forwards it must convert it to a string.
type Secret string

// Certificate returns s as a certificate, or nil if it isn't one. A certificate proves nothing by itself:
// accept it only from a TLS handshake, or from a node that had the handshake.
func (s Secret) Certificate() *x509.Certificate {
	c, err := x509.ParseCertificate([]byte(s))
	if err != nil {
		return nil
	}
	return c
}

// String implements fmt.Stringer.
func (Secret) String() string { return "[secret]" }

// Format implements fmt.Formatter, for all verbs.
func (Secret) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte("[secret]")) }

// LogValue implements slog.LogValuer.
func (Secret) LogValue() slog.Value { return slog.StringValue("[secret]") }

// MarshalText implements encoding.TextMarshaler.
func (Secret) MarshalText() ([]byte, error) { return []byte("[secret]"), nil }

// The roles, as package gates names them.
const (
	reader     = "reader"
	submitter  = "submitter"
	auditor    = "auditor"
	responder  = "emergency"
	approver   = "approver"
	operator   = "operator"
	legislator = "legislator"
	judge      = "judge"
)

// need is what a procedure or route requires of its caller.
type need struct {
	// roles lists the sufficient roles. If it is empty, any role is sufficient.
	roles []string
	// everywhere requires an unrestricted role. Otherwise a role of any scope is sufficient, and each
	// event or entry is checked.
	everywhere bool
	// public requires no identification.
	public bool
	// acts marks calls that change something. The node decides which of them a suspended principal may
	// make. All other calls are refused while the caller is suspended from everything.
	acts bool
}

// Common needs.
var (
	anybody  = need{}
	changes  = need{acts: true}
	submits  = need{roles: []string{submitter}, acts: true}
	reads    = need{roles: []string{reader, auditor, operator, approver, legislator, judge}}
	operates = need{roles: []string{operator}, everywhere: true, acts: true}
	audits   = need{roles: []string{auditor}, everywhere: true}
	governs  = need{roles: []string{auditor, operator, approver, legislator, judge}}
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

	"/exonode.v1.ClusterService/Status":       anybody,
	"/exonode.v1.ClusterService/Members":      anybody,
	"/exonode.v1.ClusterService/Remove":       operates,
	"/exonode.v1.ClusterService/Leave":        operates,
	"/exonode.v1.ClusterService/RotateLogKey": operates,
	"/exonode.v1.ClusterService/Transfer":     operates,

	"/exonode.v1.CatalogService/ListKinds":    anybody,
	"/exonode.v1.CatalogService/RegisterKind": operates,
	"/exonode.v1.CatalogService/RetireKind":   operates,

	// The state machine checks whether the caller may make the change.
	"/exonode.v1.AccessService/WhoAmI":         changes, // suspended principals can see their state
	"/exonode.v1.AccessService/ListPrincipals": governs,
	"/exonode.v1.AccessService/Grant":          {roles: []string{operator}, acts: true},
	"/exonode.v1.AccessService/Revoke":         changes,                                        // the caller's own, or any as an operator
	"/exonode.v1.AccessService/IssueToken":     {roles: []string{operator, judge}, acts: true}, // a judge replaces the tokens of others
	"/exonode.v1.AccessService/RevokeToken":    changes,                                        // the caller's own, or any as an operator or judge
	"/exonode.v1.AccessService/RegisterKey":    changes,                                        // the caller's own, or any as a judge
	"/exonode.v1.AccessService/RevokeKey":      changes,                                        // the caller's own, or any as a judge
	"/exonode.v1.AccessService/Suspend":        {roles: []string{judge}, acts: true},
	"/exonode.v1.AccessService/Restore":        {roles: []string{judge}, acts: true},

	// The state machine checks who may decide a request, according to policy. Lists contain the
	// caller's own requests, and those that it may see.
	"/exonode.v1.GovernanceService/ListRequests":     anybody,
	"/exonode.v1.GovernanceService/GetRequest":       anybody,
	"/exonode.v1.GovernanceService/GetRequested":     anybody, // for its approvers, and readers of its entry
	"/exonode.v1.GovernanceService/Decide":           changes,
	"/exonode.v1.GovernanceService/Withdraw":         changes,
	"/exonode.v1.GovernanceService/Veto":             {roles: []string{judge}, acts: true},
	"/exonode.v1.GovernanceService/Authorize":        submits,
	"/exonode.v1.GovernanceService/ListPermits":      anybody,
	"/exonode.v1.GovernanceService/DeclareEmergency": {roles: []string{responder}, acts: true},
	"/exonode.v1.GovernanceService/ListReviews":      anybody,
	"/exonode.v1.GovernanceService/CloseReview":      {roles: []string{judge}, acts: true},

	"/exonode.v1.PolicyService/GetPolicy": anybody,
	"/exonode.v1.PolicyService/Amend":     {roles: []string{legislator}, acts: true},

	"/exonode.v1.RedactionService/Redact":      operates,
	"/exonode.v1.RedactionService/GetPurge":    governs,
	"/exonode.v1.RedactionService/AddHold":     {roles: []string{operator, judge}, everywhere: true, acts: true},
	"/exonode.v1.RedactionService/ReleaseHold": {roles: []string{judge}, everywhere: true, acts: true},
	"/exonode.v1.RedactionService/ListHolds":   governs,

	"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo":      anybody,
	"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo": anybody,

	"POST /v1/events":            submits,
	"OPTIONS /v1/events":         submits, // consent to deliveries, so only for senders that may deliver
	"GET /v1/entries":            reads,
	"GET /v1/entries/{sequence}": reads,
	"GET /v1/lookup":             reads,
	"GET /v1/head":               anybody,
	"GET /v1/status":             anybody,
	"/":                          {public: true}, // answers that there is no such route
	"GET /checkpoint":            anybody,
	"GET /tile/":                 audits, // entry bundles contain all headers
	// The request has the signature of a log that this node knows.
	"POST /witness/" + tlogwitness.Path: {public: true},
}

// needOf returns what a request requires, and whether it is listed in needs.
func needOf(mux *http.ServeMux, r *http.Request) (need, bool) {
	_, pattern := mux.Handler(r)
	if n, ok := needs[pattern]; ok {
		return n, true
	}
	n, ok := needs[r.URL.Path]
	return n, ok
}

// authorize passes a request to mux if its caller is allowed to make it, with the Caller in its context.
func (s *Server) authorize(mux *http.ServeMux) http.Handler {
	access := s.cfg.Access
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		need, known := needOf(mux, r)
		if _, pattern := mux.Handler(r); s.cfg.PublicLog && (pattern == "GET /checkpoint" || pattern == "GET /tile/") {
			need.public = true
		}
		if access.Open() || known && need.public {
			mux.ServeHTTP(w, r)
			return
		}
		caller, err := identify(access, r)
		unknown := err != nil
		if !unknown {
			err = permitted(access, caller.Principal, need, known)
		}
		if err == nil {
			mux.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, caller)))
			return
		}
		host, _, _ := net.SplitHostPort(r.RemoteAddr)
		err = access.Refused(caller, host, err)
		if e, ok := errors.AsType[*api.Error](err); ok && unknown && e.Code == api.Unauthorized {
			err = &statusError{err: e, status: http.StatusUnauthorized, header: map[string]string{"WWW-Authenticate": challenge(r)}}
		}
		refuse(w, r, err)
	})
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
func identify(access Access, r *http.Request) (Caller, error) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	shown := Secret(strings.TrimSpace(token))
	switch {
	case strings.EqualFold(scheme, "bearer") && shown != "":
		if shown.Certificate() != nil { // certificates are public; only a handshake proves possession
			return Caller{Credential: "token"}, &api.Error{Code: api.Unauthorized, Message: "a certificate cannot be used as a bearer token", Hint: "present it in the TLS handshake"}
		}
		return access.Identify(shown)
	case r.TLS != nil && len(r.TLS.PeerCertificates) > 0:
		return access.Identify(Secret(r.TLS.PeerCertificates[0].Raw))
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

func permitted(access Access, principal string, n need, known bool) error {
	if !known {
		return &api.Error{Code: api.Unauthorized, Message: "no role is defined for this call", Hint: "this is a bug; please report it"}
	}
	if !n.acts {
		err := access.Suspended(principal, "", "")
		if n.everywhere { // these calls can't omit what the caller may not see
			err = access.Curbed(principal)
		}
		if err != nil {
			return err
		}
	}
	may := func(role string) bool {
		if n.everywhere {
			return access.Holds(principal, role, "", "", "")
		}
		return access.Has(principal, role)
	}
	roles := n.roles
	if len(roles) == 0 {
		roles = []string{reader, submitter, auditor, responder, approver, operator, legislator, judge}
	}
	if slices.ContainsFunc(roles, may) {
		return nil
	}
	want := strings.Join(roles, ", ")
	if n.everywhere {
		for _, role := range roles {
			if err := access.Barred(principal, role); err != nil {
				return err
			}
		}
		want += " without a restriction"
	}
	return &api.Error{
		Code: api.Unauthorized, Message: fmt.Sprintf("%s lacks a role for this call; it requires one of: %s", principal, want),
		Hint: "ask an operator for a role: `exonode grant add`",
	}
}
