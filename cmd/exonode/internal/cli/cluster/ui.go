package cluster

import (
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node/server/console"
)

func uiCommand(a *cli.App) *cobra.Command {
	var printOnly bool
	cmd := &cobra.Command{
		Use:   "ui [VIEW]",
		Short: "Open the web console",
		Long: `Open the web console in your browser, signed in with your token. The command uses the
first node at --addr that responds. To choose the browser, set BROWSER. If there is no
browser, the command prints the URL.

VIEW is overview, events, inbox, agents, policy, records, people or lab. It can also name
an item: inbox/42 opens request 42.

The URL contains your token, and other users of this machine can see the browser's
arguments. So on a shared machine, use --print.`,
		Example: `  exonode ui
  exonode ui inbox/42 --token-file alice.token`,
		Args: cobra.MaximumNArgs(1),
		RunE: a.Online(func(ctx context.Context, _ *client.Client, args []string) error {
			address, err := consoleURL(ctx, a)
			if err != nil {
				return err
			}
			view := strings.Join(args, "")
			signedIn := address
			if a.Caller.Token != nil {
				token, err := a.Caller.Token(ctx)
				if err != nil {
					return err
				}
				signedIn += "#token=" + url.QueryEscape(token)
				if view != "" {
					signedIn += "&to=" + url.QueryEscape(view)
				}
			} else if view != "" {
				signedIn += "#" + view
			}
			if !printOnly && cli.Browse(signedIn) {
				a.Note("opened the console in your browser")
			} else {
				address = signedIn
			}
			return a.Show(map[string]string{"url": address}, func(p *cli.Page) { p.Printf("%s\n", address) })
		}),
	}
	cmd.Flags().BoolVar(&printOnly, "print", false, "print the URL, with the token, instead of opening it")
	return cmd
}

// consoleURL returns the console's URL on the first node that responds.
func consoleURL(ctx context.Context, a *cli.App) (string, error) {
	addrs := slices.DeleteFunc(slices.Clone(a.Addrs), func(addr string) bool { return strings.HasPrefix(addr, "unix:") })
	if len(addrs) == 0 {
		return "", cli.Usagef("browsers can't use a Unix socket: set --addr to a node's API address")
	}
	answers := askAll(ctx, addrs, false, statusAsker(a))
	for _, answer := range answers {
		// The page has a form for a missing or refused token.
		if answer.err != nil && api.CodeOf(answer.err) != api.Unauthorized {
			continue
		}
		scheme := "http://"
		if a.Caller.TLS != nil || strings.HasPrefix(answer.url, "https://") {
			scheme = "https://"
		}
		return scheme + bare(answer.url) + console.Prefix, nil
	}
	return "", surveyed(ctx, answers)
}
