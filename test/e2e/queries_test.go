package e2e

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/level"
)

const monitoring = "../../deploy/monitoring/"

// query is a PromQL expression, with the text that shows its labels.
type query struct{ expr, text string }

// shippedQueries returns the queries of the alert rules and the dashboard.
func shippedQueries(t *testing.T) (all []query) {
	var doc struct {
		Groups []struct {
			Rules []struct {
				Expr        string
				Annotations struct{ Summary, Description string }
			}
		}
		Panels []struct {
			Targets []struct {
				Expr   string
				Legend string `yaml:"legendFormat"`
			}
		}
	}
	for _, name := range []string{"alerts.yaml", "dashboard.json"} {
		b, err := os.ReadFile(monitoring + name)
		must(t, err)
		must(t, yaml.Unmarshal(b, &doc))
	}
	if len(doc.Groups) == 0 || len(doc.Panels) == 0 {
		t.Fatal("found no rules or no panels")
	}
	for _, g := range doc.Groups {
		for _, r := range g.Rules {
			all = append(all, query{r.Expr, r.Annotations.Summary + r.Annotations.Description})
		}
	}
	for _, p := range doc.Panels {
		for _, target := range p.Targets {
			all = append(all, query{target.Expr, target.Legend})
		}
	}
	return all
}

var (
	// selector matches a metric in a query. Every query selects a job, so the braces are always there.
	selector = regexp.MustCompile(`(\w+)\{[^}]*\}`)
	sample   = regexp.MustCompile(`(?m)^(\w+)(.*)`)
	matcher  = regexp.MustCompile(`(\w+)(?:=|!=|=~|!~)"`)
	grouping = regexp.MustCompile(`\b(?:by|on) \(([^)]*)\)`)
	shown    = regexp.MustCompile(`(?:\$labels\.|\{\{)(\w+)`)
	// unselected matches a metric that lacks its braces.
	unselected = regexp.MustCompile(`\b(?:exonode|process|go)_\w+(?:[^\w{]|$)`)
)

func captures(re *regexp.Regexp, text string) (all []string) {
	for _, m := range re.FindAllStringSubmatch(text, -1) {
		all = append(all, strings.Split(m[1], ", ")...)
	}
	return all
}

// TestQueriesMatchMetrics checks that a node serves every metric and label that the queries use.
func TestQueriesMatchMetrics(t *testing.T) {
	t.Parallel()
	served := map[string][]string{"up": nil, "ALERTS": {"alertname", "alertstate"}} // Prometheus makes these
	for _, m := range sample.FindAllStringSubmatch(scrapeWithTLS(t), -1) {
		served[m[1]] = captures(matcher, m[2])
	}
	for _, q := range shippedQueries(t) {
		if unselected.MatchString(q.expr) || !selector.MatchString(q.expr) {
			t.Errorf("%s: each metric must select a job", q.expr)
		}
		labels := []string{"job", "instance"} // Prometheus adds these
		for _, name := range captures(selector, q.expr) {
			own, ok := served[name]
			if !ok {
				t.Errorf("%s: the node serves no metric %s", q.expr, name)
			}
			labels = append(labels, own...)
		}
		for _, label := range slices.Concat(captures(matcher, q.expr), captures(grouping, q.expr), captures(shown, q.text)) {
			if !slices.Contains(labels, label) {
				t.Errorf("%s: its metrics have no label %s", q.expr, label)
			}
		}
	}
}

// scrapeWithTLS returns the metrics of a node that has a certificate, a destination and a backup, and has answered a request.
func scrapeWithTLS(t *testing.T) (metrics string) {
	issuer := httptest.NewTLSServer(nil) // for its certificate, and a client that trusts it
	defer issuer.Close()
	key, err := x509.MarshalPKCS8PrivateKey(issuer.TLS.Certificates[0].PrivateKey)
	must(t, err)
	pair := filepath.Join(t.TempDir(), "pair.pem")
	must(t, os.WriteFile(pair, slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	), 0o600))
	forward := filepath.Join(t.TempDir(), "forward.yaml")
	must(t, os.WriteFile(forward, []byte("archive: {directory: .}"), 0o600))
	c := newCluster(t, lab.Config{Nodes: 1, Args: []string{"--tls-cert", pair, "--tls-key", pair, "--forward", forward}})
	must(t, c.Start("n1"))
	for _, path := range []string{"/readyz", "/v1/status", "/v1/backup", "/metrics"} {
		c.await(path, func(ctx context.Context) (bool, error) {
			method, report := http.MethodGet, ""
			if path == "/v1/backup" {
				method, report = http.MethodPost, `{"location": "/backups", "every_seconds": 60}`
			}
			req, err := http.NewRequestWithContext(ctx, method, "https://"+c.addr("n1")+path, strings.NewReader(report))
			must(t, err)
			req.Header.Set("Content-Type", "application/json")
			resp, err := issuer.Client().Do(req)
			if err != nil {
				return false, err
			}
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			metrics = string(body)
			return err == nil && resp.StatusCode == http.StatusOK && (path != "/metrics" || strings.Contains(metrics, "exonode_forward_lag")), err
		})
	}
	return metrics
}

// TestPromtool has Prometheus parse every query, and run the tests of the alert rules.
func TestPromtool(t *testing.T) {
	level.Nightly(t, "alerts")
	t.Parallel()
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("needs promtool, from Debian's package prometheus")
	}
	var rules []map[string]string
	for _, q := range shippedQueries(t) {
		rules = append(rules, map[string]string{"record": "query", "expr": strings.ReplaceAll(q.expr, "$__rate_interval", "5m")})
	}
	b, err := yaml.Marshal(map[string]any{"groups": []any{map[string]any{"name": "all", "rules": rules}}})
	must(t, err)
	all := filepath.Join(t.TempDir(), "all.yaml")
	must(t, os.WriteFile(all, b, 0o600))
	for _, args := range [][]string{
		{"check", "rules", "--lint=none", all},
		{"check", "rules", monitoring + "alerts.yaml"},
		{"test", "rules", monitoring + "alerts_test.yaml"},
	} {
		if out, err := exec.CommandContext(t.Context(), "promtool", args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
}
