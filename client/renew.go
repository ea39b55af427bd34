package client

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"

	"github.com/exonode/exonode/api"
)

// Credential is what a client presents and trusts at one time. It must not be changed once a client has it.
type Credential struct {
	// Token is the bearer token, or "".
	Token string
	// TLS is as in Config. It is nil in all of a client's credentials, or in none.
	TLS *tls.Config
	// AwaitedFile, if not "", is the file in which the token has yet to appear. The client then sends nothing. Calls fail
	// at once with the reason api.CredentialMissing, and outboxes keep their events.
	AwaitedFile string
}

// Credentials supplies credentials that get replaced while a client runs. Package client/credentials
// implements it for files. Its methods must be safe for concurrent use.
type Credentials interface {
	// Current returns the credential for new calls. It returns the same pointer until the credential is
	// replaced, and must not block.
	Current() *Credential
	// Renew is called if the cluster doesn't know a credential, or if TLS fails at every address. It reports
	// whether Current has another credential, with which the client then continues. worked is set if the
	// client has had answers before, so that a short wait for a replacement is worthwhile.
	Renew(ctx context.Context, refused *Credential, worked bool) bool
}

// errRenewed is the reason to leave a stream whose credential was replaced.
var errRenewed = errors.New("the credential was replaced")

// credential returns the current credential, or nil without Config.Credentials.
func (c *Client) credential() *Credential {
	if c.cfg.Credentials == nil {
		return nil
	}
	return c.cfg.Credentials.Current()
}

// checkToken returns an error while the client waits for its token file.
func (c *Client) checkToken() error {
	now := c.credential()
	if now == nil || now.AwaitedFile == "" {
		return nil
	}
	return noToken("the token file " + now.AwaitedFile + " is missing or empty")
}

// noToken returns the error of a request that wasn't sent for lack of a token. Without its reason, an outbox would take
// it for a node's refusal of the request itself.
func noToken(message string) error {
	return &api.Error{
		Code: api.Unauthorized, Reason: api.CredentialMissing, Message: message, Hint: "check the program that supplies the token",
	}
}

// tlsConfig returns the configuration for new connections.
func (c *Client) tlsConfig() *tls.Config {
	if now := c.credential(); now != nil {
		return now.TLS
	}
	return c.cfg.TLS
}

// lapsed reports whether a node refused the credential itself. The call had no effect then.
func lapsed(err error) bool {
	refusals := []api.Reason{api.CredentialMissing, api.CredentialUnknown, api.CredentialExpired}
	return slices.Contains(refusals, api.ReasonOf(err))
}

// renewed reports whether an attempt failed because of the credential that it used, and there is another one.
// Calls, watches and append streams all ask here before they give up. lost is set if every address is misdirected.
func (c *Client) renewed(ctx context.Context, used *Credential, err error, lost, worked bool) bool {
	if used == nil || !lapsed(err) && !lost {
		return false
	}
	return c.cfg.Credentials.Renew(ctx, used, worked || c.seen.Load() > 0)
}

// classifyAck is classifyWrite for the answer to one event. The leader may learn of a revocation before the node with
// the stream does. That is no verdict on the event, so it ends the stream, like the node's own refusal.
func classifyAck(e *api.Error) class {
	if lapsed(e) {
		return elsewhere
	}
	return classifyWrite(e)
}

// drain stops sending. The sender can leave the stream once all answers are in, and no event is sent twice.
func (l *lane) drain() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hold = true
}

// restart prepares a stream with another credential. No node has accepted the events in flight.
func (l *lane) restart() {
	l.mu.Lock()
	defer l.mu.Unlock()
	unanswered := l.inflight.takeAll()
	for _, k := range unanswered {
		k.flying = false
	}
	l.requeueLocked(unanswered)
}
