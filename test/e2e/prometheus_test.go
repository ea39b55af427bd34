package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/test/kit/processes"
)

// prometheusConfig is the configuration of docs/run/monitor.md, with shorter intervals and without TLS.
const prometheusConfig = `global: {scrape_interval: 2s, evaluation_interval: 2s}
rule_files: [%q]
scrape_configs:
  - job_name: exonode
    static_configs:
      - targets: [%s]
`

// prometheus is a real server that scrapes a cluster, and evaluates the shipped alert rules.
type prometheus struct {
	c    *cluster
	addr string
}

// startPrometheus runs a server on loopback until the test ends. It returns once that has scraped every node.
func (c *cluster) startPrometheus() *prometheus {
	t := c.t
	t.Helper()
	rules, err := filepath.Abs(monitoring + "alerts.yaml")
	must(t, err)
	dir := t.TempDir()
	config := filepath.Join(dir, "prometheus.yaml")
	must(t, os.WriteFile(config, fmt.Appendf(nil, prometheusConfig, rules, strings.Join(c.Addrs(), ", ")), 0o600))
	log, err := os.Create(filepath.Join(dir, "log"))
	must(t, err)
	defer log.Close()

	p := &prometheus{c: c, addr: freeAddr(t)}
	cmd := exec.CommandContext(c.ctx, "prometheus", "--config.file", config, "--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", p.addr)
	cmd.Stderr = log
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended with the test's context
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("the log of Prometheus ends with:\n%s", processes.Tail(log.Name(), 20))
		}
	})
	p.catchUp()
	return p
}

// get decodes the data of a response of the server's API.
func (p *prometheus) get(path string, data any) error {
	req, err := http.NewRequestWithContext(p.c.ctx, http.MethodGet, "http://"+p.addr+"/api/v1/"+path, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", path, resp.Status)
	}
	return json.NewDecoder(resp.Body).Decode(&struct{ Data any }{data})
}

// query returns the labels of each series that an expression has now, as "code=x severity=y", in sorted order.
func (p *prometheus) query(expr string) (series []string, _ error) {
	var data struct {
		Result []struct{ Metric map[string]string }
	}
	if err := p.get("query?query="+url.QueryEscape(expr), &data); err != nil {
		return nil, err
	}
	for _, result := range data.Result {
		var labels []string
		for name, value := range result.Metric {
			labels = append(labels, name+"="+value)
		}
		slices.Sort(labels)
		series = append(series, strings.Join(labels, " "))
	}
	slices.Sort(series)
	return series, nil
}

// await waits until done returns no error.
func (p *prometheus) await(what string, done func() error) {
	p.c.t.Helper()
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	p.c.await(what, func(context.Context) (bool, error) {
		<-tick.C
		err := done()
		return err == nil, err
	})
}

// awaitSeries waits until an expression has exactly the given series.
func (p *prometheus) awaitSeries(expr string, want ...string) {
	p.c.t.Helper()
	p.await(fmt.Sprintf("%s to be %q", expr, want), func() error {
		got, err := p.query(expr)
		if err == nil && !slices.Equal(got, want) {
			return fmt.Errorf("it is %q", got)
		}
		return err
	})
}

// catchUp waits until the server has scraped both lists from every running node again, and has then evaluated the rules.
func (p *prometheus) catchUp() {
	p.c.t.Helper()
	since := float64(time.Now().UnixMilli()) / 1000
	for _, metric := range []string{"exonode_running_out", "exonode_undelivered_recent"} {
		fresh := fmt.Sprintf("count(count by (instance) (timestamp(%s) > %f)) == %d", metric, since, len(p.c.running()))
		p.awaitSeries(fresh, "")
	}
	scraped := time.Now()
	p.await("an evaluation of the rules", func() error {
		var data struct {
			Groups []struct{ LastEvaluation time.Time }
		}
		if err := p.get("rules", &data); err != nil {
			return err
		}
		// The rules look at a moment up to one interval before their evaluation.
		if len(data.Groups) == 0 || data.Groups[0].LastEvaluation.Before(scraped.Add(2*time.Second)) {
			return fmt.Errorf("the groups are %v", data.Groups)
		}
		return nil
	})
}

// neverHad fails the test if a selector has ever had a value above 0. An alert has the value 1 once it is pending.
func (p *prometheus) neverHad(selector string) {
	p.c.t.Helper()
	series, err := p.query(fmt.Sprintf("max_over_time(%s[1d]) > 0", selector))
	must(p.c.t, err)
	if len(series) > 0 {
		p.c.t.Fatalf("Prometheus has seen %s: %q", selector, series)
	}
}
