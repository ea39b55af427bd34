package cli

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/files/smallfile"
)

// ReadCertificate reads the first certificate of a PEM file. A chain begins with its subject's own certificate.
func ReadCertificate(path string) (*x509.Certificate, error) {
	b, err := smallfile.Text(path, smallfile.Secret)
	if err != nil {
		return nil, Misuse(CodeFile, "", err)
	}
	for block, rest := pem.Decode(b); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			cert, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				err = Misuse(CodeFile, "", fmt.Errorf("%s: %w", path, err))
			}
			return cert, err
		}
	}
	return nil, Misuse(CodeFile, "", fmt.Errorf("%s has no certificate in PEM form", path))
}

// WriteSecret creates a file that only its owner can read. It never replaces a file.
func (a *App) WriteSecret(path string, content []byte) error {
	err := createFile(path, content, 0o600, "choose another file: exonode never replaces a secret")
	if err == nil {
		a.WarnOfGit(path)
	}
	return err
}

// createFile writes a new file. If one exists, it returns an error with the hint.
func createFile(path string, content []byte, perm fs.FileMode, hint string) error {
	err := outfile.Create(path, content, perm)
	if errors.Is(err, fs.ErrExist) {
		return Failf(CodeFile, hint, "%s exists already", path)
	}
	if failed, ok := errors.AsType[*fs.PathError](err); ok && failed.Op == "open" {
		return Misuse(CodeFile, "", err)
	}
	return err
}

// WriteKey writes a private key in PKCS #8 and PEM, which openssl reads.
func (a *App) WriteKey(path string, key ed25519.PrivateKey) error {
	text, err := keyText(key)
	if err != nil {
		return err
	}
	return a.WriteSecret(path, text)
}

// ReadKey reads a file that WriteKey wrote. Its error never quotes the file's content.
func ReadKey(path string) (ed25519.PrivateKey, error) {
	b, err := smallfile.Text(path, smallfile.Secret)
	if err != nil {
		return nil, Misuse(CodeFile, "`exonode key new` creates a key", err)
	}
	block, _ := pem.Decode(b)
	if block == nil {
		block = &pem.Block{Type: string(b)}
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if key, ok := key.(ed25519.PrivateKey); ok {
		return key, nil
	}
	problem := "has no Ed25519 private key in PEM form"
	hint := "`exonode key new` creates a key"
	switch kind := block.Type; {
	case strings.HasPrefix(kind, "ENCRYPTED"), block.Headers["DEK-Info"] != "":
		problem = "is protected by a password"
		hint = "to save the key without one, run `openssl pkey -in " + Quoted([]string{path}) + " -out NEW`"
	case strings.HasPrefix(kind, "OPENSSH"):
		problem = "is a key for SSH, in the format of ssh-keygen"
	case strings.HasSuffix(kind, "PUBLIC KEY"), strings.HasPrefix(kind, "ssh-"):
		problem = "has a public key"
		hint = "use the file with the private key"
	case err == nil, strings.HasPrefix(kind, "RSA"), strings.HasPrefix(kind, "EC "):
		problem = "has a key of another type than Ed25519"
	}
	return nil, Misuse(CodeFile, hint, fmt.Errorf("%s %s", path, problem))
}

// ErrCredentialsExist returns the error for a directory of credentials that already exists.
func ErrCredentialsExist(dir string) error {
	return Failf(CodeFile, "use another directory with --credentials", "the directory %s exists already", dir)
}
