package webhook

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/network/outbound"
)

// timeout limits one delivery.
const timeout = 15 * time.Second

// minSecret is the minimum size of a secret in Standard Webhooks, in bytes.
const minSecret = 24

// Errors of NewEndpoint. They don't quote their input: the URL of a chat's webhook is a secret, too.
var (
	ErrURL    = errors.New("want a URL that starts with https:// or http://")
	ErrFormat = errors.New("choose json, text (Google Chat, Mattermost, Slack) or teams")
	ErrSecret = fmt.Errorf("want at least %d random bytes in Base64, with or without the prefix whsec_", minSecret)
)

// Endpoint is the receiver of messages.
type Endpoint struct {
	url    *url.URL
	format Format
	key    *reread.File[[]byte] // nil if messages aren't signed
	client *http.Client
}

// NewEndpoint returns the endpoint with a URL and a signing secret.
func NewEndpoint(address, secret string) (*Endpoint, error) {
	return newEndpoint(address, func() (*reread.File[[]byte], error) {
		key, err := parseSecret(secret)
		return reread.Fixed(key), err
	})
}

// LoadEndpoint is NewEndpoint for a secret in a file, which it adds to a set. The set may be nil. A replaced
// secret takes over once the receiver has accepted a message with it.
func LoadEndpoint(set *reread.Set, address, secretFile string) (*Endpoint, error) {
	return newEndpoint(address, func() (*reread.File[[]byte], error) {
		return reread.Load(set, reread.Source[[]byte]{
			What: "secret in " + secretFile, Paths: []string{secretFile}, Trial: true,
			Parse: func(b [][]byte) ([]byte, error) { return parseSecret(string(b[0])) },
		})
	})
}

// LoadFormatted is LoadEndpoint for messages in a format. For a chat, secretFile may be "": chats check no signature.
func LoadFormatted(set *reread.Set, address string, format Format, secretFile string) (e *Endpoint, err error) {
	switch {
	case bodies[format] == nil:
		return nil, ErrFormat
	case format == JSON || secretFile != "":
		e, err = LoadEndpoint(set, address, secretFile)
	default:
		e, err = newEndpoint(address, func() (*reread.File[[]byte], error) { return nil, nil })
	}
	if err != nil {
		return nil, err
	}
	e.format = format
	return e, nil
}

func newEndpoint(address string, secret func() (*reread.File[[]byte], error)) (*Endpoint, error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "" {
		return nil, ErrURL
	}
	key, err := secret()
	if err != nil {
		return nil, err
	}
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	client := &http.Client{Transport: outbound.New(nil), Timeout: timeout, CheckRedirect: stay}
	return &Endpoint{url: u, format: JSON, key: key, client: client}, nil
}

func parseSecret(secret string) ([]byte, error) {
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(strings.TrimSpace(secret), "whsec_"))
	if err != nil || len(key) < minSecret {
		return nil, ErrSecret
	}
	return key, nil
}

// sign returns the signature of a message, as https://www.standardwebhooks.com specifies it.
func sign(key []byte, id, timestamp string, body []byte) string {
	mac := hmac.New(sha256.New, key)
	fmt.Fprintf(mac, "%s.%s.%s", id, timestamp, body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// Origin returns the scheme and host of the URL. The other parts may be secret.
func (e *Endpoint) Origin() string { return e.url.Scheme + "://" + e.url.Host }

// Post makes one attempt to deliver a message. If the receiver refuses it with a replaced secret, or closes the
// connection, Post repeats it with the old one.
func (e *Endpoint) Post(ctx context.Context, id string, body []byte, now time.Time) (err error) {
	if e.key == nil {
		return e.post(ctx, nil, id, body, now)
	}
	_ = e.key.Try(func(key []byte) error { // err has the outcome
		err = e.post(ctx, key, id, body, now)
		refused, ok := errors.AsType[*RefusedError](err)
		if os.IsTimeout(err) || ok && (refused.RetryAfter > 0 || refused.Status == http.StatusTooManyRequests) {
			return reread.ErrUndecided
		}
		return err
	})
	return err
}

func (e *Endpoint) post(ctx context.Context, key []byte, id string, body []byte, now time.Time) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url.String(), bytes.NewReader(body))
	if err != nil {
		return ErrURL
	}
	timestamp := strconv.FormatInt(now.Unix(), 10)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Webhook-Id", id)
	req.Header.Set("Webhook-Timestamp", timestamp)
	if key != nil {
		req.Header.Set("Webhook-Signature", sign(key, id, timestamp, body))
	}
	//exonode:exempt it only announces what the chain has recorded
	res, err := e.client.Do(req)
	if err != nil {
		return outbound.Unquoted(errors.Unwrap(err)) // a *url.Error, which quotes the URL
	}
	defer res.Body.Close()
	_, _ = io.CopyN(io.Discard, res.Body, 4096) // so that the connection can be reused
	if res.StatusCode/100 != 2 {
		return &RefusedError{res.StatusCode, outbound.RetryAfter(res.Header.Get("Retry-After"), now)}
	}
	return nil
}

// RefusedError is an answer other than 2xx.
type RefusedError struct {
	Status int
	// RetryAfter is the delay that the receiver asked for, or 0.
	RetryAfter time.Duration
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("the receiver answered %d %s", e.Status, http.StatusText(e.Status))
}
