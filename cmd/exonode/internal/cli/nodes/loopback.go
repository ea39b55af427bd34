package nodes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// serveLocally serves a handler until ctx ends, at an address that checkLoopback accepted; "" serves
// nothing. Callers wait for its end with wait.
func serveLocally(ctx context.Context, flag, addr string, handler http.Handler, logger *slog.Logger) (wait func(), err error) {
	if addr == "" {
		return func() {}, nil
	}
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("listen for %s: %w", flag, err)
	}
	s := &http.Server{Handler: ownHost(handler), ReadHeaderTimeout: 10 * time.Second}
	done := make(chan struct{})
	go func() { // joined by wait
		defer close(done)
		if err := s.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			logger.Warn("local endpoint stopped", "flag", flag, "error", err)
		}
	}()
	stop := context.AfterFunc(ctx, func() { _ = s.Close() }) // its error is the listener's
	logger.Info("serving on loopback", "flag", flag, "address", listener.Addr().String())
	return func() {
		if stop() {
			_ = s.Close()
		}
		<-done
	}, nil
}

// ownHost refuses requests that a web page may have made a browser send. Programs use the address itself.
func ownHost(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, err := net.SplitHostPort(r.Host)
		if err != nil || host != "localhost" && net.ParseIP(host) == nil || r.Header.Get("Origin") != "" {
			http.Error(w, "only programs on this host may use this endpoint: use the address in the node's log", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// checkLoopback refuses an address that other hosts could reach. "" means no address.
func checkLoopback(flag, addr string) error {
	if addr == "" {
		return nil
	}
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return cli.Usagef("%s: %w", flag, err)
	}
	if ip := net.ParseIP(host); ip == nil || !ip.IsLoopback() {
		return cli.Usagef("%s %s: only this host may connect; use a loopback address, such as 127.0.0.1:6060", flag, addr)
	}
	return nil
}

// profiles serves Go's profiles. They reveal what is in memory.
func profiles() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return mux
}
