package server

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/ingest"
)

// These routes are public in needs, since they identify their callers themselves.
const hookRoute, verifyHookRoute = "POST /v1/hooks/{name}", "GET /v1/hooks/{name}"

// Hook turns the deliveries of another program into events. Redeliveries are duplicates only if all nodes
// have the same hooks.
type Hook struct {
	Mapping           *mapping.Mapping
	Workspace, Source string
	// Signature is nil if senders present their own token or certificate.
	Signature *Signature
	// Token is the credential with which the hook submits signed deliveries. The leader checks it like
	// any other, so it can be revoked.
	Token nodeapi.Secret
	// Signatures and Tokens, if not nil, supply the replacements of Signature and Token.
	Signatures Renewable[*Signature]
	Tokens     Renewable[nodeapi.Secret]
}

// Renewable is a secret that can be replaced while the server runs. It must be safe for concurrent use.
type Renewable[T any] interface {
	// Try calls use with each version that may apply, until one call succeeds. It returns the last error.
	Try(use func(T) error) error
}

// try calls use with the versions of a secret, or with first if there are no others.
func try[T any](first T, versions Renewable[T], use func(T) error) error {
	if versions == nil {
		return use(first)
	}
	return versions.Try(use)
}

// hookOf returns the hook that a request names.
func (s *service) hookOf(r *http.Request) (Hook, error) {
	hook, ok := s.hook(r.PathValue("name"))
	if !ok {
		return hook, &api.Error{Code: api.NotFound, Message: fmt.Sprintf("this node has no hook %.64q", r.PathValue("name")), Hint: "add it to the file of --hooks on every node"}
	}
	return hook, nil
}

// hookVerification is the response that Okta expects.
type hookVerification struct {
	Verification string `json:"verification"`
}

// getHook answers the request with which Okta verifies a hook before it sends anything.
func (s *service) getHook(w http.ResponseWriter, r *http.Request) error {
	hook, err := s.hookOf(r)
	if err != nil {
		return err
	}
	challenge := r.Header.Get("X-Okta-Verification-Challenge")
	if challenge == "" || hook.Signature != nil {
		return &statusError{
			err:    &api.Error{Code: api.Unimplemented, Message: "a hook takes deliveries with POST"},
			status: http.StatusMethodNotAllowed, header: map[string]string{"Allow": http.MethodPost},
		}
	}
	if _, err := s.sender(r); err != nil { // so that a wrong token shows now, and not with the first event
		return err
	}
	writeJSON(w, http.StatusOK, hookVerification{challenge})
	return nil
}

// hookAnswer is the response to a delivery.
type hookAnswer struct {
	// Results has all records, unless there are more than maxEvents or the sender is Fluent Bit. It then has
	// the first that failed.
	Results   []recordJSON `json:"results"`
	Records   int          `json:"records,omitempty"` // their number, in that case
	Challenge string       `json:"challenge,omitempty"`
}

// recordJSON is the result of one record of a delivery.
type recordJSON struct {
	ackJSON
	// Record counts from 1, if Results doesn't have all records.
	Record int `json:"record,omitempty"`
	// Unreadable is the reason why the entry has the kind FAMILY.unreadable.
	Unreadable string `json:"unreadable,omitempty"`
}

