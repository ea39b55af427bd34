package certfile

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

// Pin makes the client trust exactly one certificate, whatever its names, dates and issuer. The fingerprint is its
// SHA-256 in hex, which may be written as OpenSSL or a browser shows it.
func (c *Client) Pin(fingerprint string) error {
	if _, digits, labelled := strings.Cut(fingerprint, "="); labelled {
		fingerprint = digits
	}
	sum, err := hex.DecodeString(strings.NewReplacer(":", "", " ", "").Replace(fingerprint))
	if err != nil || len(sum) != sha256.Size {
		return errors.New("want the certificate's SHA-256, as `openssl x509 -noout -fingerprint -sha256 -in FILE` prints it")
	}
	c.pinned = (*[sha256.Size]byte)(sum)
	return nil
}

// verifyPinned replaces the usual verification. The handshake still proves that the server has the certificate's key.
func (c *Client) verifyPinned(state tls.ConnectionState) error {
	sum := sha256.Sum256(state.PeerCertificates[0].Raw) // a client always gets one
	if sum != *c.pinned {
		return fmt.Errorf("the server's certificate has another fingerprint, %x; ask its owner whether they have replaced it", sum)
	}
	return nil
}
