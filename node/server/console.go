package server

import (
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/server/console"
)

// The console keeps working if the node that served it fails: the page may call the other members, and they accept
// its calls. No other origin gets that permission.

// exposedHeaders are the response headers that the page may read from another member.
const exposedHeaders = "Exonode-Stale, Exonode-Complete-To, " + api.WarningHeader + ", " + api.LeaderHeader

// withConsole serves the console's files, sends browsers there from "/", and accepts calls from the consoles of
// other members. Links from any site may lead to the files, since they hold no data.
func (s *Server) withConsole(next http.Handler) http.Handler {
	files := console.Handler(s.memberOrigins)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reads := r.Method == http.MethodGet || r.Method == http.MethodHead
		path := r.URL.Path
		origin := r.Header.Get("Origin")
		switch {
		case reads && strings.HasPrefix(path, console.Prefix):
			files.ServeHTTP(w, r)
		case reads && (path+"/" == console.Prefix || path == "/" && strings.Contains(r.Header.Get("Accept"), "text/html")):
			http.Redirect(w, r, console.Prefix, http.StatusFound)
		case origin == "" || origin == scheme(r)+r.Host || !slices.Contains(s.memberOrigins(r), origin):
			next.ServeHTTP(w, r)
		default:
			h := w.Header()
			h.Set("Access-Control-Allow-Origin", origin)
			h.Set("Access-Control-Expose-Headers", exposedHeaders)
			h.Add("Vary", "Origin")
			if r.Method == http.MethodOptions && r.Header.Get("Access-Control-Request-Method") != "" {
				h.Set("Access-Control-Allow-Headers", "Authorization, Connect-Timeout-Ms, Content-Type, Last-Event-ID, X-Exonode-Console")
				h.Set("Access-Control-Max-Age", "600")
				w.WriteHeader(http.StatusNoContent)
				return
			}
			r = r.Clone(r.Context())
			r.Header.Set("Sec-Fetch-Site", "same-origin") // for the checks against foreign pages
			next.ServeHTTP(w, r)
		}
	})
}

// hostAndPort matches the addresses that a content security policy can name, which excludes those of IPv6.
var hostAndPort = regexp.MustCompile(`^[a-zA-Z0-9.-]+:[0-9]+$`)

// memberOrigins returns the origins of the members' APIs. Loopback addresses count only for requests to loopback:
// on another machine, they belong to other programs.
func (s *Server) memberOrigins(r *http.Request) (origins []string) {
	status, err := s.cfg.Node.Status(r.Context())
	if err != nil {
		return nil
	}
	local := func(addr string) bool { return loopback((&url.URL{Host: addr}).Hostname()) }
	for _, m := range status.Members {
		if m.Suffrage == "none" || !hostAndPort.MatchString(m.APIAddr) || local(m.APIAddr) != local(r.Host) {
			continue
		}
		origins = append(origins, scheme(r)+m.APIAddr)
		if port, ok := strings.CutPrefix(m.APIAddr, "127.0.0.1:"); ok {
			origins = append(origins, scheme(r)+"localhost:"+port)
		}
	}
	return origins
}

func scheme(r *http.Request) string {
	if r.TLS != nil {
		return "https://"
	}
	return "http://"
}
