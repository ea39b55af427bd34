package console

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/faults"
)

const day = 24 * time.Hour

// restartAhead restarts a cluster's only node with its clock ahead. The browser's clock stays.
func (c *cluster) restartAhead(offset time.Duration) {
	c.t.Helper()
	must(c.t, c.Stop(c.t.Context(), "n1"))
	must(c.t, c.WritePlan("n1", faults.Plan{Clock: faults.Clock{Offset: faults.Duration(offset)}}))
	must(c.t, c.StartAll(c.t.Context()))
}

// addService gives a new submitter a token, and uses that once.
func (c *cluster) addService(name, ttl string) {
	c.t.Helper()
	c.run("operator", "grant", "add", name, "submitter")
	c.run("operator", "token", "issue", name, "--ttl", ttl, "--out", filepath.Join(c.Credentials(), name+".token"))
	c.run(name, "submit", "--kind", "app.view", "--data", "{}")
}

// TestOverviewOfWhatRunsOut has all three codes at once, and more tokens than fit on a screen.
func TestOverviewOfWhatRunsOut(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true, Chaos: true, Args: []string{"--workspace-rate", "50"}})
	const services = 7
	for i := range services {
		c.addService(fmt.Sprint("service", i), "30d")
	}
	c.addService("shop", "20d")
	lasting := strings.Split(c.token("operator"), "_")[1]
	renewed := c.run("operator", "token", "issue", "operator", "--ttl", "30d")
	must(t, os.WriteFile(filepath.Join(c.Credentials(), "operator.token"), []byte(renewed), 0o600))

	p := c.open("operator", "people/operator")
	p.click("Revoke token " + lasting)
	p.press(kb.Tab + kb.Enter)
	p.until(`document.querySelector(".warnings").innerText.includes("locks the administrators out")`)
	p.looks("warnings-lock-out")
	p.click("Dismiss")

	c.restartAhead(24 * day)
	if c.command("shop", "submit", "--kind", "app.view", "--data", "{}").Run() == nil {
		t.Fatal("the cluster accepts an expired token")
	}
	burst := c.command("submitter", "submit", "--file", "-", "--kind", "app.view", "--data-lines")
	burst.Stdin = strings.NewReader(strings.Repeat("{}\n", 200))
	must(t, burst.Run())

	p.show("overview")
	p.sees("needs attention", "locks the administrators out", "The cluster refused", "from shop", "The cluster slowed down")
	p.until(`document.querySelector(".problems > li").matches(".warning")`)
	p.until(`document.querySelector(".problems h2 time") && !/\d\dT\d\d/.test(document.querySelector(".problems").textContent)`)
	p.sees("Refusing now", "tokens of ", " more run out")
	if last := fmt.Sprint("service", services-1); strings.Contains(p.text(".problems"), last) {
		t.Errorf("the notice about %s isn't folded", last)
	}
	p.looks("overview-running-out")

	p.click(p.text(".problems .fold summary"))
	var status struct{ Health health.Report }
	out, _ := c.command("operator", "status", "-o", "json").Output() // the exit status is the state
	must(t, json.Unmarshal(out, &status))
	if len(status.Health.Problems) <= services {
		t.Fatalf("status has too few problems: %s", out)
	}
	for _, problem := range status.Health.Problems {
		p.sees(strings.ReplaceAll(problem.Remedy, "`", ""), string(problem.Code))
	}
	p.looks("overview-running-out-unfolded")
}

// registerCertificate registers a new certificate for a principal, and returns its ID.
func (c *cluster) registerCertificate(principal string, life time.Duration) string {
	c.t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	must(c.t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now(), NotAfter: time.Now().Add(life)}
	der, err := x509.CreateCertificate(nil, template, template, public, private)
	must(c.t, err)
	file := filepath.Join(c.t.TempDir(), "certificate.pem")
	must(c.t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	out, err := c.command("operator", "token", "register", principal, file).CombinedOutput()
	if err != nil {
		c.t.Fatalf("register a certificate: %v\n%s", err, out)
	}
	return regexp.MustCompile(`cert[0-9a-f]{16}`).FindString(string(out))
}

// expiryIs waits until a token's cell in the column Expires matches a regular expression.
func (p *page) expiryIs(id, pattern string) {
	p.t.Helper()
	p.until(`new RegExp(%s).test(document.querySelector(%s)?.innerText)`, pattern, "tr[data-key='"+id+"'] [data-label=Expires]")
}

// TestExpiredCredentials checks that People goes by the cluster's clock, and knows the dates of certificates.
func TestExpiredCredentials(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true, Chaos: true})
	c.addService("shop", "1d")
	token := strings.Split(c.token("shop"), "_")[1]
	expired := c.registerCertificate("shop", day)
	valid := c.registerCertificate("submitter", 90*day)
	c.restartAhead(2 * day)

	p := c.open("operator", "people")
	p.sees("2 tokens have expired")
	p.until(`document.querySelector("a[href='#people/shop'] small").innerText == "token expired"`)
	p.until(`document.querySelector("a[href='#people/submitter'] small").innerText == ""`)
	p.show("people/shop")
	p.expiryIs(token, `^expired \d`)
	p.expiryIs(expired, `^certificate expired \d`)
	p.looks("people-expired")
	p.show("people/submitter")
	p.expiryIs(valid, `^\d.*, with its certificate$`)
	p.expiryIs(strings.Split(c.token("submitter"), "_")[1], `^never$`)

	// This caller may not list tokens, and so doesn't learn the certificate's date.
	p.visit("about:blank")
	p.visit(address(c.Addrs()[0], c.token("submitter"), "people"))
	p.expiryIs(valid, `^with its certificate$`)
}
