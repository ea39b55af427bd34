package server

import (
	"bufio"
	"context"
	"math"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/publicmetrics"
)

// metrics contains the server's metrics. Their labels have few values: routes, and the codes of
// package api.
type metrics struct {
	requests *prometheus.CounterVec
	latency  *prometheus.HistogramVec
	streams  *prometheus.GaugeVec
	events   *prometheus.CounterVec
	// sealed and duplicate are counters of events, kept to save lookups.
	sealed, duplicate prometheus.Counter
	// backup is kept in memory only. The alert rule remembers it across restarts.
	backup prometheus.Gauge
}

func newMetrics(registry *prometheus.Registry, node nodeapi.Operator) (*metrics, error) {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "exonode_api_requests_total",
			Help: "Requests, by route and code.",
		}, []string{"route", "code"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "exonode_api_request_seconds",
			Help:    "Time to answer a request, by route. Streams are not included.",
			Buckets: []float64{.0005, .001, .002, .004, .008, .016, .032, .064, .128, .256, .512, 1, 2, 4, 8, 16, 32},
		}, []string{"route"}),
		streams: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "exonode_api_streams",
			Help: "Open streams, by route.",
		}, []string{"route"}),
		events: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "exonode_api_events_total",
			Help: "Events submitted to this node, by result: sealed, duplicate, or an error code.",
		}, []string{"result"}),
		backup: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "exonode_backup_time_seconds",
			Help: "Time at which a complete backup was last reported to this node, in Unix seconds; 0 if none was since it started.",
		}),
	}
	m.sealed = m.events.WithLabelValues("sealed")
	m.duplicate = m.events.WithLabelValues("duplicate")
	for _, c := range []prometheus.Collector{m.requests, m.latency, m.streams, m.events, m.backup, nodeCollector{node}} {
		if err := registry.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// observe records the duration of a request.
func (m *metrics) observe(route string, start time.Time) {
	m.latency.WithLabelValues(route).Observe(time.Since(start).Seconds())
}

// stream counts a stream as open until end is called.
func (m *metrics) stream(route string) (end func()) {
	open := m.streams.WithLabelValues(route)
	open.Inc()
	return open.Dec
}

// acks counts the results of events.
func (m *metrics) acks(acks []nodeapi.Ack) {
	sealed := 0
	duplicate := 0
	for i := range acks {
		switch {
		case acks[i].Err != nil:
			m.events.WithLabelValues(string(api.AsError(acks[i].Err).Code)).Inc()
		case acks[i].Duplicate:
			duplicate++
		default:
			sealed++
		}
	}
	m.sealed.Add(float64(sealed))
	m.duplicate.Add(float64(duplicate))
}

// route counts the requests of a plain route. Their code is the HTTP status.
func (m *metrics) route(pattern string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		start := time.Now()
		sw := &statusWriter{ResponseWriter: w, status: http.StatusOK}
		next.ServeHTTP(sw, r)
		m.requests.WithLabelValues(pattern, strconv.Itoa(sw.status)).Inc()
		m.observe(pattern, start)
	})
}

// statusWriter records the status of a response.
type statusWriter struct {
	http.ResponseWriter
	status int
}

// WriteHeader implements http.ResponseWriter.
func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// Hijack implements http.Hijacker. Routes use it only to upgrade a connection.
func (w *statusWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffers, err := http.NewResponseController(w.ResponseWriter).Hijack()
	if err == nil {
		w.status = http.StatusSwitchingProtocols
	}
	return conn, buffers, err
}

// Unwrap supports http.ResponseController.
func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// metricsHandler serves /metrics. The full metrics name destinations, as the status does, so they need the same rights.
// Other callers get the public ones, unless the metrics are private.
func (s *service) metricsHandler() http.Handler {
	full := promhttp.HandlerFor(s.cfg.Registry, promhttp.HandlerOpts{})
	if s.cfg.PrivateMetrics {
		return s.privateMetrics(full)
	}
	public := promhttp.HandlerFor(publicmetrics.New(s.cfg.Registry), promhttp.HandlerOpts{})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.getsFullMetrics(r) {
			full.ServeHTTP(w, r)
		} else {
			public.ServeHTTP(w, r)
		}
	})
}

