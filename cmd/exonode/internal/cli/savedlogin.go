package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/files/smallfile"
)

// SavedLogin is the token that login saved. There is one file per address, so that commands for another cluster
// don't send the token there.
type SavedLogin struct {
	Token   string    `json:"token"`
	ID      string    `json:"id"`
	Expires time.Time `json:"expires"`
}

// loginFiles returns the file of each address in --addr.
func (a *App) loginFiles() (paths []string, err error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return nil, err
	}
	for _, addr := range a.Addrs {
		if a.TLSCA != "" { // it enables TLS; the token must never be sent in plaintext
			addr += " tls"
		}
		paths = append(paths, filepath.Join(dir, "exonode", "logins", url.QueryEscape(addr)+".json"))
	}
	return paths, nil
}

// SaveLogin saves a token for all addresses in --addr.
func (a *App) SaveLogin(ctx context.Context, saved SavedLogin) error {
	paths, err := a.loginFiles()
	b, _ := json.Marshal(saved) // strings and a time always encode
	for i := 0; i < len(paths) && err == nil; i++ {
		if err = outfile.MakeSecretDir(filepath.Dir(paths[i]), "*.json"); err == nil {
			err = outfile.WriteBytes(ctx, paths[i], 0o600, b)
		}
	}
	if err != nil {
		return Failf(CodeFile, "use --out to write the token to another file", "save the token: %w", err)
	}
	return nil
}

// LoadLogin returns the token that was saved for all addresses, if there is one.
func (a *App) LoadLogin() (saved SavedLogin, ok bool) {
	paths, _ := a.loginFiles() // without a home, nothing was saved
	for i, path := range paths {
		var one SavedLogin
		b, err := smallfile.Text(path, smallfile.Secret)
		if err != nil || json.Unmarshal(b, &one) != nil || i > 0 && one.Token != saved.Token {
			return SavedLogin{}, false
		}
		saved = one
	}
	return saved, saved.Token != ""
}

// DeleteLogin deletes the saved token of all addresses in --addr.
func (a *App) DeleteLogin() error {
	paths, _ := a.loginFiles() // without a home, nothing was saved
	for _, path := range paths {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return Misuse(CodeFile, "", fmt.Errorf("delete the saved token: %w", err))
		}
	}
	return nil
}

// HasCredential reports whether the flags or the environment name a credential, which overrides a saved token.
func (a *App) HasCredential() bool {
	return a.TokenFile != "" || a.ClientCert != "" || os.Getenv("EXONODE_TOKEN") != ""
}

// UseToken makes the command send the given token, or none if it is "", whatever the flags say.
func (a *App) UseToken(token string) error {
	a.identify(func() (*reread.File[string], error) { return reread.Fixed(token), nil })
	return a.Caller.err
}
