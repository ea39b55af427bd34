package server_test

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/node/server"
)

// TestPublicLogOpensOnlyTheLog asks for every route without a token.
func TestPublicLogOpensOnlyTheLog(t *testing.T) {
	for _, publicLog := range []bool{false, true} {
		r := start(t, func(c *server.Config) {
			c.Access = new(guard)
			c.PublicLog = publicLog
		})
		for route, roles := range matrix {
			if roles == "public" || !strings.Contains(route, " ") { // TestAccessMatrix has the procedures
				continue
			}
			want := publicLog && (route == "GET /checkpoint" || route == "GET /tile/")
			if got := r.route(t, route, ""); got != want {
				t.Errorf("%s, with a public log %t: allowed %t", route, publicLog, got)
			}
		}
	}
}

// TestPartialSuspensionBarsUnfilteredReads has an auditor who is suspended from one workspace.
func TestPartialSuspensionBarsUnfilteredReads(t *testing.T) {
	r := start(t, func(c *server.Config) { c.Access = new(guard) })
	for route, want := range map[string]bool{"POST /v1/backup": false, "GET /tile/": false, "GET /v1/entries": true, "GET /v1/head": true} {
		if got := r.route(t, route, "auditor!clinic"); got != want {
			t.Errorf("%s: allowed %t", route, got)
		}
	}
}
