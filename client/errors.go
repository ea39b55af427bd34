package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

// ErrClosed is the reason why a call failed if its Client or Durable was closed.
var ErrClosed = errors.New("client: closed")

// ErrAddress is wrapped by errors about an invalid address in a Config.
var ErrAddress = errors.New("bad address")

// errRetryFor is the cause if a call without a deadline exceeds Config.RetryFor.
var errRetryFor = errors.New("no answer within the retry time limit")

// errStalled is the reason to leave a stream whose node doesn't answer.
var errStalled = errors.New("it stopped answering")

// errSpeaksTLS is the reason why a connection in clear text failed.
var errSpeaksTLS = errors.New("it speaks TLS: use an https:// address and the CA certificate")

// errNoHTTP is the reason why a connection failed if the server has another protocol.
var errNoHTTP = errors.New("it does not speak HTTP: it is not a node's API")

// errOnlyHTTP2 ends a connection for HTTP/1.1 whose server began with HTTP/2. That server didn't understand the request.
var errOnlyHTTP2 = errors.New("it speaks only HTTP/2: retry")

// IncompleteError reports that a call ended before the outcome of its event was known: the caller's
// context ended, or Config.RetryFor was over. It is always safe to append the same event with the
// same ID again. To find the outcome without a retry, use Client.Lookup.
type IncompleteError struct {
	// Key identifies the event, with the ID that was sent.
	Key chain.Key
	// Sent reports that a node may have received the event. If it is false, this call didn't write
	// the event.
	Sent bool
	// Last is the last failure: an [*api.Error], an [*UnreachableError], or nil if the nodes were
	// only slow.
	Last error
	// Cause is why the call ended: the context's error, ErrClosed, or the end of Config.RetryFor.
	Cause error
}

// Error implements error.
func (e *IncompleteError) Error() string {
	why := e.Cause.Error()
	if e.Last != nil {
		why += "; last failure: " + e.last()
	}
	if e.Sent {
		return fmt.Sprintf("it is unknown whether event %q of source %q was written: retry with the same id, or look it up (%s)", e.Key.ID, e.Key.Source, why)
	}
	if classifyCall(e.Cause) == determinate { // retrying can't help
		return fmt.Sprintf("event %q of source %q was not written: %s", e.Key.ID, e.Key.Source, why)
	}
	return fmt.Sprintf("event %q of source %q was not written: retry (%s)", e.Key.ID, e.Key.Source, why)
}

// last returns the text of Last without its advice. For an error from a node, it returns the cause,
// but not the outcome after the semicolon: an earlier attempt may have had another one.
func (e *IncompleteError) last() string {
	if node := new(api.Error); errors.As(e.Last, &node) {
		cause, _, _ := strings.Cut(node.Message, ";")
		return fmt.Sprintf("%s: %s", node.Code, cause)
	}
	if unreachable, ok := errors.AsType[*UnreachableError](e.Last); ok {
		return unreachable.tried()
	}
	return e.Last.Error()
}

// Unwrap returns Cause and Last.
func (e *IncompleteError) Unwrap() []error {
	if e.Last == nil {
		return []error{e.Cause}
	}
	return []error{e.Cause, e.Last}
}

// UnreachableError reports that no address answered. Retry later, or correct the addresses.
type UnreachableError struct {
	// Tried lists the addresses in the order of their last attempts.
	Tried []Attempt
	// Cause is what ended the attempts: a context's error, or nil.
	Cause error
}

// Attempt is a failed attempt at one address.
type Attempt struct {
	// Address is as in Client.Addresses. If its name leads to several nodes, " at " and the IP address follow.
	Address string
	Err     error
}

// Error implements error.
func (e *UnreachableError) Error() string {
	if proxy := proxyError(e); proxy != nil {
		return e.tried() + "; " + proxy.advice()
	}
	text := e.tried() + "; check the addresses, or start a cluster with `exonode dev`"
	if slices.ContainsFunc(e.Tried, func(t Attempt) bool { return misunderstood(t.Err) }) {
		text += "; if the nodes use TLS, use https:// and the CA certificate"
	}
	return text
}

