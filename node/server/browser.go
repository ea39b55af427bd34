package server

import (
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/exonode/exonode/api"
)

// A web page can make its visitor's browser call any address, including the visitor's own machine. Browsers let
// the page read responses only from its own origin. But if its domain name resolves to this node's address (DNS
// rebinding), they take the node for that origin. A node that serves callers without a token must therefore
// detect such requests itself.

// foreignPages refuses requests that browsers send for pages of other origins, if callers need no token. It
// doesn't affect other programs, or requests with a token.
func (s *Server) foreignPages(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		why := foreign(r)
		if why == "" || r.Header.Get("Authorization") != "" || !s.anybody() || s.cfg.PublicLog && isLog(r) {
			next.ServeHTTP(w, r)
			return
		}
		Refuse(w, r, &api.Error{
			Code: api.Unauthorized, Message: "refused a request from a web browser: " + why,
			Hint: "this node serves callers without a token, so a web page could act as its visitor. Use a program such as curl, or open the node at localhost, at its IP address, or through a proxy with https. A cluster with principals (`exonode init --people ann,bob,cho`) accepts requests with a token from anywhere",
		})
	})
}

// anybody reports whether the node serves callers without a token.
func (s *Server) anybody() bool {
	_, err := s.cfg.Access.Identify("")
	return err == nil
}

// isLog reports whether a request reads the log that --public-log publishes.
func isLog(r *http.Request) bool {
	return r.Method == http.MethodGet && (r.URL.Path == "/checkpoint" || strings.HasPrefix(r.URL.Path, "/tile/"))
}

// foreign returns why a request may come from a page of another origin, or "" if it doesn't.
//
// Browsers name the origin of a request in headers that no page can change: Sec-Fetch-Site if the
// address is https or on this machine, and Origin except for a plain GET of the page's own origin.
// If a browser's request has neither header, it counts as foreign if a stranger could own the host
// name in it.
func foreign(r *http.Request) string {
	h := r.Header
	switch site := h.Get("Sec-Fetch-Site"); {
	case site == "same-origin", site == "none":
		return ""
	case site != "" && h.Get("Sec-Fetch-Mode") == "navigate" && h.Get("Sec-Fetch-Dest") == "document" && r.Method == http.MethodGet:
		return "" // a link: the page learns nothing
	case site != "":
		return "the page belongs to another site"
	}
	if origin := h.Get("Origin"); origin != "" {
		if _, host, _ := strings.Cut(origin, "://"); !strings.EqualFold(host, r.Host) {
			return fmt.Sprintf("the page belongs to %.100s, not to %.100s", origin, r.Host)
		}
	} else if language := h.Get("Accept-Language"); language == "" || language == "*" {
		return "" // a program: browsers send their user's languages
	}
	if r.TLS != nil || private(r.Host) {
		return ""
	}
	return fmt.Sprintf("anyone could make a name such as %.100s resolve to this node", r.Host)
}

// private reports whether a host is an address, or a name that strangers can't register.
func private(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
	if net.ParseIP(host) != nil || !strings.Contains(host, ".") {
		return true
	}
	for _, domain := range []string{".localhost", ".local", ".internal", ".home.arpa"} {
		if strings.HasSuffix(host, domain) {
			return true
		}
	}
	return false
}
