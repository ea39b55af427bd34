package server

import (
	"maps"
	"net/http"
	"slices"

	"github.com/exonode/exonode/node/server/internal/governance"
	"github.com/exonode/exonode/node/server/internal/search"
)

// Patterns returns the patterns of all routes: those that authorization guards, and
// the others.
func (s *Server) Patterns() (guarded, public []string) { return s.guarded, s.public }

// HasNeed reports whether a procedure or route is in needs.
func HasNeed(path string) bool {
	_, ok := needs[path]
	return ok
}

// Needed returns the keys of needs.
func Needed() []string { return slices.Sorted(maps.Keys(needs)) }

// Public reports whether a route needs no identification.
func Public(pattern string) bool {
	n, ok := needs[pattern]
	return !ok || n.public
}

// Bodies has a value of each unexported type that is the body of a request or response, by its schema in openapi.yaml.
var Bodies = map[string]any{
	"Names":            search.NameList{},
	"Activity":         activity{},
	"Batch":            batchJSON{},
	"CallPage":         governance.CallsJSON{},
	"Delivery":         hookAnswer{},
	"Explanation":      governance.VerdictJSON{},
	"PermitList":       governance.PermitsJSON{},
	"Health":           healthReport{},
	"Histogram":        search.HistogramJSON{},
	"HookVerification": hookVerification{},
	"LabResult":        labResult{},
	"Lookup":           lookupJSON{},
	"NodeAnswer":       nodeAnswer{},
	"Page":             pageJSON{},
	"Policy":           governance.PolicyJSON{},
	"PolicyCheck":      governance.CheckJSON{},
	"SessionPage":      governance.SessionsJSON{},
	"TrialLine":        governance.TryLine{},
}

// Delayed is the middleware that sends signs of life.
var Delayed = delayed

// Routes returns the handler that Delayed wraps.
func (s *Server) Routes() http.Handler { return s.routes() }

// Procedures returns the methods of the API's services by their paths.
var Procedures = procedures
