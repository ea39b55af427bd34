package raftstore

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Key is part of the checksums of a directory's log entries. Each directory has a random key,
// which is never disclosed. The zero Key is for models of a log.
//
// The log contains payloads as clients sent them. Without a secret key, a client could send a
// payload that contains a valid log entry. If a power failure tore the write with that payload,
// the log would seem to have lost entries.
type Key [8]byte

// keyFile contains the key in lower-case hex.
const keyFile = "sum.key"

// LoadKey reads the key of a directory of stores. The error wraps fs.ErrNotExist if there is
// none, and ErrDamaged if it is malformed.
func LoadKey(dir string) (key Key, err error) {
	b, err := os.ReadFile(filepath.Join(dir, keyFile))
	if err != nil {
		return key, err
	}
	if len(b) != hex.EncodedLen(len(key)) {
		return key, damaged(filepath.Join(dir, keyFile), "it has %d bytes", len(b))
	}
	if _, err := hex.Decode(key[:], b); err != nil {
		return key, damaged(filepath.Join(dir, keyFile), "it isn't hexadecimal")
	}
	return key, nil
}

// openKey reads the key, or generates one for a new directory. The commit point is the sync of the
// directory, which the caller must do before it writes with the key.
func openKey(dir string) (key Key, err error) {
	key, err = LoadKey(dir)
	if !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	rand.Read(key[:]) // never fails
	path := filepath.Join(dir, keyFile)
	f, err := os.OpenFile(path+tempSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return key, err
	}
	_, err = f.WriteString(hex.EncodeToString(key[:]))
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return key, err
	}
	return key, os.Rename(path+tempSuffix, path)
}
