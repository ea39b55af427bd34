package nodes

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/logging"
	"github.com/exonode/exonode/internal/network/certfile"
)

// flushTimeout limits how long an unreachable collector can delay a restart.
const flushTimeout = 500 * time.Millisecond

// wantsTraces reports whether OpenTelemetry's standard variables ask for traces.
func wantsTraces(getenv func(string) string) bool {
	return cmp.Or(getenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"), getenv("OTEL_EXPORTER_OTLP_ENDPOINT")) != "" &&
		!strings.EqualFold(getenv("OTEL_SDK_DISABLED"), "true") && getenv("OTEL_TRACES_EXPORTER") != "none"
}

// startTracing returns a tracer that exports spans in the background, or nil if the environment names
// no collector. stop sends the remaining spans.
func startTracing(ctx context.Context, files *reread.Set, version string, logger *slog.Logger) (_ trace.Tracer, stop func(), _ error) {
	if !wantsTraces(os.Getenv) {
		return nil, func() {}, nil
	}
	// Platforms set these variables for all their programs, so this must not keep a node from starting.
	if cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"), os.Getenv("OTEL_EXPORTER_OTLP_PROTOCOL")) == "grpc" {
		logger.Warn("traces are off: OTLP over gRPC is not supported", "hint", "use http/protobuf, and the collector's port 4318")
		return nil, func() {}, nil
	}
	var filter logging.Dedup
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) {
		filter.Log(logger, "", slog.LevelWarn, "failed to export traces", slog.Any("error", err))
	}))
	exporter, err := otlptracehttp.New(ctx, otlptracehttp.WithHTTPClient(collectorClient(files, os.Getenv)))
	if err != nil {
		return nil, nil, fmt.Errorf("start the trace exporter: %w", err)
	}
	service, err := resource.New(ctx, resource.WithHost(),
		resource.WithAttributes(attribute.String("service.name", "exonode"), attribute.String("service.version", version)),
		resource.WithFromEnv())
	if err != nil {
		otel.Handle(err) // service has the valid attributes
	}
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter), sdktrace.WithResource(service))
	logger.Info("exporting traces")
	return provider.Tracer("github.com/exonode/exonode"), func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTimeout)
		defer cancel()
		if err := provider.Shutdown(ctx); err != nil {
			otel.Handle(err)
		}
	}, nil
}

// collectorClient returns a client that follows the files of OpenTelemetry's variables. The exporter would read them
// only once. As in the exporter, a file that can't be used is left out, and the exporter reports it.
func collectorClient(files *reread.Set, getenv func(string) string) *http.Client {
	secure := certfile.NewClient()
	_ = loadCollectorFiles(secure, files, getenv)
	timeout := 10 * time.Second // OpenTelemetry's default
	if set, err := time.ParseDuration(exporterSetting(getenv, "TIMEOUT") + "ms"); err == nil {
		timeout = set
	}
	return &http.Client{Transport: &collector{files: secure}, Timeout: timeout}
}

func exporterSetting(getenv func(string) string, name string) string {
	return cmp.Or(getenv("OTEL_EXPORTER_OTLP_TRACES_"+name), getenv("OTEL_EXPORTER_OTLP_"+name))
}

// loadCollectorFiles adds those files that are usable to a client. It returns the errors of the others.
func loadCollectorFiles(secure *certfile.Client, files *reread.Set, getenv func(string) string) (err error) {
	if ca := exporterSetting(getenv, "CERTIFICATE"); ca != "" {
		err = secure.LoadAuthorities(files, ca)
	}
	if cert := exporterSetting(getenv, "CLIENT_CERTIFICATE"); cert != "" {
		err = errors.Join(err, secure.LoadPair(files, cert, exporterSetting(getenv, "CLIENT_KEY")))
	}
	return err
}

// collector sends requests with the certificates that work.
type collector struct {
	files      *certfile.Client
	transports certfile.Transports
}

// RoundTrip implements http.RoundTripper.
func (c *collector) RoundTrip(r *http.Request) (res *http.Response, err error) {
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	_ = c.files.Try(func(cfg *tls.Config) error { // res and err have the outcome
		if res != nil {
			_ = res.Body.Close() // of the refused attempt
		}
		attempt := r.Clone(r.Context())
		attempt.Body = io.NopCloser(bytes.NewReader(body))
		res, err = c.transports.For(cfg).RoundTrip(attempt) //nolint:bodyclose // the caller does
		switch {
		case err != nil || res.StatusCode/100 == 2:
			return err
		case res.StatusCode/100 == 4 && res.StatusCode != http.StatusTooManyRequests:
			// A proxy may refuse a certificate after the handshake: nginx answers 400.
			return fmt.Errorf("the collector answered %s", res.Status)
		}
		return reread.ErrUndecided
	})
	return res, err
}
