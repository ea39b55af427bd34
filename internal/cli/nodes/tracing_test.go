package nodes

import "testing"

func TestWantsTraces(t *testing.T) {
	const url = "http://127.0.0.1:4318"
	for _, c := range []struct {
		env  map[string]string
		want bool
	}{
		{nil, false},
		{map[string]string{"OTEL_SERVICE_NAME": "audit"}, false},
		{map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": url}, true},
		{map[string]string{"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT": url}, true},
		{map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": url, "OTEL_SDK_DISABLED": "TRUE"}, false},
		{map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": url, "OTEL_TRACES_EXPORTER": "none"}, false},
	} {
		if got := wantsTraces(func(name string) string { return c.env[name] }); got != c.want {
			t.Errorf("%v: got %t, want %t", c.env, got, c.want)
		}
	}
}
