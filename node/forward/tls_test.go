package forward

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// namelessCertificate is like Splunk's default one: it has a common name, but no host name.
func namelessCertificate(t *testing.T) tls.Certificate {
	public, private, err := ed25519.GenerateKey(nil)
	must(t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "SplunkServerDefaultCert"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	must(t, err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}
}

func TestFingerprintTrustsOneCertificate(t *testing.T) {
	right := namelessCertificate(t)
	other := namelessCertificate(t)
	sum := sha256.Sum256(right.Certificate[0])
	pin := fmt.Sprintf("fingerprint: %x", sum)
	for name, tc := range map[string]struct {
		served        tls.Certificate
		setting, want string
	}{
		"no setting":      {right, "batch: 1", "confirm `" + pin + "`"},
		"its fingerprint": {right, pin, "<nil>"},
		"OpenSSL's form":  {right, "fingerprint: 'sha256 Fingerprint=" + strings.ReplaceAll(fmt.Sprintf("% X", sum), " ", ":") + "'", "<nil>"},
		"the same name":   {other, pin, "another fingerprint"},
		"as an issuer":    {tls.Certificate{Certificate: [][]byte{other.Certificate[0], right.Certificate[0]}, PrivateKey: other.PrivateKey}, pin, "another fingerprint"},
		"without its key": {tls.Certificate{Certificate: right.Certificate, PrivateKey: other.PrivateKey}, pin, "invalid signature"},
	} {
		t.Run(name, func(t *testing.T) {
			var reached atomic.Bool
			receiver := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reached.Store(true) }))
			receiver.TLS = &tls.Config{Certificates: []tls.Certificate{tc.served}, MinVersion: tls.VersionTLS12}
			receiver.StartTLS()
			defer receiver.Close()
			d, err := httpDestination(t, t.TempDir(), fmt.Sprintf("http: '%s', format: splunk, filter: {}, %s", receiver.URL, tc.setting), "")
			must(t, err)
			err = d.sink.send(t.Context(), []message{{json: []byte("{}")}})
			if !strings.Contains(fmt.Sprint(err), tc.want) || reached.Load() != (err == nil) {
				t.Errorf("got %v, want %s; reached: %t", err, tc.want, reached.Load())
			}
		})
	}
}
