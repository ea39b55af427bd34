package nodes

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/spf13/pflag"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/node/forward/webhook"
	"github.com/exonode/exonode/node/server/console"
)

// webhookFlags are the settings of the webhook, for serve and dev.
type webhookFlags struct{ url, format, secretFile, console string }

func (f *webhookFlags) register(flags *pflag.FlagSet) {
	flags.StringVar(&f.url, "webhook-url", "", "`URL` to notify when a request opens or ends; the same on all nodes (see docs/API.md)")
	flags.StringVar(&f.format, "webhook-format", string(webhook.JSON), "`format` of the webhook's messages: json, text (Google Chat, Mattermost, Slack) or teams")
	flags.StringVar(&f.secretFile, "webhook-secret-file", "", "`file` with the secret that signs the webhook's messages; chat services don't need one")
	flags.StringVar(&f.console, "console-url", "", "`URL` at which approvers reach the console; the webhook's messages link to it (default: the API address of the first running voter)")
}

// endpoint returns the webhook's receiver, or nil if there is none.
func (f *webhookFlags) endpoint(set *reread.Set) (*webhook.Endpoint, error) {
	const hint = "create a secret with `(umask 077; openssl rand -base64 32 > webhook.secret)`, and give the receiver a copy"
	format := webhook.Format(f.format)
	switch {
	case f.url == "" && f.secretFile == "" && format == webhook.JSON:
		return nil, nil
	case f.url == "" && f.secretFile == "":
		return nil, cli.Usagef("--webhook-format needs --webhook-url")
	case f.url == "" || f.secretFile == "" && format == webhook.JSON:
		return nil, cli.Misuse(cli.CodeUsage, hint+"; a chat needs no secret, but --webhook-format text or teams",
			errors.New("--webhook-url and --webhook-secret-file go together: set both"))
	}
	e, err := webhook.LoadFormatted(set, f.url, format, f.secretFile)
	switch {
	case errors.Is(err, webhook.ErrFormat):
		return nil, cli.Usagef("--webhook-format is %q: %w", f.format, err)
	case errors.Is(err, webhook.ErrURL):
		return nil, cli.Usagef("--webhook-url: %w", err)
	case errors.Is(err, webhook.ErrSecret):
		return nil, cli.Misuse(cli.CodeFile, hint, fmt.Errorf("--webhook-secret-file %s: %w", f.secretFile, err))
	case err != nil:
		return nil, cli.Misuse(cli.CodeFile, hint, fmt.Errorf("read --webhook-secret-file: %w", err))
	}
	return e, nil
}

// consoleURL returns the address of the console's page, or "" for the default. The flag may have that address, or
// only the API's.
func (f *webhookFlags) consoleURL() (string, error) {
	if f.console == "" {
		return "", nil
	}
	u, err := url.Parse(f.console)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "" {
		return "", cli.Usagef("--console-url: want a URL such as https://exonode.example.com")
	}
	// `exonode dev` prints the console's address with a token.
	if u.User != nil || strings.ContainsAny(f.console, "?#") {
		return "", cli.Usagef("--console-url goes into every message, so it can't have a password, a query or a part after #")
	}
	u.Path = strings.TrimSuffix(strings.TrimRight(u.Path, "/")+"/", console.Prefix)
	u.RawPath = ""
	return u.JoinPath(console.Prefix).String(), nil
}

// environment checks the flags, and returns them as variables for `exonode serve`. A chat's URL is its credential, so
// it must not be among a node's arguments, which all users can list.
func (f *webhookFlags) environment() ([]string, error) {
	if _, err := f.consoleURL(); err != nil {
		return nil, err
	}
	if e, err := f.endpoint(nil); e == nil {
		return nil, err
	}
	return []string{
		cli.EnvName("webhook-url") + "=" + f.url,
		cli.EnvName("webhook-format") + "=" + f.format,
		cli.EnvName("webhook-secret-file") + "=" + f.secretFile,
		cli.EnvName("console-url") + "=" + f.console,
	}, nil
}
