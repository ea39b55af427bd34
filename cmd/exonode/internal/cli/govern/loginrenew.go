package govern

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/credential"
	"github.com/exonode/exonode/cmd/exonode/internal/renewal"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/internal/network/idtoken"
)

// renewing is a run of login --keep-running.
type renewing struct {
	app   *cli.App
	flags *loginFlags
	saved bool // a token, at least once
}

// keepSignedIn runs until ctx ends. The cluster may be down at first.
func keepSignedIn(ctx context.Context, a *cli.App, f *loginFlags) error {
	r := &renewing{app: a, flags: f}
	if err := r.checkFlags(); err != nil {
		return err
	}
	if err := r.checkOut(); err != nil {
		return err
	}
	c, err := a.NewClient(client.Config{Addresses: a.Addrs, RetryFor: a.Timeout, Token: renewal.Token})
	if err != nil {
		return err
	}
	defer c.Close()
	hangups := make(chan struct{}, 1)
	a.Files.OnCheck(func(_ context.Context, asked bool) {
		if !asked {
			return
		}
		select {
		case hangups <- struct{}{}:
		default: // one is waiting already
		}
	})
	return renewal.Run(ctx, renewal.Config{
		Cluster: renewal.Remote{Client: c}, Read: r.read, Save: r.save, Failed: r.failed, Warn: r.warn, Asked: hangups, Wall: time.Now,
	})
}

// checkFlags refuses sources of tokens that can't be read again, and a destination that can't be replaced.
func (r *renewing) checkFlags() error {
	f := r.flags
	if f.idTokenFile == "" {
		return cli.Usagef("--keep-running needs --id-token-file: only a file can supply a new ID token for each sign-in")
	}
	if err := refuseIDTokenAsPath(f.idTokenFile); err != nil {
		return err
	}
	for _, file := range [][2]string{{"--id-token-file", f.idTokenFile}, {"--access-token-file", f.accessTokenFile}, {"--out", f.out}} {
		flag, path := file[0], file[1]
		info, err := os.Stat(path)
		if path == "-" || err == nil && !info.Mode().IsRegular() {
			return cli.Usagef("with --keep-running, %s must be a regular file, since each sign-in uses it again", flag)
		}
	}
	if f.out != "" && filepath.Clean(f.out) == filepath.Clean(f.idTokenFile) {
		return cli.Usagef("--out and --id-token-file are the same file: choose another one for --out")
	}
	return nil
}

// checkOut refuses a file that has anything but the token of an earlier session, such as someone's only token.
func (r *renewing) checkOut() error {
	out := r.flags.out
	if out == "" {
		return nil
	}
	b, err := smallfile.Text(out, smallfile.Secret)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return cli.Misuse(cli.CodeFile, "", fmt.Errorf("read --out: %w", err))
	}
	text := strings.TrimSpace(string(b))
	if text != "" && !credential.IsSessionToken(text) {
		return cli.Failf(cli.CodeFile, "choose another file, or delete this one: login replaces only the token of a sign-in", "%s exists already", out)
	}
	if err := outfile.CheckWritable(out); err != nil {
		return cli.Misuse(cli.CodeFile, "", fmt.Errorf("write --out: %w", err))
	}
	if warning := cli.OpenSecret(out, "out"); warning != "" {
		r.warn(warning)
	}
	return nil
}

// read returns the tokens that the files have now. The cluster doesn't get one that is obviously incomplete.
func (r *renewing) read() (idtoken.Tokens, error) {
	path := r.flags.idTokenFile
	id, err := readIDToken(r.app, path)
	if err != nil {
		return idtoken.Tokens{}, err
	}
	tokens, err := withAccessToken(strings.TrimSpace(id), r.flags.accessTokenFile)
	if err != nil {
		return tokens, err
	}
	tokens.Access = strings.TrimSpace(tokens.Access)
	if tokens.ID == "" {
		return tokens, cli.Failf(codeSignIn, "", "--id-token-file %s is empty", path)
	}
	if _, err := idtoken.Issuer(tokens.ID); err != nil {
		return tokens, cli.Failf(codeSignIn, "", "--id-token-file %s: %w", path, err)
	}
	return tokens, nil
}

// save replaces the token, and prints one line.
func (r *renewing) save(ctx context.Context, in client.SignedIn) error {
	if err := r.write(ctx, in); err != nil {
		return err
	}
	if in.Warning != "" {
		r.warn(in.Warning)
	}
	if !r.saved && r.flags.out != "" {
		r.app.WarnOfGit(r.flags.out)
	}
	if !r.saved {
		warnIfOverridden(r.app, r.flags)
	}
	r.saved = true
	// The service has its token, even if the line can't be printed.
	shown, line := describeSession(in)
	if r.app.Output == "json" {
		_ = r.app.EmitLine(shown)
	} else {
		_ = r.app.Say(shown, "%s\n", line)
	}
	return nil
}

func (r *renewing) write(ctx context.Context, in client.SignedIn) error {
	if r.flags.out == "" {
		return saveLogin(ctx, r.app, in)
	}
	if err := outfile.WriteBytes(ctx, r.flags.out, 0o600, []byte(in.Token+"\n")); err != nil {
		return cli.Failf(cli.CodeFile, "", "write --out: %w", err)
	}
	return nil
}

// failed says why an attempt has failed, and whether the service still has a session.
func (r *renewing) failed(f renewal.Failure) {
	state := "error: the session has ended, and signing in again failed"
	switch {
	case f.First:
		state = "error: not signed in yet"
	case f.Left > 0:
		state = fmt.Sprintf("warning: failed to renew the session, which ends in %v", f.Left.Round(time.Second))
	}
	text, hint := r.app.Describe(f.Err)
	r.app.Note("%s; will retry: %s", state, cli.Visible(text))
	if hint != "" {
		r.app.Note("  %s", cli.Visible(hint))
	}
}

func (r *renewing) warn(text string) { r.app.Note("warning: %s", text) }
