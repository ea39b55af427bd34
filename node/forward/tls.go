package forward

import (
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/network/certfile"
)

// Dates returns the certificates and authorities with which the node reaches the destination.
func (d *Destination) Dates() []reread.Dated { return d.files.Dates() }

// setsTLS reports whether there is a setting that only TLS uses.
func (s *settings) setsTLS() bool {
	return s.values["ca"]+s.values["fingerprint"]+s.values["cert"]+s.values["key"] != ""
}

// withTrustAdvice adds a remedy to an error about a receiver's certificate. It returns other errors as they are.
func withTrustAdvice(err error) error {
	refused, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok || len(refused.UnverifiedCertificates) == 0 {
		return err
	}
	sum := sha256.Sum256(refused.UnverifiedCertificates[0].Raw)
	return fmt.Errorf("%w; to trust exactly this certificate, have its owner confirm `fingerprint: %x`, and set that in place of ca", err, sum)
}

func (s *settings) tls() (*certfile.Client, error) {
	c := certfile.NewClient()
	switch fingerprint := s.values["fingerprint"]; {
	case fingerprint != "" && s.values["ca"] != "":
		return nil, errors.New("set either ca or fingerprint")
	case fingerprint != "":
		if err := c.Pin(fingerprint); err != nil {
			return nil, fmt.Errorf("fingerprint: %w", err)
		}
	case s.values["ca"] != "":
		if err := c.LoadAuthorities(s.files, s.path("ca")); err != nil {
			return nil, fmt.Errorf("ca: %w", err)
		}
	}
	cert := s.values["cert"]
	key := s.values["key"]
	switch {
	case cert == "" && key == "":
	case cert == "" || key == "":
		return nil, errors.New("cert and key go together: set both")
	default:
		if err := c.LoadPair(s.files, s.path("cert"), s.path("key")); err != nil {
			return nil, fmt.Errorf("cert and key: %w", err)
		}
	}
	return c, nil
}
