package webhook

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"time"
)

// Failure says why messages don't arrive. It has no secret part of the URL.
type Failure struct {
	// Origin is the scheme and host of the receiver.
	Origin string
	// Cause is a phrase, and Remedy one or more sentences.
	Cause, Remedy string
	// Since is the time of the first failed attempt since all messages had arrived.
	Since time.Time
}

// Failing returns the last failure. It returns nil if no message waits for a retry, or if the node doesn't lead.
func (s *Sender) Failing() *Failure { return s.failure.Load() }

// note keeps the error of an attempt for Failing.
func (s *Sender) note(err error) {
	f := &Failure{Origin: s.to.Origin(), Cause: err.Error(), Remedy: s.to.remedy(err), Since: time.Now()}
	if os.IsTimeout(err) {
		f.Cause = fmt.Sprint("no answer within ", timeout)
	}
	if earlier := s.Failing(); earlier != nil {
		f.Since = earlier.Since
	}
	s.failure.Store(f)
}

// remedy says what an operator can do about a failed attempt.
func (e *Endpoint) remedy(err error) string {
	if refused, ok := errors.AsType[*RefusedError](err); ok {
		return e.remedyFor(refused.Status)
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "Check the receiver's certificate. If a private authority issued it, add that to the system's roots or to SSL_CERT_FILE, and restart the nodes."
	}
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return "Check the host in --webhook-url, and the node's DNS."
	}
	return "Check the scheme, host and port in --webhook-url, that the receiver runs, and that firewalls and proxies let the node reach it."
}

func (e *Endpoint) remedyFor(status int) string {
	const formats = "--webhook-format is text for Google Chat, Mattermost and Slack, and teams for Teams."
	switch {
	case status/100 == 3:
		return "Redirects aren't followed: set --webhook-url to the final address."
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		if e.key == nil {
			return "Copy the whole URL from the chat to --webhook-url again. A Teams workflow must allow anyone to trigger it."
		}
		return "Check that --webhook-url is complete, and that the receiver has the secret in --webhook-secret-file."
	case status == http.StatusNotFound || status == http.StatusGone || status == http.StatusMethodNotAllowed:
		return "Check --webhook-url: the webhook or its channel may have been deleted."
	case status == http.StatusTooManyRequests:
		return "Wait, or raise the receiver's rate limit."
	case status/100 == 4: // Mattermost answers 400 for an unknown webhook, too
		return "Check the format, and that --webhook-url is complete: " + formats
	case e.format == JSON: // Mattermost answers 500 if it can't create the post
		return "Look in the receiver's log. If it is a chat, check the format: " + formats
	}
	return "Look in the receiver's log, or wait until it works again."
}