// getsFullMetrics reports whether a request has a credential whose owner may see the whole status. It records no refusal,
// since the caller still gets an answer.
func (s *service) getsFullMetrics(r *http.Request) bool {
	hasCertificate := r.TLS != nil && len(r.TLS.PeerCertificates) > 0
	if r.Header.Get("Authorization") == "" && !hasCertificate {
		return false
	}
	access := s.cfg.Access
	if access.Open() {
		return true
	}
	caller, err := identify(access, r)
	if err != nil || permitted(access.Rights(), caller.Principal, needs["GET /v1/status"], true) != nil {
		return false
	}
	return !s.node.Limited(context.WithValue(r.Context(), callerKey{}, caller))
}

// privateMetrics refuses the callers who may not see the whole status.
func (s *service) privateMetrics(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, err := s.authorized(r, needs["GET /v1/status"], true)
		if err == nil {
			err = s.node.Unlimited(ctx, "the metrics")
		}
		if err != nil {
			Refuse(w, r, err)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// scrapeTimeout is the time limit for reading the node's status during a scrape.
const scrapeTimeout = 2 * time.Second

// nodeCollector exports the node's status at each scrape.
type nodeCollector struct{ node nodeapi.Operator }

// Describe implements prometheus.Collector. It describes nothing, so that registration doesn't call the node.
func (nodeCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector. If the node can't report its status, only exonode_ready is present.
func (c nodeCollector) Collect(ch chan<- prometheus.Metric) {
	gauge := func(name, help string, value float64) {
		ch <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, nil), prometheus.GaugeValue, value)
	}
	gauge("exonode_ready", "1 if the node serves.", flag(c.node.Ready() == nil))
	ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
	defer cancel()
	s, err := c.node.Status(ctx)
	if err != nil {
		return
	}
	var voters, dead, missing float64
	for _, m := range s.Members {
		voters += flag(m.Suffrage == "voter")
		dead += flag(m.Suffrage == "voter" && silent(m))
	}
	if p := s.CatchUp; p != nil && p.Want > p.Have {
		missing = float64(p.Want - p.Have)
	}
	gauge("exonode_chain_entries", "Entries of the chain on this node.", float64(s.Head.Size))
	gauge("exonode_chain_head_time_seconds", "Time of the newest entry, in Unix seconds.", float64(s.Head.Time)/1e9)
	gauge("exonode_chain_epoch", "Epoch of the chain. Each recovery or restore raises it.", float64(s.Head.Epoch))
	gauge("exonode_raft_term", "Raft term.", float64(s.Term))
	gauge("exonode_raft_commit_index", "Raft commit index known to this node.", float64(s.CommitIndex))
	gauge("exonode_raft_applied_index", "Last applied entry of the raft log.", float64(s.AppliedIndex))
	gauge("exonode_raft_last_log_index", "Last entry of the raft log.", float64(s.LastLogIndex))
	gauge("exonode_queue_length", "Events waiting to be committed.", float64(s.QueueLength))
	gauge("exonode_is_leader", "1 if this node is the leader.", flag(s.State == "Leader"))
	gauge("exonode_has_leader", "1 if this node knows a leader.", flag(s.Leader != ""))
	gauge("exonode_members_voters", "Number of voters.", voters)
	gauge("exonode_members_dead_voters", "Voters that miss the leader's heartbeats or, on other nodes, that gossip doesn't report as alive.", dead)
	gauge("exonode_catchup_missing", "Entries that the node must still fetch to catch up.", missing)
	collectBackups(ch, s.Backups)
	if s.State == "Leader" {
		gauge("exonode_standby_lag_seconds", "Age of the oldest entry that a standby lacks, or +Inf if unknown. Only the leader has it.", standbyLag(s.Members))
	}
}

// standbyLag returns the largest lag of any standby, in seconds.
func standbyLag(members []nodeapi.Member) (seconds float64) {
	for _, m := range members {
		switch {
		case m.Lacks != nil:
			seconds = max(seconds, m.Lacks.Seconds)
		case m.Standby:
			return math.Inf(1)
		}
	}
	return seconds
}

// silent reports whether a member seems to be down. Only the leader knows its last contact.
func silent(m nodeapi.Member) bool {
	return m.LastContact > 0 || m.LastContact < 0 && m.Gossip != "alive"
}

func flag(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
