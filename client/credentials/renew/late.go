package renew

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/files/smallfile"
)

// A service may start before its token file is written: `exonode login --keep-running` can't sign in while the ledger is
// down. The service must fill its outbox meanwhile.

// Unwritten reports whether a token file is blank, or is missing from a directory that exists. A missing directory is more
// likely a typing error.
func Unwritten(path string) bool {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		isToken := strings.Contains(filepath.Base(path), "exo_") // given in place of a path; a log must not quote it
		_, err := os.Stat(filepath.Dir(path))
		return err == nil && !isToken && path != "-"
	}
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	text, err := smallfile.Text(path, smallfile.Secret)
	return err == nil && len(bytes.TrimSpace(text)) == 0
}

// Late returns a variant of a source from Token, whose value is "" while its file is unwritten. Call Keeper.Await too.
func Late(source reread.Source[string]) reread.Source[string] {
	parse := source.Parse
	source.Read = func(path string) ([]byte, error) {
		text, err := smallfile.Text(path, smallfile.Secret)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		return bytes.TrimSpace(text), err
	}
	source.Parse = func(contents [][]byte) (string, error) {
		if len(contents[0]) == 0 {
			return "", nil
		}
		return parse(contents)
	}
	return source
}

// Await keeps clients from sending anything until the token's file has a token, and logs that. Call it before any client
// uses the Keeper.
func (k *Keeper) Await(path string, log *slog.Logger) {
	k.inTurn(context.Background(), func() {
		awaiting := *k.Current()
		if awaiting.Token != "" {
			return
		}
		awaiting.AwaitedFile = path
		k.current.Store(&awaiting)
		log.Warn("the token file is missing or empty; nothing is sent until it has a token", "file", path)
	})
}

// takeFirst ends the wait if the token has appeared. As at a program's start, it needs no trial: there is no better one.
func (k *Keeper) takeFirst() {
	_ = k.token.Try(func(string) error { return nil }) // it can't fail
	first := *k.Current()
	first.Token = k.token.Value()
	if first.Token != "" {
		first.AwaitedFile = ""
		k.current.Store(&first)
	}
}
