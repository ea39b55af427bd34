// Package proxyflag is the flag --proxy of exonode and exoguard. Without the flag, they ignore the environment's proxy,
// which is usually meant for the internet, and would see their tokens or their traffic.
package proxyflag

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/exonode/exonode/client"
)

// Usage describes the flag.
const Usage = "reach the nodes through the proxy at this `URL`; env uses HTTPS_PROXY, HTTP_PROXY and NO_PROXY"

// Value is the flag's value.
type Value struct {
	// Func is for client.Config.Proxy. It is nil if the flag is empty.
	Func func(*http.Request) (*url.URL, error)
	text string
	// invalid is set once Set has failed.
	invalid bool
}

var errInvalid = errors.New("want env, or a URL such as http://proxy.example:3128")

// Set implements flag.Value.
func (v *Value) Set(text string) error {
	switch u, err := url.Parse(text); {
	case text == "":
		v.Func = nil
	case text == "env":
		v.Func = http.ProxyFromEnvironment
	case err == nil && u.Host != "" && slices.Contains([]string{"http", "https", "socks5", "socks5h"}, u.Scheme):
		v.Func = http.ProxyURL(u)
	default:
		v.invalid = true
		return errInvalid
	}
	v.text = text
	return nil
}

// Conceal replaces the error of a flag parser, if Set caused it. Parsers quote the value, which may have a password.
func (v *Value) Conceal(err error) error {
	if err == nil || !v.invalid {
		return err
	}
	return fmt.Errorf("--proxy is invalid: %w", errInvalid)
}

// OrEnvironment returns the proxy for a log's URL. That may be on the internet, so the environment's proxy is the default.
func (v *Value) OrEnvironment() func(*http.Request) (*url.URL, error) {
	if v.Func == nil {
		return http.ProxyFromEnvironment
	}
	return v.Func
}

// String implements flag.Value.
func (v *Value) String() string { return v.text }

// Type implements pflag.Value.
func (v *Value) Type() string { return "string" }

// Hint names the flag if nothing answered, while the environment has a proxy that wasn't used. Otherwise it returns "".
func (v *Value) Hint(err error) string {
	_, silent := errors.AsType[*client.UnreachableError](err)
	if e, ok := errors.AsType[*client.IncompleteError](err); ok && e.Last == nil && errors.Is(e.Cause, context.DeadlineExceeded) {
		silent = true // the time may have ended during the first attempt to connect
	}
	if !silent || v.Func != nil {
		return ""
	}
	for _, name := range []string{"HTTPS_PROXY", "HTTP_PROXY"} {
		if os.Getenv(name)+os.Getenv(strings.ToLower(name)) != "" {
			return name + " is set, but not used: to reach the nodes through that proxy, pass --proxy env, or set EXONODE_PROXY=env"
		}
	}
	return ""
}
