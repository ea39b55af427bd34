package console

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/exonode/exonode/chaos/lab"
)

const reviewedWithViews = reviewedPolicy + "kinds: {app.view: {risk: low}}\n"

// trusting makes a browser accept one certificate's key, although it doesn't know the authority.
func trusting(cert *x509.Certificate) chromedp.ExecAllocatorOption {
	hash := sha256.Sum256(cert.RawSubjectPublicKeyInfo)
	return chromedp.Flag("ignore-certificate-errors-spki-list", base64.StdEncoding.EncodeToString(hash[:]))
}

// signAndVerify approves a request with a key, follows its event into a live list, and verifies that in the browser.
func (o *office) signAndVerify(host string) {
	o.t.Helper()
	p := o.p
	request := o.ask("submitter", "submit", "--kind", "app.deploy", "--subject", "web", "--data", "{}")
	p.visit(strings.Replace(address(host, o.token("ann"), "inbox/"+request), "http:", "https:", 1))
	o.importKey(o.keyFile("ann"))
	p.click("Approve")
	p.sees("You approved the request")
	p.changeUser(o.token("auditor"), "events?kind=app.view")
	p.sees("No entry")
	o.run("submitter", "submit", "--kind", "app.view", "--data", "{}")
	p.until(rows + `.length == 1`)
	p.show("events/" + request)
	p.sees("Verified in this browser")
}

// TestOverTLS also fails over to another node, and signs out there.
func TestOverTLS(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Principals: true, TLS: true, Policy: []byte(reviewedWithViews)})
	conn, err := (&tls.Dialer{Config: c.AppConfig().TLS}).DialContext(t.Context(), "tcp", c.Addrs()[0])
	must(t, err)
	cert := conn.(*tls.Conn).ConnectionState().PeerCertificates[0]
	must(t, conn.Close())
	o := &office{c, newPage(t, trusting(cert))}
	o.signAndVerify(c.Addrs()[0])

	p := o.p
	must(t, c.Kill("n1"))
	p.until(`/Connected to n[23]/.test(document.body.innerText)`)
	p.eval(nil, `window.stale = true`)
	p.click("Sign out")
	p.reloaded()
	p.until(`location.protocol == "https:" && document.querySelector(".sign-in")`)
}

// TestBehindTLSProxy has a proxy that ends TLS, and calls the node in plaintext.
func TestBehindTLSProxy(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true, Policy: []byte(reviewedWithViews)})
	forwarder := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.Addrs()[0]})
	forwarder.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	proxy := httptest.NewUnstartedServer(forwarder)
	proxy.EnableHTTP2 = true
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	o := &office{c, newPage(t, trusting(proxy.Certificate()))}
	o.signAndVerify(proxy.Listener.Addr().String())

	must(t, c.Kill("n1"))
	o.p.sees("No node answers")
	must(t, c.StartAll(t.Context()))
	o.p.sees("Connected to n1")
}
