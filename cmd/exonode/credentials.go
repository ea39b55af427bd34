package main

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"unicode"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/smallfile"
)

// newBearer is a new token, exo_<id>_<secret>. The cluster stores only its hash, so the caller must keep it.
type newBearer struct{ id, secret string }

func newToken() newBearer {
	// At least 50 and 256 random bits. The id only has to be unique.
	return newBearer{id: strings.ToLower(rand.Text()[:10]), secret: strings.ToLower(rand.Text() + rand.Text())}
}

func (t newBearer) text() string { return "exo_" + t.id + "_" + t.secret }

func (t newBearer) hash() [32]byte { return gates.TokenHash(t.id, t.secret) }

// bearer returns the token that requests carry, from --token-file, the environment or login. There is no flag
// for the token itself, because other users can see a command's arguments.
func (a *app) bearer() (func(context.Context) (string, error), error) {
	text, from := os.Getenv("EXONODE_TOKEN"), "EXONODE_TOKEN"
	if a.tokenFile != "" {
		b, err := smallfile.Text(a.tokenFile, smallfile.Secret)
		if err != nil {
			return nil, misuse(codeFile, "", fmt.Errorf("read --token-file: %w", err))
		}
		text, from = string(b), "--token-file "+a.tokenFile
	}
	token, err := findToken(text)
	if err != nil {
		return nil, usagef("%s %w", from, err)
	}
	if token == "" {
		token = a.loginToken()
	}
	if token == "" {
		if a.tokenFile != "" {
			a.note("warning: %s has no token, so the command runs without one", a.tokenFile)
		}
		return nil, nil
	}
	return func(context.Context) (string, error) { return token, nil }, nil
}

// tokenLabels are the words that people copy along with a token, from a shell script, an HTTP header or
// PowerShell.
var tokenLabels = []string{"export", "set", "$env", "exonode_token", "authorization", "bearer"}

// findToken returns the token in text, without the quotes and labels around it, or "" if text is blank. The error
// never has a part of the token.
func findToken(text string) (token string, err error) {
	var issued struct{ Token string } // the output of `token issue -o json`
	if json.Unmarshal([]byte(text), &issued) == nil {
		text = issued.Token
	}
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool {
		return !unicode.IsPrint(r) || unicode.IsSpace(r) || strings.ContainsRune("\"'`“”‘’=:;,", r)
	}) {
		switch {
		case strings.HasPrefix(word, "exo_") && token == "":
			token = word
		case strings.HasPrefix(word, "exo_"):
			return "", errors.New("has more than one token")
		case !slices.Contains(tokenLabels, strings.ToLower(word)):
			return "", errors.New("must contain a token, which begins with exo_, and nothing else")
		}
	}
	return token, nil
}

// readCertificate reads the first certificate of a PEM file. A chain begins with its subject's own certificate.
func readCertificate(path string) (*x509.Certificate, error) {
	b, err := smallfile.Text(path, smallfile.Secret)
	if err != nil {
		return nil, misuse(codeFile, "", err)
	}
	for block, rest := pem.Decode(b); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			cert, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				err = misuse(codeFile, "", fmt.Errorf("%s: %w", path, err))
			}
			return cert, err
		}
	}
	return nil, misuse(codeFile, "", fmt.Errorf("%s has no certificate in PEM form", path))
}

// writeSecret creates a file that only its owner can read. It never replaces a file.
func writeSecret(path string, content []byte) error {
	return createFile(path, content, 0o600, "choose another file: exonode never replaces a secret")
}

// createFile writes a new file. If one exists, it returns an error with the hint.
func createFile(path string, content []byte, perm fs.FileMode, hint string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
	if errors.Is(err, fs.ErrExist) {
		return failf(codeFile, hint, "%s exists already", path)
	}
	if err != nil {
		return misuse(codeFile, "", err)
	}
	_, err = f.Write(content)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(path)) // half a file is useless, and would block the next attempt
	}
	return nil
}

// writeKey writes a private key in PKCS #8 and PEM, which openssl reads.
func writeKey(path string, key ed25519.PrivateKey) error {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	return writeSecret(path, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

// readKey reads a file that writeKey wrote. Its error never quotes the file's content.
func readKey(path string) (ed25519.PrivateKey, error) {
	b, err := smallfile.Text(path, smallfile.Secret)
	if err != nil {
		return nil, misuse(codeFile, "`exonode key new` creates a key", err)
	}
	block, _ := pem.Decode(b)
	if block == nil {
		block = &pem.Block{Type: string(b)}
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if key, ok := key.(ed25519.PrivateKey); ok {
		return key, nil
	}
	problem, hint := "has no Ed25519 private key in PEM form", "`exonode key new` creates a key"
	switch kind := block.Type; {
	case strings.HasPrefix(kind, "ENCRYPTED"), block.Headers["DEK-Info"] != "":
		problem, hint = "is protected by a password", "to save the key without one, run `openssl pkey -in "+quoted([]string{path})+" -out NEW`"
	case strings.HasPrefix(kind, "OPENSSH"):
		problem = "is a key for SSH, in the format of ssh-keygen"
	case strings.HasSuffix(kind, "PUBLIC KEY"), strings.HasPrefix(kind, "ssh-"):
		problem, hint = "has a public key", "use the file with the private key"
	case err == nil, strings.HasPrefix(kind, "RSA"), strings.HasPrefix(kind, "EC "):
		problem = "has a key of another type than Ed25519"
	}
	return nil, misuse(codeFile, hint, fmt.Errorf("%s %s", path, problem))
}

func publicOf(key ed25519.PrivateKey) [32]byte { return [32]byte(key.Public().(ed25519.PublicKey)) }

// vouch signs the statement that a public key belongs to a principal.
func vouch(key ed25519.PrivateKey, chain, principal string, public [32]byte) (id string, signature []byte) {
	id = gates.KeyID(publicOf(key))
	return id, ed25519.Sign(key, gates.KeyMessage(chain, principal, public, id))
}

func publicHex(public [32]byte) string { return hex.EncodeToString(public[:]) }