func (e *UnreachableError) tried() string {
	attempts := convert(e.Tried, func(t Attempt) string { return fmt.Sprintf("%s (%s)", t.Address, t.Brief()) })
	if proxyError(e) != nil {
		return "no node answered: tried " + strings.Join(attempts, ", ")
	}
	return "no address answered: tried " + strings.Join(attempts, ", ")
}

// wraps reports whether err wraps an error of a type.
func wraps[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

// proxyError returns the *ProxyError that err wraps, or nil.
func proxyError(err error) *ProxyError {
	e, _ := errors.AsType[*ProxyError](err)
	return e
}

// netOp returns the network operation that failed, or "".
func netOp(err error) string {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Op
	}
	return ""
}

// misunderstood reports that a server answered, but uses another protocol or isn't trusted by this
// client.
func misunderstood(err error) bool {
	var timeout interface{ Timeout() bool }
	explained := netOp(err) == "dial" || api.CodeOf(err) != "" || errors.As(err, &timeout) && timeout.Timeout()
	return !explained && !errors.Is(err, errStalled) && !errors.Is(err, errSpeaksTLS) && !errors.Is(err, errNoHTTP)
}

// misdirected reports that every address leads to a server with another protocol or without trust, or to a proxy that
// refuses. The caller must correct the configuration, so retrying won't help.
func misdirected(tried []Attempt, addresses int) bool {
	worthRetrying := func(t Attempt) bool {
		proxy := proxyError(t.Err)
		refused := proxy != nil && proxy.final()
		return !misplaced(t.Err) && !refused
	}
	return len(tried) >= addresses && !slices.ContainsFunc(tried, worthRetrying)
}

// misplaced reports that the connection was refused before any request was read.
func misplaced(err error) bool {
	return errors.Is(err, errSpeaksTLS) || errors.Is(err, errNoHTTP) || errors.Is(err, http.ErrSchemeMismatch) ||
		wraps[*tls.CertificateVerificationError](err) || wraps[tls.RecordHeaderError](err) ||
		netOp(err) == "remote error" // a TLS alert, such as for a missing client certificate
}

// Unwrap returns Cause and the errors of the attempts.
func (e *UnreachableError) Unwrap() []error {
	var errs []error
	if e.Cause != nil {
		errs = append(errs, e.Cause)
	}
	for _, t := range e.Tried {
		errs = append(errs, t.Err)
	}
	return errs
}

// VerifyError reports a response that contradicts itself or the request. Examples are bytes that
// don't match their hash, an envelope that doesn't match its header, an entry that differs from the
// submitted event, or a gap in a watch. The node is broken or dishonest: use another node, and
// verify the chain with `exonode verify`.
type VerifyError struct {
	// Address is that of the node that sent the response.
	Address string
	// Sequence is that of the entry in question.
	Sequence uint64
	// Problem describes the mismatch.
	Problem string
}

// Error implements error.
func (e *VerifyError) Error() string {
	return fmt.Sprintf("entry %d from %s failed verification: %s; run `exonode verify` on that node", e.Sequence, e.Address, e.Problem)
}

// InconsistentError reports two heads of one chain that can't both be true. The chain was
// rewritten, truncated or forked between them, or it is another chain. Keep both heads as evidence.
// The Verifier goes on trusting the head in Trusted until the caller discards it.
type InconsistentError struct {
	// Trusted is the largest head seen before. Told is the head that contradicts it, from the node
	// at Address.
	Trusted, Told Head
	Address       string
	// Problem describes the contradiction.
	Problem string
}

// Error implements error.
func (e *InconsistentError) Error() string {
	return fmt.Sprintf("the chain contradicts the head trusted before: %s; trusted: %v; from %s: %v; keep both as evidence, and run `exonode verify` on each node",
		e.Problem, e.Trusted, e.Address, e.Told)
}

// class says how to continue after a failed attempt.
type class uint8

