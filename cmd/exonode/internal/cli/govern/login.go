package govern

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/internal/network/idtoken"
)

var codeSignIn = cli.NewCode("sign_in", "No ID token could be obtained from the OpenID Connect provider.")

// loginFor limits how long a person may take to sign in at the provider.
const loginFor = 10 * time.Minute

type loginFlags struct {
	idTokenFile, accessTokenFile, secretFile string
	issuer, audience, redirect, out          string
	device, keepRunning                      bool
	port                                     uint16
}

func loginCommand(a *cli.App) *cobra.Command {
	var f loginFlags
	cmd := &cobra.Command{
		Use:   "login",
		Short: "Sign in with OpenID Connect",
		Long: `Sign in at your OpenID Connect provider, and save a short-lived token for the cluster.
Later commands with the same --addr use that token, unless you give them another token or
a certificate. The policy says who may sign in:

  sign_in:
    - {issuer: https://login.example.com, audience: exonode, domain: example.com, teams: {oncall: sre}}
    - {issuer: https://token.actions.githubusercontent.com, audience: exonode,
       match: {repository: acme/web, ref: refs/heads/main}, principal: ci, ttl: 30m}

The cluster uses the first item that accepts the provider's ID token. An item has these
fields:
- audience: Give each cluster an audience of its own.
- domain: Someone with the verified address ann@example.com becomes the principal ann, and
  has all of ann's roles.
- match: The ID token must have exactly these values in its claims.
- teams: Above, members of the provider's group oncall are in the team sre. This doesn't
  apply to a principal who has a token from "exonode token issue".
- groups_claim: This names the claim that lists the groups. The default is "groups".
- ttl: A session lasts this long: by default 8h with domain, and otherwise 1h. It ends
  earlier if you change the item.

If the ID token lacks a claim, as Okta's tokens do, the leader gets it from the provider's
userinfo endpoint. With Google, the claim hd must also equal the domain. With Microsoft
Entra, enable the claims email and xms_edov. docs/run/SIGN-IN.md has recipes for these three,
and for Keycloak, Dex and Kubernetes.

People sign in with a browser. To allow that, register a public client at the provider.
Its ID must be the audience, and its redirect URI http://127.0.0.1/callback. If the
provider requires an exact port or another URI, use --port or --redirect-uri. If it
requires a client secret, as Google does, use --client-secret-file or
EXONODE_CLIENT_SECRET.

Jobs pass their ID token in --id-token-file or EXONODE_ID_TOKEN. A job in GitHub Actions
needs only the permission "id-token: write". "exonode init" gives the role submitter to an
item's principal, such as ci above. If you add the item later, run "exonode grant add ci
submitter".

A service adds --keep-running. The command then signs in again half-way through each
session, and on SIGHUP. Each time, it reads --id-token-file again, and replaces the token in
--out or the saved login. It reports each failure and retries. It gives up only if the
cluster refuses its first sign-in, and the ID token hasn't expired.`,
		Example: `  exonode login
  exonode login --id-token-file /var/run/secrets/tokens/exonode --out job.token
  exonode login --id-token-file /var/run/secrets/tokens/exonode --out app.token --keep-running`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return login(a, cmd, &f) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.idTokenFile, "id-token-file", "", "`file` with an ID token, or - for standard input")
	flags.StringVar(&f.accessTokenFile, "access-token-file", "", "`file` with the access token that came with your ID token; the leader uses it to get claims that the ID token lacks")
	flags.BoolVar(&f.keepRunning, cli.KeepRunning, false, "keep running, and replace the token before each session ends (needs --id-token-file)")
	flags.StringVar(&f.secretFile, "client-secret-file", "", "`file` with the client secret, which only the provider receives")
	flags.BoolVar(&f.device, "device", false, "sign in with a code, in a browser on another machine")
	flags.StringVar(&f.issuer, "issuer", "", "`URL` of the provider (default: the first one in the policy that has a domain)")
	flags.StringVar(&f.audience, "audience", "", "audience to request (default: the one in the policy, or exonode in GitHub Actions)")
	flags.StringVar(&f.redirect, "redirect-uri", "http://127.0.0.1/callback", "`URI` on this machine to which the provider sends the browser")
	flags.Uint16Var(&f.port, "port", 0, "port of the redirect URI (default: the port in --redirect-uri, or any free one)")
	flags.StringVar(&f.out, "out", "", "write the token to this new `file` instead of saving the login; use it with --token-file")
	cli.MarkSettings(flags, "issuer", "audience", "client-secret-file", "redirect-uri")
	cli.Exclusive(cmd, "id-token-file", "device", "port")
	return cmd
}

