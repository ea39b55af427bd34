package authority

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
)

// Stored is an authority's form in the cluster file. Certificates and the key are PEM text.
type Stored struct {
	Hosts       []string        `json:"hosts,omitempty"`
	Certificate string          `json:"certificate"`
	Key         string          `json:"key"`
	Earlier     []StoredEarlier `json:"earlier,omitempty"`
}

// StoredEarlier is a replaced authority, and its signature on the next one.
type StoredEarlier struct {
	Certificate string `json:"certificate"`
	Cross       string `json:"cross"`
}

// Store returns the authority with its private key.
func (a *Authority) Store() (*Stored, error) {
	der, err := x509.MarshalPKCS8PrivateKey(a.key)
	if err != nil {
		return nil, err
	}
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	s := &Stored{Hosts: a.hosts, Certificate: certificateText(a.certificate), Key: string(key)}
	for _, r := range a.earlier {
		s.Earlier = append(s.Earlier, StoredEarlier{certificateText(r.certificate), certificateText(r.cross)})
	}
	return s, nil
}

// Load checks a stored authority. Its error never quotes the key.
func (s *Stored) Load() (*Authority, error) {
	pair, err := tls.X509KeyPair([]byte(s.Certificate), []byte(s.Key))
	if err != nil {
		return nil, err
	}
	key, ok := pair.PrivateKey.(*ecdsa.PrivateKey)
	if !ok || len(pair.Leaf.Subject.Organization) != 1 || pair.Leaf.CheckSignatureFrom(pair.Leaf) != nil {
		return nil, errors.New("its certificate is damaged, or wasn't made by exonode")
	}
	a := &Authority{certificate: pair.Leaf, key: key}
	if a.hosts, err = CleanHosts(s.Hosts); err != nil {
		return nil, err
	}
	for _, host := range a.hosts {
		if !covers(a.certificate, host) {
			return nil, fmt.Errorf("it can't vouch for %s: to add a host, run `exonode cluster rotate-authority --hosts %[1]s` on the unedited file", host)
		}
	}
	for _, stored := range s.Earlier {
		r, err := stored.load()
		if err != nil {
			return nil, fmt.Errorf("an earlier authority: %w", err)
		}
		a.earlier = append(a.earlier, r)
	}
	return a, nil
}

func (s StoredEarlier) load() (r replaced, err error) {
	if r.certificate, err = ParseCertificate(s.Certificate); err != nil {
		return r, err
	}
	if r.cross, err = ParseCertificate(s.Cross); err != nil {
		return r, err
	}
	return r, r.cross.CheckSignatureFrom(r.certificate)
}

func certificateText(c *x509.Certificate) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}))
}

// ParseCertificate reads the result of Authority.PEM.
func ParseCertificate(text string) (*x509.Certificate, error) {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return nil, errors.New("no certificate in PEM form")
	}
	return x509.ParseCertificate(block.Bytes)
}
