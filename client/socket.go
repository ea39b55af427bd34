package client

import (
	"encoding/hex"
	"net/url"
	"strings"
)

// A relay on the same host listens on a Unix socket, with an address such as unix:/run/exonode.sock.
// A URL can't have such a host, so the client uses a name that encodes the path, and decodes it to
// connect.

const (
	socketScheme = "unix:"
	socketSuffix = ".unix:80"
)

// parseSocket returns the URL of a Unix socket's address. ok is false for other addresses.
func parseSocket(address string) (u *url.URL, ok bool) {
	path, ok := strings.CutPrefix(strings.TrimSpace(address), socketScheme)
	path = strings.TrimPrefix(path, "//") // unix:///run/exonode.sock
	if !ok || path == "" {
		return nil, false
	}
	return &url.URL{Scheme: "http", Host: hex.EncodeToString([]byte(path)) + socketSuffix}, true
}

// socketPath returns the path of the socket that a host stands for.
func socketPath(host string) (path string, ok bool) {
	name, ok := strings.CutSuffix(host, socketSuffix)
	if !ok {
		return "", false
	}
	b, err := hex.DecodeString(name)
	return string(b), err == nil
}

// shown returns a host as the caller wrote it.
func shown(host string) string {
	if path, ok := socketPath(host); ok {
		return socketScheme + path
	}
	return host
}
