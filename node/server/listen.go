package server

import (
	"fmt"
	"net"
	"strings"

	"github.com/exonode/exonode/api"
)

// CheckListen returns an error unless the API may listen on addr ("host:port"). Loopback is always allowed. Other
// addresses need TLS or riskAccepted. Names aren't resolved: only "localhost" counts as loopback.
func CheckListen(addr string, tls, riskAccepted bool) error {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return &api.Error{Code: api.BadField, Field: "api.listen", Message: fmt.Sprintf("%q does not have the form host:port: %v", addr, err), Hint: "use an address such as 127.0.0.1:7482"}
	}
	if tls || riskAccepted || loopback(host) {
		return nil
	}
	return &api.Error{
		Code:    api.Precondition,
		Field:   "api.listen",
		Message: fmt.Sprintf("refusing to serve the API on %s without TLS", addr),
		Hint:    "give the cluster file an authority with `exonode cluster rotate-authority`, set --tls-cert and --tls-key, listen on 127.0.0.1, or pass --api-insecure to allow plaintext",
	}
}

func loopback(host string) bool {
	if strings.EqualFold(host, "localhost") {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}