const (
	// determinate: the cluster has decided; don't retry.
	determinate class = iota
	// elsewhere: retry at the next address.
	elsewhere
	// later: retry at the same address after the suggested delay.
	later
)

// classify returns the class of an [*api.Error].
func classify(e *api.Error) class {
	switch e.Code {
	case api.QueueFull:
		return later
	case api.NoLeader, api.UnknownOutcome, api.NotReady, api.BehindSession, api.NotFinal, api.DeadlineExceeded, api.Canceled:
		return elsewhere
	default:
		return determinate
	}
}

// classifyWrite is classifyCall for a write that may be repeated. A failure of the node is no verdict
// on the event, even if it has the code api.Internal.
func classifyWrite(err error) class {
	if api.CodeOf(err) == api.Internal {
		return elsewhere
	}
	return classifyCall(err)
}

// didNothing reports that this attempt didn't write the event, and won't do so later.
func didNothing(e *api.Error) bool {
	return e.Code == api.NoLeader || e.Code == api.NotReady || e.Code == api.QueueFull
}

// classifyCall returns the class of an error from a call to a node.
func classifyCall(err error) class {
	if e, ok := errors.AsType[*api.Error](err); ok {
		return classify(e)
	}
	u, ok := errors.AsType[*UnreachableError](err)
	if ok && misdirected(u.Tried, len(u.Tried)) || wraps[*VerifyError](err) || wraps[*InconsistentError](err) {
		return determinate
	}
	return elsewhere
}

// fromConnect returns the [*api.Error] in an error from Connect, if the node sent one. It returns
// transport errors unchanged.
func fromConnect(err error) error {
	if e := proxyError(err); e != nil {
		return e
	}
	if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.TooLarge {
		return e // a proxy's refusal, without the layers of HTTP
	}
	if e, ok := errors.AsType[*api.Error](err); ok && api.ReasonOf(e) == api.CredentialMissing {
		return e // from authorizeRequest
	}
	ce, ok := errors.AsType[*connect.Error](err)
	if !ok {
		return err
	}
	for _, d := range ce.Details() {
		v, _ := d.Value() // nil for an unknown type
		if detail, ok := v.(*exonodev1.ErrorDetail); ok && detail.GetCode() != "" {
			return api.ErrorFromProto(detail)
		}
	}
	switch ce.Code() {
	case connect.CodeUnauthenticated, connect.CodePermissionDenied:
		return &api.Error{Code: api.Unauthorized, Message: ce.Message(), Hint: "check the token or the client certificate"}
	case connect.CodeInvalidArgument, connect.CodeOutOfRange:
		return &api.Error{Code: api.Malformed, Message: ce.Message()}
	case connect.CodeUnimplemented:
		return fmt.Errorf("not an Exonode API, or an older version: %w", err)
	}
	return err
}

// Brief describes the failure in a few words.
func (a Attempt) Brief() string {
	err := a.Err
	var errno syscall.Errno
	var dns *net.DNSError
	var ce *connect.Error
	var left *departure
	switch {
	case wraps[*api.Error](err):
		return string(api.CodeOf(err))
	case proxyError(err) != nil:
		return proxyError(err).Error()
	case errors.As(err, &left):
		return left.Error()
	case errors.Is(err, errStalled):
		return errStalled.Error()
	case errors.Is(err, errSpeaksTLS):
		return errSpeaksTLS.Error()
	case errors.Is(err, errNoHTTP), strings.HasSuffix(err.Error(), "tls: no application protocol"):
		return errNoHTTP.Error()
	case errors.As(err, &errno):
		return errno.Error()
	case errors.As(err, &dns):
		return "no such host " + dns.Name
	case wraps[x509.UnknownAuthorityError](err):
		return "its certificate is signed by an unknown authority"
	case wraps[tls.RecordHeaderError](err), errors.Is(err, http.ErrSchemeMismatch):
		return "it does not speak TLS"
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return "timed out"
	case errors.Is(err, context.Canceled):
		return "no answer in time"
	case errors.As(err, &ce):
		return ce.Message()
	}
	return err.Error()
}
