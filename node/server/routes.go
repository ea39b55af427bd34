package server

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"
	"connectrpc.com/grpcreflect"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/api/otlp"
	"github.com/exonode/exonode/chain/tlogwitness"
	"github.com/exonode/exonode/internal/logging"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/deletion"
	"github.com/exonode/exonode/node/server/internal/extracts"
	"github.com/exonode/exonode/node/server/internal/governance"
	"github.com/exonode/exonode/node/server/internal/ingest"
	"github.com/exonode/exonode/node/server/internal/search"
	"github.com/exonode/exonode/node/server/internal/staleness"
)

// routes returns the handler of all routes. Health and the OpenAPI file need no authorization, and by default, nor do metrics.
func (s *Server) routes() http.Handler {
	refused := new(refusals)
	received := newBodies()
	present := staleness.NewMonitor(s.stopping, s.cfg.Node, s.readers.start)
	node := newGuardedNode(&s.cfg, present)
	interceptors := []connect.Interceptor{&interceptor{s, refused, present, node}}
	if s.cfg.Tracer != nil {
		interceptors = append(interceptors, tracedRPCs(s.cfg.Tracer))
	}
	upTo := func(limit int) []connect.HandlerOption {
		return []connect.HandlerOption{
			connect.WithInterceptors(interceptors...),
			// The codecs enforce the limit with an error of the API. Connect doesn't read much larger messages.
			connect.WithReadMaxBytes(2 * limit),
			// Compressing smaller messages costs more than it saves.
			connect.WithCompressMinBytes(1 << 10),
			gzipped(received, limit),
			connect.WithCodec(codec{"proto", refused, limit}),
			connect.WithCodec(codec{"json", refused, limit}),
			connect.WithCodec(codec{"json; charset=utf-8", refused, limit}),
		}
	}
	options := upTo(s.cfg.MaxRequest)
	rpc := &service{Server: s, node: node, watchers: newWatchers(s.cfg.Node, &s.readers)}
	rpc.bodies = received
	rpc.rates = newRates(&s.cfg)
	rpc.connectParts()

	private := &muxer{ServeMux: http.NewServeMux()}
	private.Handle(exonodev1connect.NewLedgerServiceHandler(rpc, options...))
	private.Handle(exonodev1connect.NewClusterServiceHandler(rpc, options...))
	private.Handle(exonodev1connect.NewArchiveServiceHandler(rpc, options...))
	private.Handle(exonodev1connect.NewCatalogServiceHandler(rpc, options...))
	private.Handle(exonodev1connect.NewGovernanceServiceHandler(rpc.governance, options...))
	private.Handle(exonodev1connect.NewRedactionServiceHandler(rpc.deletion, options...))
	private.Handle(exonodev1connect.NewPolicyServiceHandler(rpc.governance, options...))
	private.Handle(exonodev1connect.NewAccessServiceHandler(rpc.governance, options...))
	private.Handle(exonodev1connect.NewSignInServiceHandler(rpc, options...))
	private.Handle(otlp.Procedure, rpc.logsHandler(upTo(s.maxDelivery())))
	var names []string
	for procedure := range procedures() {
		service, _, _ := strings.Cut(strings.TrimPrefix(procedure, "/"), "/")
		names = append(names, service)
	}
	slices.Sort(names)
	reflector := grpcreflect.NewStaticReflector(slices.Compact(names)...)
	private.Handle(grpcreflect.NewHandlerV1(reflector, smallMessages(received)))
	private.Handle(grpcreflect.NewHandlerV1Alpha(reflector, smallMessages(received)))
	for pattern, route := range rpc.webRoutes() {
		private.Handle(pattern, s.metrics.route(pattern, tracedRoute(s.cfg.Tracer, pattern, rpc.plain(rpc.withBodyRule(pattern, route)))))
	}

	public := &muxer{ServeMux: http.NewServeMux()}
	private.Handle("/", s.metrics.route("/", rpc.plain(noRoute(public, private))))

	probes := &healthChecker{node: s.cfg.Node, rehearsal: s.cfg.Rehearsal}
	public.Handle(grpchealth.NewHandler(probes, smallMessages(received)))
	public.Handle("GET /metrics", rpc.metricsHandler())
	public.Handle("GET /livez", s.livez())
	public.Handle("GET /readyz", probes.readyz())
	public.Handle("GET /openapi.json", rpc.plain(getOpenAPIJSON))
	public.Handle("GET /openapi.yaml", rpc.plain(getOpenAPIYAML))
	// A web page must not write through the browser of its visitor. This doesn't affect other programs.
	origins := http.NewCrossOriginProtection()
	origins.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		Refuse(w, r, &api.Error{Code: api.Unauthorized, Message: "the request comes from a web page of another origin", Hint: "send it from a program, or from a page of this origin"})
	}))
	public.Handle("/", origins.Handler(knownMethods(s.recording(private.ServeMux, s.authorize(private.ServeMux)))))
	s.guarded = private.patterns
	s.public = public.patterns
	return s.recovered(s.fence(received.limited(present.Mark(public))))
}

