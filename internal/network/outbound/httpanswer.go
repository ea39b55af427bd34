package outbound

import (
	"crypto/tls"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Unquoted replaces an error that quotes a malformed answer or redirect, since those can repeat the URL or a header.
func Unquoted(err error) error {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); !ok && strings.Contains(err.Error(), `"`) {
		return errors.New("the receiver's answer is not valid HTTP")
	}
	return err
}

// RetryAfter reads a number of seconds or a date (RFC 9110, section 10.2.3).
func RetryAfter(header string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseUint(header, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(header); err == nil && at.After(now) {
		return at.Sub(now)
	}
	return 0
}
