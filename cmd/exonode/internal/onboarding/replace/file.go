package replace

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/credential"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/files/smallfile"
)

// ErrOtherContent means that the file has something that a replacement must not overwrite. Name another file.
var ErrOtherContent = errors.New("has neither the old token nor a newer, valid one that can succeed it")

// tokenFile is the content of a program's file. Its token is zero if the file is missing or blank.
type tokenFile struct {
	token credential.Token
	text  string
	mode  fs.FileMode
}

func readFile(path string) (tokenFile, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return tokenFile{mode: 0o600}, nil
	}
	if err != nil {
		return tokenFile{}, err
	}
	if !info.Mode().IsRegular() {
		return tokenFile{}, fmt.Errorf("%s %w", path, ErrOtherContent)
	}
	content, err := smallfile.Text(path, smallfile.Secret)
	if err != nil {
		return tokenFile{}, err
	}
	f := tokenFile{text: string(content), mode: info.Mode().Perm()}
	if strings.TrimSpace(f.text) == "" {
		return f, nil
	}
	text, _ := credential.FindToken(f.text) // without a token, the next line fails
	token, ok := credential.ParseToken(text)
	if !ok {
		return tokenFile{}, fmt.Errorf("%s %w", path, ErrOtherContent)
	}
	f.token = token
	return f, nil
}

// write puts a token in place of the file's own. It keeps the text around that, and the file's owner and mode, so
// that the program can still read it.
func (f tokenFile) write(ctx context.Context, path string, next credential.Token) error {
	text := next.Text() + "\n"
	if f.token.ID != "" {
		text = strings.Replace(f.text, f.token.Text(), next.Text(), 1)
	}
	return outfile.WriteBytes(ctx, path, f.mode, []byte(text))
}
