package audit

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// overdueAfter is how late a verification may be, before the monitor stops being ready. An election takes less.
const overdueAfter = time.Minute

// monitorHealth tells other programs whether a monitor verifies. It goes by the time of the last success, so a
// monitor that hangs looks like one that fails. It is safe for concurrent use.
type monitorHealth struct {
	interval time.Duration

	mu   sync.Mutex // guards last
	last verification
}

// verification is a successful round. It is zero before the first one.
type verification struct {
	time time.Time
	size uint64
}

// record notes that the log's current checkpoint is verified.
func (h *monitorHealth) record(size uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.last = verification{time.Now(), size}
}

func (h *monitorHealth) newest() verification {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.last
}

// ready returns nil if the monitor verifies. The error is public, so it omits the cause.
func (h *monitorHealth) ready() error {
	last := h.newest().time
	if last.IsZero() {
		return errors.New("nothing verified since the monitor started")
	}
	if age := time.Since(last); age-overdueAfter > h.interval {
		return fmt.Errorf("nothing verified for %v", age.Round(time.Second))
	}
	return nil
}

func (h *monitorHealth) handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(h.metrics(), promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := h.ready(); err != nil {
			http.Error(w, err.Error()+": see the monitor's output", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	return mux
}

func (h *monitorHealth) metrics() *prometheus.Registry {
	registry := prometheus.NewRegistry()
	gauge := func(name, help string, value func() float64) {
		registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
	}
	gauge("exonode_monitor_ready", "1 if the monitor has verified the log within its interval and one minute, else 0.", func() float64 {
		if h.ready() != nil {
			return 0
		}
		return 1
	})
	gauge("exonode_monitor_verified_timestamp_seconds", "When the monitor last verified the log, even if it had not grown; 0 before the first time.", func() float64 {
		return float64(max(h.newest().time.Unix(), 0))
	})
	gauge("exonode_monitor_verified_entries", "Size of the log at that time.", func() float64 {
		return float64(h.newest().size)
	})
	return registry
}

// serve answers requests at an address until the caller calls stop. "" serves nothing.
func (h *monitorHealth) serve(pr *cli.Printer, address string) (stop func(), err error) {
	if address == "" {
		return func() {}, nil
	}
	if _, _, err := net.SplitHostPort(address); err != nil {
		return nil, cli.Usagef("--metrics-listen is %q: want host:port, such as 127.0.0.1:9482", address)
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, cli.Misuse(cli.CodeAddressInUse, "choose another address with --metrics-listen", err)
	}
	server := &http.Server{Handler: h.handler(), ReadTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute}
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			pr.Note("warning: stopped serving --metrics-listen: %v", err)
		}
	})
	return func() {
		_ = server.Close() // its error is the listener's
		serving.Wait()
	}, nil
}
