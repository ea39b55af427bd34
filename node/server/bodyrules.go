package server

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net/http"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/otlp"
	"github.com/exonode/exonode/chain/tlogwitness"
	"github.com/exonode/exonode/gates/policyfile"
)

// This file limits the body of each plain route, before the route sees it. Package json builds a value for every element
// of a list, even after it has found an error, so three bytes of a body can take hundreds in memory. codec.go does the same
// for RPCs.

// bodyRule limits the body of a POST request.
type bodyRule struct {
	// size is the most bytes after decompression. 0 means Config.MaxRequest.
	size int
	// shape is nil if the body isn't JSON. The route must then count its elements.
	shape *shape
	// whole names the body if it is one document, which can't be sent in parts.
	whole string
	// events is set for the routes that take events. They read their bodies themselves, since a hook must identify its
	// sender first, and their decoders count events and attributes as they go.
	events bool
}

const (
	// The limits of a plain request in JSON. The largest valid one has a few thousand elements.
	plainElements = 16384
	plainNesting  = 32
	// maxSetting is the size of a request that only names a node or a setting.
	maxSetting = 4 << 10
)

func plainShape(numbers string, raw ...string) *shape {
	return &shape{list: maxEvents, depth: plainNesting, elements: plainElements, numbers: numbers, raw: raw}
}

// usualRule applies to every route that bodyRules lacks, so a new route is safe by default.
var usualRule = bodyRule{shape: plainShape("")}

var bodyRules = map[string]bodyRule{
	"POST /v1/events":   {events: true},
	"POST " + otlp.Path: {events: true},
	hookRoute:           {events: true},
	framedRoute:         {events: true},

	askRoute:     {shape: plainShape("", "arguments", "context")},
	outcomeRoute: {shape: plainShape("", "result")},
	eraseRoute:   {shape: plainShape("sequences")},
	previewRoute: {shape: plainShape("sequences")},
	// This is enough for about two million sequences.
	"POST /v1/extract": {size: 16 << 20, shape: plainShape("keep")},
	"POST /v1/health":  {size: 1 << 20, shape: &shape{list: 4 * plainElements, depth: plainNesting, elements: 4 * plainElements}},

	"POST /v1/policy/check":             {size: policyfile.MaxSize, whole: "the policy"},
	"POST /v1/policy/try":               {size: policyfile.MaxSize, whole: "the policy"},
	"POST /witness/" + tlogwitness.Path: {size: tlogwitness.MaxSize},

	"POST /v1/debug":       settingRule,
	"POST /v1/secret":      settingRule,
	"POST /v1/node-key":    settingRule,
	"POST /v1/log-level":   settingRule,
	"POST /v1/lab/actions": settingRule,
	"POST /v1/lab/probes":  settingRule,
}

var settingRule = bodyRule{size: maxSetting, shape: plainShape("")}

// withBodyRule returns a route that gets only bodies that keep to the rule of its pattern.
func (s *service) withBodyRule(pattern string, route webRoute) webRoute {
	rule, listed := bodyRules[pattern]
	if !listed {
		rule = usualRule
	}
	if rule.events {
		return route
	}
	return func(w http.ResponseWriter, r *http.Request) error {
		var text []byte
		var err error
		if r.Method == http.MethodPost {
			text, err = s.bodyUpTo(w, r, cmp.Or(rule.size, s.cfg.MaxRequest))
		}
		if api.CodeOf(err) == api.TooLarge && rule.whole != "" {
			return &api.Error{Code: api.TooLarge, Message: fmt.Sprintf("%s is larger than %d bytes", rule.whole, rule.size)}
		}
		if err == nil && rule.shape != nil {
			err = rule.shape.countJSON(text)
		}
		if err != nil {
			return err
		}
		checked := *r
		checked.Body = checkedBody{io.NopCloser(bytes.NewReader(text)), text}
		return route(w, &checked)
	}
}

// checkedBody is a body that has been read, decompressed and checked.
type checkedBody struct {
	io.ReadCloser
	text []byte
}

// smallMessages returns the options for gRPC's own services, health and reflection. Their requests have only a name.
func smallMessages(all *bodies) connect.HandlerOption {
	return connect.WithHandlerOptions(connect.WithReadMaxBytes(maxSetting), gzipped(all, maxSetting))
}
