package transport

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"time"

	"github.com/exonode/exonode/chain/succession"
)

// successionScheme is the scheme of the URI in which the certificate of a rotated key carries its
// succession, in hex.
const successionScheme = "exonode-succession"

// errRotated ends the connections of a retired key.
var errRotated = errors.New("the peer has rotated its key")

// certificate returns the self-signed certificate that carries the public key through TLS. Its
// subject and dates don't matter, since peers pin the key.
func (id *Identity) certificate() (tls.Certificate, error) {
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		Subject:      pkix.Name{CommonName: id.nodeID},
		NotBefore:    time.Unix(0, 0),
		// RFC 5280, 4.1.2.5: no well-defined expiration date.
		NotAfter:    time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	if id.keys.Rotations() > 0 {
		template.URIs = []*url.URL{{Scheme: successionScheme, Opaque: hex.EncodeToString(id.keys.Bytes())}}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, id.key.Public(), id.key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("transport: certificate: %w", err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: id.key}, nil
}

// certifiedKeys returns the succession that ends with a certificate's key.
func certifiedKeys(cert *x509.Certificate) (none succession.Keys, err error) {
	key, ok := cert.PublicKey.(ed25519.PublicKey)
	if !ok {
		return none, fmt.Errorf("%w: not an Ed25519 certificate", ErrProtocol)
	}
	if len(cert.URIs) == 0 || cert.URIs[0].Scheme != successionScheme {
		return succession.First(key), nil
	}
	b, err := hex.DecodeString(cert.URIs[0].Opaque)
	if err != nil {
		return none, fmt.Errorf("%w: succession: %w", ErrProtocol, err)
	}
	keys, err := succession.Parse(b)
	if err != nil {
		return none, fmt.Errorf("%w: %w", ErrProtocol, err)
	}
	if !keys.Current().Equal(key) {
		return none, fmt.Errorf("%w: the succession does not end with the certificate's key", ErrProtocol)
	}
	return keys, nil
}

// SetIdentity makes new connections use a successor of Config.Identity. Peers close the connections
// of the previous key once Config.Key returns the new one.
func (t *Transport) SetIdentity(id *Identity) error {
	cert, err := id.certificate()
	if err == nil {
		t.cert.Store(&cert)
	}
	return err
}

// retired reports whether a peer has proven a key that its node has replaced. A successor of the
// recorded key is valid: this node may have missed the rotation, or it isn't recorded yet.
func (t *Transport) retired(p Peer) bool {
	if t.cfg.Key == nil || p.PublicKey == nil { // a peer that has yet to be dialled has no key
		return false
	}
	recorded := t.cfg.Key(p.NodeID)
	return len(recorded) > 0 && !p.keys.Contains(recorded)
}
