package nodes

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/exonode/exonode/internal/repeats"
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
func startTracing(ctx context.Context, version string, logger *slog.Logger) (_ trace.Tracer, stop func(), _ error) {
	if !wantsTraces(os.Getenv) {
		return nil, func() {}, nil
	}
	// Platforms set these variables for all their programs, so this must not keep a node from starting.
	if cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"), os.Getenv("OTEL_EXPORTER_OTLP_PROTOCOL")) == "grpc" {
		logger.Warn("traces are off: OTLP over gRPC is not supported", "hint", "use http/protobuf, and the collector's port 4318")
		return nil, func() {}, nil
	}
	var filter repeats.Filter
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) {
		filter.Log(logger, "", slog.LevelWarn, "failed to export traces", slog.Any("error", err))
	}))
	exporter, err := otlptracehttp.New(ctx)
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
