package cli

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOtherKeysAreNamed(t *testing.T) {
	other, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	ec, err := x509.MarshalPKCS8PrivateKey(other)
	if err != nil {
		t.Fatal(err)
	}
	public, _, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	spki, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	block := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	path := filepath.Join(t.TempDir(), "key")
	for _, test := range []struct{ text, want string }{
		{block("OPENSSH PRIVATE KEY", []byte("openssh-key-v1")), "is a key for SSH, in the format of ssh-keygen"},
		{block("ENCRYPTED PRIVATE KEY", []byte("x")), "is protected by a password"},
		{block("PUBLIC KEY", spki), "has a public key"},
		{"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5 me@host\n", "has a public key"},
		{block("PRIVATE KEY", ec), "has a key of another type than Ed25519"},
		{block("RSA PRIVATE KEY", []byte("x")), "has a key of another type than Ed25519"},
		{"hello\n", "has no Ed25519 private key in PEM form"},
	} {
		if err := os.WriteFile(path, []byte(test.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadKey(path); err == nil || !strings.HasSuffix(err.Error(), path+" "+test.want) {
			t.Errorf("%.30q: got %v, want %s", test.text, err, test.want)
		}
	}
}
