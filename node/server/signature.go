package server

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/ingest"
)

const (
	// signatureAge is how far a signed time may be from the chain's.
	signatureAge = 5 * time.Minute
	// minHookSecret is in bytes.
	minHookSecret = 16
)

// signing is what a sender signs besides the body. The zero value is nothing.
type signing struct {
	// prefix precedes the body in the signed text. TIME and ID stand for the values of two headers.
	prefix string
	// time is "" if the signature's own header has the time, as t=SECONDS.
	time, id string
	// base64Key means that the secret is in Base64, after an optional whsec_.
	base64Key bool
	// challenge means that the sender tests a URL with a body whose "challenge" the response must repeat.
	challenge bool
}

// signings are selected by the signature's header.
var signings = map[string]signing{
	"Webhook-Signature": {prefix: "ID.TIME.", time: "Webhook-Timestamp", id: "Webhook-Id", base64Key: true}, // standardwebhooks.com
	"Svix-Signature":    {prefix: "ID.TIME.", time: "Svix-Timestamp", id: "Svix-Id", base64Key: true},
	"Stripe-Signature":  {prefix: "TIME."},
	"X-Slack-Signature": {prefix: "v0:TIME:", time: "X-Slack-Request-Timestamp", challenge: true},
}

// Signature is how the sender of a hook signs: with an HMAC-SHA256 of the body in a header, in hexadecimal
// or Base64, after an optional prefix such as "sha256=". Some headers imply a signed time.
type Signature struct {
	signing
	header string
	key    nodeapi.Secret
}

// NewSignature returns the signature in a header. Its error doesn't quote the secret.
func NewSignature(header string, secret nodeapi.Secret) (*Signature, error) {
	header = http.CanonicalHeaderKey(header)
	s := &Signature{signings[header], header, secret}
	if s.base64Key {
		key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(string(secret), "whsec_"))
		if err != nil {
			return nil, errors.New("a secret of Standard Webhooks is in Base64, with or without the prefix whsec_")
		}
		s.key = nodeapi.Secret(key)
	}
	if len(s.key) < minHookSecret {
		return nil, fmt.Errorf("the secret has fewer than %d bytes", minHookSecret)
	}
	return s, nil
}

// IDHeader returns the signed header that identifies a delivery, or "".
func (s *Signature) IDHeader() string { return s.id }

// Format implements fmt.Formatter. Package fmt would not ask the unexported key to hide itself.
func (s Signature) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(s.header)) }

// parse returns the time and the HMACs that a request claims. There are several while a sender rotates its secret.
func (s *Signature) parse(h http.Header) (signedAt string, claimed [][]byte) {
	signedAt = h.Get(s.time)
	for word := range strings.FieldsFuncSeq(h.Get(s.header), func(r rune) bool { return r == ' ' || r == ',' }) {
		if name, rest, _ := strings.Cut(word, "="); name == "t" && s.time == "" {
			signedAt = rest
		} else if rest != "" {
			word = rest
		}
		sum, err := hex.DecodeString(word)
		if err != nil {
			sum, err = base64.StdEncoding.DecodeString(word)
		}
		if err == nil && len(sum) == sha256.Size {
			claimed = append(claimed, sum)
		}
	}
	return signedAt, claimed
}

// covered returns what the signature of a verified request covers besides the body.
func (s *Signature) covered(h http.Header) *ingest.Signed {
	if s.prefix == "" {
		return new(ingest.Signed)
	}
	signedAt, _ := s.parse(h)
	return &ingest.Signed{ID: h.Get(s.id), Time: signedAt}
}

// expect checks what it can without the body, and returns the function that checks the rest. Errors don't
// quote the request.
func (s *Signature) expect(h http.Header, now time.Time) (matches func(body []byte) error, err error) {
	refuse := func(message, hint string) error {
		return &api.Error{Code: api.Unauthorized, Message: message, Hint: hint}
	}
	signedAt, claimed := s.parse(h)
	if claimed == nil {
		return nil, refuse("the request has no HMAC-SHA256 in the header "+s.header, "give the sender the hook's secret")
	}
	if coding := h.Get("Content-Encoding"); coding != "" && !strings.EqualFold(coding, "identity") {
		return nil, refuse("a signed delivery must not be compressed", "turn off the sender's compression")
	}
	mac := hmac.New(sha256.New, []byte(s.key))
	if s.prefix != "" {
		seconds, err := strconv.ParseInt(signedAt, 10, 64)
		if err != nil || now.Sub(time.Unix(seconds, 0)).Abs() > signatureAge {
			return nil, refuse("the time in "+cmp.Or(s.time, s.header)+" is not within five minutes of the cluster's", "check the sender's clock")
		}
		mac.Write([]byte(strings.NewReplacer("TIME", signedAt, "ID", h.Get(s.id)).Replace(s.prefix)))
	}
	return func(body []byte) error {
		mac.Write(body)
		sum := mac.Sum(nil)
		if !slices.ContainsFunc(claimed, func(c []byte) bool { return hmac.Equal(c, sum) }) {
			return refuse("the signature does not match", "check that the sender has the hook's secret, and that no proxy changes the body")
		}
		return nil
	}, nil
}