func login(a *cli.App, cmd *cobra.Command, f *loginFlags) error {
	if err := a.UseToken(""); err != nil { // an earlier token may have ended, and isn't needed
		return err
	}
	if f.keepRunning {
		return keepSignedIn(cmd.Context(), a, f)
	}
	c, err := a.Connect(cmd.Context())
	if err != nil {
		return err
	}
	defer c.Close()
	tokens, err := getTokens(cmd.Context(), a, c, f)
	if err != nil {
		return err
	}
	in, err := c.SignInWithAccessToken(cmd.Context(), strings.TrimSpace(tokens.ID), strings.TrimSpace(tokens.Access))
	if err != nil {
		return err
	}
	if f.out != "" {
		err = a.WriteSecret(f.out, []byte(in.Token+"\n"))
	} else {
		err = saveLogin(cmd.Context(), a, in)
	}
	if err != nil {
		return err
	}
	if in.Warning != "" {
		a.Note("warning: %s", in.Warning)
	}
	warnIfOverridden(a, f)
	shown, line := describeSession(in)
	return a.Say(shown, "%s\n", line)
}

func saveLogin(ctx context.Context, a *cli.App, in client.SignedIn) error {
	return a.SaveLogin(ctx, cli.SavedLogin{Token: in.Token, ID: in.TokenID, Expires: in.Expires})
}

// warnIfOverridden warns if commands will ignore the saved login.
func warnIfOverridden(a *cli.App, f *loginFlags) {
	if f.out == "" && a.HasCredential() {
		a.Note("warning: a token or client certificate is set, and commands use it instead of this session")
	}
}

// describeSession returns a sign-in's result, for JSON and as text.
func describeSession(in client.SignedIn) (shown map[string]any, line string) {
	teams := ""
	if len(in.Teams) > 0 {
		teams = " (team " + strings.Join(in.Teams, ", ") + ")"
	}
	shown = map[string]any{"id": in.TokenID, "principal": in.Principal, "teams": append([]string{}, in.Teams...), "expires": in.Expires, "sequence": in.Sequence}
	return shown, fmt.Sprintf("signed in as %s%s %s", in.Principal, teams, expiry(in.Expires))
}

// getTokens returns the tokens that the caller has, or else has a person sign in at the provider.
func getTokens(ctx context.Context, a *cli.App, c *client.Client, f *loginFlags) (tokens idtoken.Tokens, err error) {
	given := os.Getenv("EXONODE_ID_TOKEN")
	github := os.Getenv("ACTIONS_ID_TOKEN_REQUEST_URL")
	switch {
	case f.idTokenFile != "":
		if given, err = readIDToken(a, f.idTokenFile); err != nil {
			return tokens, err
		}
		return withAccessToken(given, f.accessTokenFile)
	case given != "" && !f.device:
		return withAccessToken(given, f.accessTokenFile)
	case f.accessTokenFile != "":
		return tokens, cli.Usagef("--access-token-file needs an ID token in --id-token-file or EXONODE_ID_TOKEN")
	case f.device:
	case github != "":
		// The cluster must not choose the audience: it could ask for a token that another service accepts.
		tokens.ID, err = idtoken.GitHub(ctx, github, os.Getenv("ACTIONS_ID_TOKEN_REQUEST_TOKEN"), cmp.Or(f.audience, "exonode"))
		return tokens, providerFailed(err)
	case os.Getenv("CI") == "true":
		return tokens, cli.Failf(codeSignIn, "set EXONODE_ID_TOKEN or --id-token-file; in GitHub Actions, give the job the permission `id-token: write`", "this CI job has no ID token")
	}
	redirect, err := idtoken.ParseRedirect(f.redirect, f.port)
	if err != nil {
		return tokens, cli.Usagef("--redirect-uri: %w", err)
	}
	p, err := pickProvider(ctx, c, f)
	if err != nil {
		return tokens, err
	}
	secret, err := clientSecret(f.secretFile)
	if err != nil {
		return tokens, err
	}
	ctx, cancel := context.WithTimeout(ctx, loginFor)
	defer cancel()
	login := idtoken.Login{Issuer: p.Issuer, ClientID: p.Audience, ClientSecret: secret, Groups: p.Groups, Visit: func(page, code string) { openPage(&a.Printer, page, code) }}
	if f.device {
		tokens, err = login.Device(ctx)
	} else {
		tokens, err = login.Browser(ctx, redirect)
	}
	return tokens, providerFailed(err)
}