// service implements the API's services and plain routes over a node. Its methods return *api.Error and
// context errors, which the interceptor or plain converts.
type service struct {
	*Server
	node       *guardedNode
	search     *search.Service
	governance *governance.Service
	deletion   *deletion.Service
	extracts   *extracts.Service
	ingest     *ingest.Recorder
	// watchers wakes watches for new entries.
	watchers *watchers
	bodies   *bodies
	rates    *rates
	hookLog  logging.Dedup
}

// muxer is a ServeMux that lists its patterns.
type muxer struct {
	*http.ServeMux
	patterns []string
}

// Handle registers a handler.
func (m *muxer) Handle(pattern string, handler http.Handler) {
	m.patterns = append(m.patterns, pattern)
	m.ServeMux.Handle(pattern, handler)
}

// webRoutes returns the plain routes by their patterns.
func (s *service) webRoutes() map[string]webRoute {
	return map[string]webRoute{
		"POST /v1/events":                    s.postEvents,
		framedRoute:                          s.postFramed,
		verifyHookRoute:                      s.getHook,
		hookRoute:                            s.postHook,
		"OPTIONS /v1/events":                 s.optionsEvents,
		"POST " + otlp.Path:                  s.postLogs,
		"GET /v1/entries":                    asJSON(s.getEntries),
		"GET /v1/entries/{sequence}":         asJSON(s.getEntry),
		"GET /v1/histogram":                  asJSON(s.search.Histogram),
		extractRoute:                         s.extracts.Serve,
		"POST /v1/extract":                   s.extracts.Serve,
		watchRoute:                           s.getWatch,
		"GET /v1/names":                      asJSON(s.search.Names),
		"GET /v1/lookup":                     asJSON(s.getLookup),
		"GET /v1/head":                       asJSON(s.getHead),
		"GET /v1/status":                     asJSON(s.getStatus),
		"GET /v1/entries/{sequence}/receipt": s.getReceipt,
		"GET /v1/health":                     asJSON(s.getHealth),
		"POST /v1/health":                    asJSON(postHealth),
		"GET /v1/activity":                   asJSON(s.getActivity),
		"GET /checkpoint":                    s.getCheckpoint,
		"GET /tile/":                         s.getTile,

		askRoute:     s.postPermit,
		permitsRoute: asJSON(s.governance.GetPermits),
		outcomeRoute: s.postOutcome,

		eraseRoute:        s.postErasure,
		previewRoute:      s.postErasure,
		erasureRoute:      asJSON(s.deletion.GetErasure),
		confirmationRoute: asJSON(s.deletion.GetConfirmation),
		erasuresRoute:     asJSON(s.deletion.GetErasures),

		"GET /v1/policy":                     asJSON(s.governance.ExplainPolicy),
		"POST /v1/policy/check":              asJSON(s.governance.CheckPolicy),
		"POST /v1/policy/try":                s.governance.TryPolicy,
		"GET /v1/entries/{sequence}/verdict": asJSON(s.governance.ExplainVerdict),

		deletionRoute:       s.postDeletionPreview,
		retentionRoute:      asJSON(s.deletion.GetRetention),
		entryRetentionRoute: asJSON(s.deletion.GetEntryRetention),
		retainRoute:         s.postPolicyRetain,

		"GET /v1/calls":    asJSON(s.governance.GetCalls),
		"GET /v1/sessions": asJSON(s.governance.GetSessions),

		"GET /v1/hooks":      asJSON(s.getHooks),
		"POST /v1/debug":     maintain(s, postDebug),
		"POST /v1/secret":    s.unlessStale("the secret was not rotated", maintain(s, postSecret)),
		"POST /v1/node-key":  s.unlessStale("the node's keys were not rotated", maintain(s, postNodeKey)),
		"POST /v1/log-level": maintain(s, postLogLevel),
		"POST /v1/backup":    s.postBackup,

		"POST /v1/backup/verification": s.postBackupVerification,

		"GET /v1/lab":          s.inLab(asJSON(s.getLab)),
		"GET /v1/lab/scenario": s.inLab(s.getLabScenario),
		"POST /v1/lab/actions": s.inLab(withJSON(s, s.postLabAction)),
		"POST /v1/lab/probes":  s.inLab(withJSON(s, s.postLabProbes)),

		"POST /witness/" + tlogwitness.Path: s.postAddCheckpoint,
	}
}

