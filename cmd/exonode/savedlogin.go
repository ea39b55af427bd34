package main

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
	"github.com/exonode/exonode/internal/smallfile"
)

// savedLogin is the token that login saved. There is one file per address, so that commands for another cluster
// don't send the token there.
type savedLogin struct {
	Token   string    `json:"token"`
	ID      string    `json:"id"`
	Expires time.Time `json:"expires"`
}

// loginFiles returns the file of each address in --addr.
func (a *app) loginFiles() (paths []string, err error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return nil, err
	}
	for _, addr := range a.addrs {
		if a.tlsCA != "" { // it enables TLS; the token must not be sent without
			addr += " tls"
		}
		paths = append(paths, filepath.Join(dir, "exonode", "logins", url.QueryEscape(addr)+".json"))
	}
	return paths, nil
}

func (a *app) saveLogin(ctx context.Context, saved savedLogin) error {
	paths, err := a.loginFiles()
	b, _ := json.Marshal(saved) // strings and a time always encode
	for i := 0; i < len(paths) && err == nil; i++ {
		if err = os.MkdirAll(filepath.Dir(paths[i]), 0o700); err == nil {
			err = writeBytes(ctx, paths[i], 0o600, b)
		}
	}
	if err != nil {
		return failf(codeFile, "use --out to write the token to another file", "save the token: %w", err)
	}
	return nil
}

// savedLogin returns the token that was saved for all addresses, if there is one.
func (a *app) savedLogin() (saved savedLogin, ok bool) {
	paths, _ := a.loginFiles() // without a home, nothing was saved
	for i, path := range paths {
		var one savedLogin
		b, err := smallfile.Text(path, smallfile.Secret)
		if err != nil || json.Unmarshal(b, &one) != nil || i > 0 && one.Token != saved.Token {
			return savedLogin{}, false
		}
		saved = one
	}
	return saved, saved.Token != ""
}

func (a *app) deleteLogin() error {
	paths, _ := a.loginFiles() // without a home, nothing was saved
	for _, path := range paths {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return misuse(codeFile, "", fmt.Errorf("delete the saved token: %w", err))
		}
	}
	return nil
}

// hasCredential reports whether the flags or the environment name a credential, which overrides a saved token.
func (a *app) hasCredential() bool {
	return a.tokenFile != "" || a.clientCert != "" || os.Getenv("EXONODE_TOKEN") != ""
}

// loginToken returns the saved token, or "" if commands shouldn't use it.
func (a *app) loginToken() string {
	if a.hasCredential() {
		return ""
	}
	saved, ok := a.savedLogin()
	if ok && time.Now().After(saved.Expires) {
		a.note("your session has ended: run `exonode login` to start another, or `exonode logout` to forget it")
		return ""
	}
	return saved.Token
}

// useToken makes the command send the given token, or none if it is "", whatever the flags say.
func (a *app) useToken(token string) error {
	a.caller.once.Do(func() {
		a.caller.tls, a.caller.err = a.clientTLS()
		if token != "" {
			a.caller.token = func(context.Context) (string, error) { return token, nil }
		}
	})
	return a.caller.err
}

// storedToken returns the token that --token-file or the saved login has now. It returns "" if the command uses
// neither, or if the file can't be read again, like a pipe.
func (a *app) storedToken() string {
	if !a.hasCredential() {
		saved, _ := a.savedLogin()
		return saved.Token
	}
	if info, err := os.Stat(a.tokenFile); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	text, _ := smallfile.Text(a.tokenFile, smallfile.Secret) // it may be in the middle of a renewal
	token, _ := findToken(string(text))
	return token
}

// followToken makes later clients read the stored token for every call, so that they use a renewed one.
func (a *app) followToken() error {
	if err := a.authenticate(new(client.Config)); err != nil || a.caller.token == nil {
		return err
	}
	first := a.caller.token
	a.caller.token = func(ctx context.Context) (string, error) {
		if token := a.storedToken(); token != "" {
			return token, nil
		}
		return first(ctx)
	}
	return nil
}
