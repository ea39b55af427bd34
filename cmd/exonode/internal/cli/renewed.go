package cli

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/client/credentials/renew"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/credential"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/internal/network/certfile"
)

// Commands get their credentials from this file, so that all of them follow replacements.

// Keeper returns the credentials that the shared flags name, with a given token. probe tries replacements.
func (a *App) Keeper(token *reread.File[string], probe renew.Probe) (*renew.Keeper, error) {
	secure, err := a.tlsFiles(&a.Files)
	if err != nil {
		return nil, err
	}
	return renew.New(&a.Files, token, secure, probe), nil
}

// ClientTLS returns the configuration of --tls-ca, --client-cert and --client-key as they are now. If none is set, it
// returns nil: https addresses then use the system's certificate authorities.
func (a *App) ClientTLS() (*tls.Config, error) {
	secure, err := a.tlsFiles(&reread.Set{Now: a.Now})
	if err != nil {
		return nil, err
	}
	return secure.Config(), nil
}

func (a *App) tlsFiles(set *reread.Set) (*certfile.Client, error) {
	secure := certfile.NewClient()
	if (a.ClientCert == "") != (a.ClientKey == "") {
		return nil, Usagef("--client-cert and --client-key go together: set both")
	}
	if a.ClientCert != "" {
		if err := secure.LoadPair(set, a.ClientCert, a.ClientKey); err != nil {
			return nil, Misuse(CodeTLS, "", fmt.Errorf("load the client certificate: %w", err))
		}
	}
	if a.TLSCA != "" {
		if err := secure.LoadAuthorities(set, a.TLSCA); err != nil {
			return nil, Misuse(CodeTLS, "", fmt.Errorf("read --tls-ca: %w", err))
		}
	}
	return secure, nil
}

// Bearer returns the token that requests carry, from --token-file, the environment or login. It is "" if there is none.
// There is no flag for the token itself, because other users can see a command's arguments.
func (a *App) Bearer() (*reread.File[string], error) {
	if a.TokenFile != "" {
		return a.tokenFile()
	}
	if !a.HasCredential() {
		return a.loginToken()
	}
	token, err := credential.FindToken(os.Getenv("EXONODE_TOKEN"))
	if err != nil {
		return nil, Usagef("EXONODE_TOKEN %w", err)
	}
	return reread.Fixed(token), nil
}

// tokenSource describes --token-file.
func (a *App) tokenSource() reread.Source[string] {
	source := renew.Token(a.TokenFile, func(text string) (string, error) {
		token, err := credential.FindToken(text)
		if err != nil {
			return "", Usagef("--token-file %s %w", a.TokenFile, err)
		}
		return token, nil
	})
	source.Read = func(path string) ([]byte, error) {
		b, err := smallfile.Text(path, smallfile.Secret)
		if err != nil {
			return nil, Misuse(CodeFile, "", fmt.Errorf("read --token-file: %w", err))
		}
		return b, nil
	}
	return source
}

func (a *App) tokenFile() (*reread.File[string], error) {
	token, err := reread.Load(&a.Files, a.tokenSource())
	if err != nil || token.Value() != "" {
		return token, err
	}
	if renew.Unwritten(a.TokenFile) {
		return nil, Misuse(CodeFile, "wait until the token is written, or name another file", fmt.Errorf("--token-file %s is empty", a.TokenFile))
	}
	problem := wrongFlagFile("", "--token-file", a.TokenFile)
	a.Note("warning: %s, so the command runs without one", cmp.Or(problem, a.TokenFile+" has no token"))
	return token, nil
}

// loginToken returns the saved token, which a later login replaces.
func (a *App) loginToken() (*reread.File[string], error) {
	paths, _ := a.loginFiles() // without a home, nothing was saved
	if len(paths) == 0 {
		return reread.Fixed(""), nil
	}
	ended := func(saved SavedLogin) bool { return time.Now().After(saved.Expires) }
	if saved, ok := a.LoadLogin(); ok && ended(saved) {
		a.Note("your session has ended: run `exonode login` to start another, or `exonode logout` to forget it")
	}
	source := renew.Token(paths[0], func(token string) (string, error) { return token, nil })
	source.What = "saved login"
	source.Read = func(string) ([]byte, error) {
		if saved, ok := a.LoadLogin(); ok && !ended(saved) {
			return []byte(saved.Token), nil
		}
		return nil, nil
	}
	source.Check = func(token string) error {
		if token == "" {
			return errors.New("the session has ended; run `exonode login`")
		}
		return nil
	}
	return reread.Load(&a.Files, source)
}

// PolicyFile reads a trust file, and follows its changes. check, if not nil, refuses unsuitable files. With trial, a
// replacement has to pass reread.File.Try.
func (a *App) PolicyFile(path string, trial bool, check func(*checkpoint.Policy) error) (*reread.File[*checkpoint.Policy], error) {
	source := a.PolicySource(path, check)
	source.Trial = trial
	return reread.Load(&a.Files, source)
}

// PolicySource describes a trust file. check, if not nil, refuses unsuitable files.
func (a *App) PolicySource(path string, check func(*checkpoint.Policy) error) reread.Source[*checkpoint.Policy] {
	return reread.Source[*checkpoint.Policy]{
		What: "trust file " + path, Paths: []string{path},
		Read: func(path string) ([]byte, error) {
			p, err := a.ReadTrustPolicy(path)
			if err != nil {
				return nil, err
			}
			return []byte(p.String()), nil
		},
		Parse: func(b [][]byte) (*checkpoint.Policy, error) {
			p, err := checkpoint.ParsePolicy(b[0])
			if err == nil && check != nil {
				err = check(p)
			}
			return p, err
		},
	}
}
