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

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/credential"
	"github.com/exonode/exonode/internal/outfile"
	"github.com/exonode/exonode/internal/smallfile"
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
		if err = os.MkdirAll(filepath.Dir(paths[i]), 0o700); err == nil {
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

// loginToken returns the saved token, or "" if commands shouldn't use it.
func (a *App) loginToken() string {
	if a.HasCredential() {
		return ""
	}
	saved, ok := a.LoadLogin()
	if ok && time.Now().After(saved.Expires) {
		a.Note("your session has ended: run `exonode login` to start another, or `exonode logout` to forget it")
		return ""
	}
	return saved.Token
}

// UseToken makes the command send the given token, or none if it is "", whatever the flags say.
func (a *App) UseToken(token string) error {
	a.Caller.once.Do(func() {
		a.Caller.TLS, a.Caller.err = a.ClientTLS()
		if token != "" {
			a.Caller.Token = func(context.Context) (string, error) { return token, nil }
		}
	})
	return a.Caller.err
}

// StoredToken returns the token that --token-file or the saved login has now. It returns "" if the command uses
// neither, or if the file can't be read again, like a pipe.
func (a *App) StoredToken() string {
	if !a.HasCredential() {
		saved, _ := a.LoadLogin()
		return saved.Token
	}
	if info, err := os.Stat(a.TokenFile); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	text, _ := smallfile.Text(a.TokenFile, smallfile.Secret) // it may be in the middle of a renewal
	token, _ := credential.FindToken(string(text))
	return token
}

// FollowToken makes later clients read the stored token for every call, so that they use a renewed one.
func (a *App) FollowToken() error {
	if err := a.Authenticate(new(client.Config)); err != nil || a.Caller.Token == nil {
		return err
	}
	first := a.Caller.Token
	a.Caller.Token = func(ctx context.Context) (string, error) {
		if token := a.StoredToken(); token != "" {
			return token, nil
		}
		return first(ctx)
	}
	return nil
}