// withAccessToken adds the access token in a file, if there is one, to an ID token.
func withAccessToken(idToken, path string) (idtoken.Tokens, error) {
	if path == "" {
		return idtoken.Tokens{ID: idToken}, nil
	}
	b, err := smallfile.Text(path, idtoken.MaxSize)
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		err = failed.Err // the path may be the token itself
	}
	if err != nil {
		return idtoken.Tokens{}, cli.Misuse(cli.CodeFile, "", fmt.Errorf("read --access-token-file: %w", err))
	}
	return idtoken.Tokens{ID: idToken, Access: string(b)}, nil
}

// clientSecret returns the secret in a file, or else the one in the environment, or "".
func clientSecret(path string) (string, error) {
	if path == "" {
		return strings.TrimSpace(os.Getenv("EXONODE_CLIENT_SECRET")), nil
	}
	b, err := smallfile.Text(path, smallfile.Secret)
	if err != nil {
		return "", cli.Misuse(cli.CodeFile, "", fmt.Errorf("read --client-secret-file: %w", err))
	}
	return strings.TrimSpace(string(b)), nil
}

func providerFailed(err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	return cli.Failf(codeSignIn, "`exonode login --help` says how to set up the provider", "%v", err)
}

// refuseIDTokenAsPath keeps an error about the file from printing the token.
func refuseIDTokenAsPath(path string) error {
	if _, notToken := idtoken.Issuer(path); notToken != nil {
		return nil
	}
	return cli.Usagef("--id-token-file is an ID token, but must name a file: put the token itself into EXONODE_ID_TOKEN")
}

func readIDToken(a *cli.App, path string) (string, error) {
	if err := refuseIDTokenAsPath(path); err != nil {
		return "", err
	}
	var b []byte
	var err error
	if path == "-" {
		b, err = smallfile.TextOf(a.Stdin, "standard input", idtoken.MaxSize)
	} else {
		b, err = smallfile.Text(path, idtoken.MaxSize)
	}
	if err != nil {
		return "", cli.Misuse(cli.CodeFile, "", fmt.Errorf("read --id-token-file: %w", err))
	}
	return string(b), nil
}

// pickProvider returns the cluster's first provider that agrees with the flags. The cluster lists only items with
// a domain, so both flags together may name any provider.
func pickProvider(ctx context.Context, c *client.Client, f *loginFlags) (client.Provider, error) {
	providers, err := c.Providers(ctx)
	i := slices.IndexFunc(providers, func(p client.Provider) bool {
		return cmp.Or(f.issuer, p.Issuer) == p.Issuer && cmp.Or(f.audience, p.Audience) == p.Audience
	})
	switch {
	case err != nil:
		return client.Provider{}, err
	case i >= 0:
		return providers[i], nil
	case f.issuer != "" && f.audience != "":
		return client.Provider{Issuer: f.issuer, Audience: f.audience, Groups: true}, nil
	}
	return client.Provider{}, cli.Failf(codeSignIn, "add an item with a domain to the policy's sign_in, or pass both --issuer and --audience; see `exonode login --help`",
		"the policy names no matching provider for people")
}

// openPage prints the provider's page, and tries to open it unless it is meant for another machine.
func openPage(pr *cli.Printer, page, code string) {
	if code != "" {
		pr.Note("to sign in, open %s and enter the code %s", page, code)
		return
	}
	pr.Note("to sign in, open this page, or use --device if this machine has no browser:\n%s", page)
	go cli.Browse(page) // if it fails, the person can still open the printed page
}

func logoutCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "logout",
		Short:   "Revoke and delete the token that login saved",
		Example: "  exonode logout",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			saved, ok := a.LoadLogin()
			if err := a.DeleteLogin(); err != nil { // first, since the cluster may be down
				return err
			}
			if !ok || time.Now().After(saved.Expires) {
				return a.Say(map[string]any{}, "not signed in\n")
			}
			if err := a.UseToken(saved.Token); err != nil {
				return err
			}
			return changePeople(a, cmd, "revoked token "+saved.ID, func(ctx context.Context, c *client.Client) (uint64, error) {
				return c.RevokeToken(ctx, saved.ID)
			})
		},
	}
}