// postHook accepts a delivery.
func (s *service) postHook(w http.ResponseWriter, r *http.Request) error {
	name := r.PathValue("name")
	hook, err := s.hookOf(r)
	if err != nil {
		return err
	}
	consignmentOf(r.Context()).throughHook(name, hook.Source)
	caller, body, err := s.delivery(w, r, &hook)
	if err != nil {
		if api.CodeOf(err) == api.TooLarge {
			s.hookFailed(name, err)
		}
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithValue(r.Context(), callerKey{}, caller), s.cfg.RequestTimeout)
	defer cancel()
	settings := ingest.Hook{Mapping: hook.Mapping, Workspace: hook.Workspace, Source: hook.Source, Secret: s.idSecret(&hook)}
	if hook.Signature != nil {
		settings.Signed = hook.Signature.covered(r.Header)
	}
	outcomes, err := s.ingest.Deliver(ctx, settings, r.Header, body)
	if err != nil {
		s.hookFailed(name, err)
		return err
	}
	// Senders take every 2xx for success, 207 included. So one failure fails the delivery.
	status := http.StatusOK
	answer := hookAnswer{Results: []recordJSON{}}
	// Fluent Bit sends a delivery again if the answer exceeds 4 KiB, and has no setting for that.
	listed := maxFailures
	terse := strings.HasPrefix(r.UserAgent(), "Fluent-Bit")
	if terse {
		listed = 1
	}
	if len(outcomes) > maxEvents || terse {
		answer.Records = len(outcomes)
	}
	var failure *api.Error
	for i, o := range outcomes {
		e := o.Refusal()
		result := recordJSON{}
		switch {
		case e == nil:
		case e.Code == api.Escalated:
			status = http.StatusAccepted
			o.Err = e
		default:
			o.Err = e
			if failure == nil || e.Code.Retryable() {
				failure = e
			}
		}
		if o.Unreadable != nil {
			result.Unreadable = o.Unreadable.Message
			s.logHook(name, "a hook received a record that it can't read", o.Unreadable)
		}
		if answer.Records > 0 {
			result.Record = i + 1
			worthListing := e != nil || (o.Unreadable != nil && !terse)
			if !worthListing || len(answer.Results) == listed {
				continue
			}
		}
		result.ackJSON = newAckJSON(&o.Ack)
		answer.Results = append(answer.Results, result)
	}
	if failure != nil {
		s.hookFailed(name, failure)
		status = failure.Code.HTTPStatus()
		if failure.Code.Retryable() {
			return failure // with Retry-After
		}
	}
	if hook.Signature != nil && hook.Signature.challenge {
		var handshake struct{ Challenge string }
		_ = json.Unmarshal(body, &handshake) // other deliveries have none
		answer.Challenge = handshake.Challenge
	}
	writeJSON(w, status, answer)
	return nil
}

// maxFailures is how many failed records the answer to a large delivery lists.
const maxFailures = 100

// sender returns the principal of a request to a hook without a signature.
func (s *service) sender(r *http.Request) (caller nodeapi.Caller, err error) {
	// Falco can't set headers, but sends the password of its URL.
	if _, token, ok := r.BasicAuth(); ok {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+token)
	}
	caller = callerOf(r.Context())
	if !s.cfg.Access.Open() {
		caller, err = identify(s.cfg.Access, r)
	}
	return caller, s.admit(r, caller, err, submits, true)
}

// idSecret returns the secret that keys the IDs of a verified delivery. A signed one uses its signing secret, so that a
// replay is a duplicate for as long as its signature counts.
func (s *service) idSecret(hook *Hook) []byte {
	if hook.Signature != nil {
		return []byte(hook.Signature.key)
	}
	return s.node.HookSecret()
}

// delivery returns the principal of a delivery, and its body. It neither decompresses nor parses the body of
// an unknown sender. It sets the hook's Signature to the version that matches.
func (s *service) delivery(w http.ResponseWriter, r *http.Request, hook *Hook) (caller nodeapi.Caller, body []byte, err error) {
	access := s.cfg.Access
	if hook.Signature == nil {
		if caller, err = s.sender(r); err == nil {
			body, err = s.bodyUpTo(w, r, s.maxDelivery())
		}
		return caller, body, err
	}
	now := s.cfg.Node.Now()
	if _, err = hook.Signature.expect(r.Header, now); err == nil { // this part doesn't depend on the secret
		if body, err = s.bodyUpTo(w, r, s.maxDelivery()); err != nil {
			return caller, nil, err
		}
		err = try(hook.Signature, hook.Signatures, func(signature *Signature) error {
			matches, err := signature.expect(r.Header, now)
			if err != nil {
				return err
			}
			hook.Signature = signature
			return matches(body)
		})
	}
	if err != nil {
		return caller, nil, s.admit(r, nodeapi.Caller{Credential: "signature"}, err, submits, true)
	}
	consignmentOf(r.Context()).signedForHook()
	_ = try(hook.Token, hook.Tokens, func(token nodeapi.Secret) error { // admit reports a missing role
		if caller, err = access.Identify(token); err != nil || access.Open() {
			return err
		}
		return permitted(access.Rights(), caller.Principal, submits, true)
	})
	if err != nil {
		s.hookFailed(r.PathValue("name"), err)
	}
	return caller, body, s.admit(r, caller, err, submits, true)
}

// hookFailed logs a failure, since some senders ignore the response. It omits the message, which can quote
// the payload.
func (s *service) hookFailed(name string, err error) {
	s.logHook(name, "a hook failed to record a delivery", api.AsError(err))
}

func (s *service) logHook(name, message string, e *api.Error) {
	s.hookLog.Log(s.cfg.Log, name+" "+string(e.Code)+message, slog.LevelWarn, message,
		slog.String("hook", name), slog.String("code", string(e.Code)), slog.String("field", cmp.Or(e.Field, "none")))
}