// noRoute answers a request that no route matches: with 405 if its path accepts another method, and
// with 404 otherwise.
func noRoute(muxes ...*muxer) webRoute {
	return func(_ http.ResponseWriter, r *http.Request) error {
		var allowed []string
		for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodPost} {
			if slices.ContainsFunc(muxes, func(mux *muxer) bool {
				_, pattern := mux.Handler(&http.Request{Method: method, URL: r.URL, Host: r.Host})
				return pattern != "/"
			}) {
				allowed = append(allowed, method)
			}
		}
		if allowed != nil {
			return &statusError{
				err:    &api.Error{Code: api.Unimplemented, Message: fmt.Sprintf("%s does not accept %s", r.URL.Path, r.Method), Hint: "use " + allowed[0]},
				status: http.StatusMethodNotAllowed,
				header: map[string]string{"Allow": strings.Join(allowed, ", ")},
			}
		}
		return &api.Error{Code: api.Unimplemented, Message: fmt.Sprintf("there is no path %s", r.URL.Path), Hint: "/openapi.yaml lists the paths"}
	}
}

// callerKey is the context key of the Caller.
type callerKey struct{}

// callerOf returns the caller of a request.
func callerOf(ctx context.Context) nodeapi.Caller {
	if c, ok := ctx.Value(callerKey{}).(nodeapi.Caller); ok {
		return c
	}
	return nodeapi.Caller{Principal: "local"}
}

// recovered logs a panic of a handler and answers the request. The interceptor does so for RPCs.
func (s *Server) recovered(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if v := recover(); v != nil {
				Refuse(w, r, panicked(s.cfg.Log, "path", r.URL.Path, v))
			}
		}()
		next.ServeHTTP(w, r)
	})
}

// panicked logs the panic of a handler, with one attribute that names the request. It returns the caller's error.
func panicked(log *slog.Logger, key, request string, v any) error {
	if v == http.ErrAbortHandler { //nolint:errorlint // as net/http does
		panic(v)
	}
	log.Error("request handler panicked", key, request, "panic", v, "stack", string(debug.Stack()))
	return &api.Error{Code: api.Internal, Message: "the node failed to answer this request", Hint: "this is a bug; please report it with the error in the node's log"}
}
