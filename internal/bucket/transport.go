package bucket

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/exonode/exonode/internal/network/outbound"
)

// stall is how long a server may neither send nor accept a byte. Tests shorten it.
var stall = 30 * time.Second

// newTransport speaks only HTTP/1.1, where a connection that stalls is a request that stalls.
func newTransport() (*outbound.Transport, error) {
	secure, err := trusted()
	if err != nil {
		return nil, err
	}
	stall := stall
	return outbound.New(func(s *http.Transport) {
		dial := s.DialContext
		s.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return watchedConn{conn, stall}, nil
		}
		s.TLSClientConfig = secure
		s.TLSHandshakeTimeout = 0 // watchedConn limits it
		s.ForceAttemptHTTP2 = false
		s.MaxIdleConns = 0
		s.MaxIdleConnsPerHost = 256 // planned reads of the archive send that many requests at once
		s.IdleConnTimeout = stall / 2
		s.DisableCompression = true
	}), nil
}

// trusted returns a configuration with the authorities of AWS_CA_BUNDLE, or nil if that isn't set.
func trusted() (*tls.Config, error) {
	path := os.Getenv("AWS_CA_BUNDLE")
	if path == "" {
		return nil, nil
	}
	pem, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read AWS_CA_BUNDLE: %v", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %s has no certificate in PEM format", path)
	}
	return &tls.Config{RootCAs: roots}, nil
}

// watchedConn fails when it stalls. A write also extends the deadline of a pending read, since
// net/http waits for the answer while it still sends the request.
type watchedConn struct {
	net.Conn
	stall time.Duration
}

func (c watchedConn) Read(p []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.stall)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

func (c watchedConn) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		if err = c.SetDeadline(time.Now().Add(c.stall)); err == nil {
			var n int
			n, err = c.Conn.Write(p[written:min(len(p), written+64<<10)])
			written += n
		}
	}
	return written, err
}
