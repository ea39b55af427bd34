package signing

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"

	"filippo.io/mldsa"
	mldsax509 "filippo.io/mldsa/x509"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

// pemType is the PEM type of key files. Each file has one PKCS #8 key, and each key has one
// purpose: a signature made as the log, as a cosigner or in TLS must never be valid as another
// kind.
const pemType = "PRIVATE KEY"

// NewKey generates an Ed25519 key.
func NewKey() ed25519.PrivateKey {
	seed := make([]byte, ed25519.SeedSize)
	rand.Read(seed)
	return ed25519.NewKeyFromSeed(seed)
}

// Ed25519Key reads a key, or generates one if the file doesn't exist. A new key is on disk before
// it is returned: a key must not be lost once others know its public half. A nil fsys means the
// operating system's.
func Ed25519Key(path string, fsys atomicfile.FS) (ed25519.PrivateKey, error) {
	return loadOrDraw(path, fsys, func() ([]byte, error) { return x509.MarshalPKCS8PrivateKey(NewKey()) }, parseEd25519)
}

// ReadEd25519Key reads a key that Ed25519Key or KeepEd25519Key wrote. The error wraps
// fs.ErrNotExist if there is none.
func ReadEd25519Key(path string, fsys atomicfile.FS) (ed25519.PrivateKey, error) {
	return loadOrDraw(path, fsys, nil, parseEd25519)
}

// KeepEd25519Key saves a key, and replaces an existing one. The key is on disk when it returns.
func KeepEd25519Key(path string, fsys atomicfile.FS, key ed25519.PrivateKey) error {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err == nil {
		err = atomicfile.Replace(atomicfile.OrOS(fsys), path, pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: der}))
	}
	if err != nil {
		return fmt.Errorf("save key %s: %w", path, err)
	}
	return nil
}

// GiveUp permanently removes keys, in order, and reports whether there were any.
func GiveUp(fsys atomicfile.FS, paths ...string) (some bool, err error) {
	for _, path := range paths {
		existed, err := atomicfile.Remove(fsys, path)
		some = some || existed
		if err != nil {
			return some, fmt.Errorf("signing: remove key %s: %w", path, err)
		}
	}
	return some, nil
}

func parseEd25519(der []byte) (ed25519.PrivateKey, error) {
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, err
	}
	if k, ok := key.(ed25519.PrivateKey); ok {
		return k, nil
	}
	return nil, errors.New("not Ed25519")
}

// MLDSASeed is like Ed25519Key, for the 32-byte seed of an ML-DSA-44 key.
func MLDSASeed(path string, fsys atomicfile.FS) ([]byte, error) {
	return loadOrDraw(path, fsys, func() ([]byte, error) {
		key, err := mldsa.GenerateKey(mldsa.MLDSA44())
		if err != nil {
			return nil, err
		}
		return mldsax509.MarshalPKCS8PrivateKey(key)
	}, func(der []byte) ([]byte, error) {
		key, err := mldsax509.ParsePKCS8PrivateKey(der)
		if err != nil {
			return nil, err
		}
		if k, ok := key.(*mldsa.PrivateKey); ok && k.PublicKey().Parameters() == mldsa.MLDSA44() {
			return k.Bytes(), nil
		}
		return nil, errors.New("not ML-DSA-44")
	})
}

func loadOrDraw[T any](path string, fsys atomicfile.FS, draw func() ([]byte, error), parse func([]byte) (T, error)) (key T, err error) {
	fsys = atomicfile.OrOS(fsys)
	b, err := fsys.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) && draw != nil {
		der, err := draw()
		if err != nil {
			return key, fmt.Errorf("generate key %s: %w", path, err)
		}
		b = pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: der})
		if err := atomicfile.Replace(fsys, path, b); err != nil {
			return key, fmt.Errorf("save key %s: %w", path, err)
		}
	} else if err != nil {
		return key, fmt.Errorf("read key: %w", err)
	}
	block, rest := pem.Decode(b)
	if block == nil || block.Type != pemType || len(rest) != 0 {
		return key, fmt.Errorf("key %s is not a single PEM block of type %s", path, pemType)
	}
	if key, err = parse(block.Bytes); err != nil {
		return key, fmt.Errorf("key %s: %w", path, err)
	}
	return key, nil
}
