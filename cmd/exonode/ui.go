package main

import (
	"cmp"
	"context"
	"net/url"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/server/console"
)

func (a *app) uiCommand() *cobra.Command {
	var printOnly bool
	cmd := &cobra.Command{
		Use:   "ui [VIEW]",
		Short: "Open the web console",
		Long: `Open the web console of the first node at --addr that responds, signed in with your token.
VIEW is overview, events, inbox, policy, people or lab, optionally with an item, as in
inbox/42. BROWSER can name the browser. Without a browser, the command prints the URL.

The URL contains the token. Other users of this machine can see the browser's arguments:
on a shared machine, use --print.`,
		Example: `  exonode ui
  exonode ui inbox/42 --token-file alice.token`,
		Args: cobra.MaximumNArgs(1),
		RunE: a.online(func(ctx context.Context, _ *client.Client, args []string) error {
			address, err := a.consoleURL(ctx)
			if err != nil {
				return err
			}
			view := strings.Join(args, "")
			signedIn := address
			if a.caller.token != nil {
				token, err := a.caller.token(ctx)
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
			if !printOnly && browse(signedIn) {
				a.note("opened the console in your browser")
			} else {
				address = signedIn
			}
			return a.show(map[string]string{"url": address}, func(p *page) { p.printf("%s\n", address) })
		}),
	}
	cmd.Flags().BoolVar(&printOnly, "print", false, "print the URL, with the token, instead of opening it")
	return cmd
}

// consoleURL returns the console's URL on the first node that responds.
func (a *app) consoleURL(ctx context.Context) (string, error) {
	addrs := slices.DeleteFunc(slices.Clone(a.addrs), func(addr string) bool { return strings.HasPrefix(addr, "unix:") })
	if len(addrs) == 0 {
		return "", usagef("browsers can't use a Unix socket: set --addr to a node's API address")
	}
	answers := askAll(ctx, addrs, false, a.askStatus)
	for _, answer := range answers {
		// The page has a form for a missing or refused token.
		if answer.err != nil && api.CodeOf(answer.err) != api.Unauthorized {
			continue
		}
		scheme := "http://"
		if a.caller.tls != nil || strings.HasPrefix(answer.url, "https://") {
			scheme = "https://"
		}
		return scheme + bare(answer.url) + console.Prefix, nil
	}
	return "", surveyed(ctx, answers)
}

// browse opens a URL in the user's browser, and reports whether that seems to have worked.
func browse(page string) bool {
	opener := map[string]string{"darwin": "open", "windows": "rundll32"}[runtime.GOOS]
	browser := exec.Command(cmp.Or(os.Getenv("BROWSER"), opener, "xdg-open"), page)
	if browser.Args[0] == "rundll32" {
		browser.Args = []string{"rundll32", "url.dll,FileProtocolHandler", page}
	}
	if browser.Start() != nil {
		return false
	}
	ended := make(chan error, 1)
	go func() { ended <- browser.Wait() }()
	select {
	case err := <-ended:
		return err == nil
	case <-time.After(time.Second): // it is the browser itself
		return true
	}
}
