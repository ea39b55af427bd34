package cluster

import (
	"context"
	"errors"
	"fmt"
	"html"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/timing/wait"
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

The browser gets the token from a file in your home directory, which only you can read. The
command deletes that file after 15 seconds, and then ends. If your browser can't open the
file, for example because it runs on another machine, use --print.`,
		Example: `  exonode ui
  exonode ui inbox/42 --token-file alice.token`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var link consoleLink
			err := a.WithClient(cmd, func(ctx context.Context, _ *client.Client) (err error) {
				link, err = findConsole(ctx, a, strings.Join(args, ""))
				return err
			})
			if err != nil {
				return err
			}
			if printOnly {
				return printURL(a, link.full())
			}
			return openConsole(cmd.Context(), a, link)
		},
	}
	cmd.Flags().BoolVar(&printOnly, "print", false, "print the URL, with the token, instead of opening it")
	return cmd
}

// consoleLink leads to a view of the console. The token and the view may be empty.
type consoleLink struct{ address, token, view string }

// full returns the link's URL, which has the token.
func (l consoleLink) full() string {
	switch {
	case l.token != "" && l.view != "":
		return l.address + "#token=" + url.QueryEscape(l.token) + "&to=" + url.QueryEscape(l.view)
	case l.token != "":
		return l.address + "#token=" + url.QueryEscape(l.token)
	case l.view != "":
		return l.address + "#" + l.view
	}
	return l.address
}

func findConsole(ctx context.Context, a *cli.App, view string) (link consoleLink, err error) {
	link.view = view
	if link.address, err = consoleURL(ctx, a); err != nil {
		return link, err
	}
	if a.Caller.Token != nil {
		link.token, err = a.Caller.Token(ctx)
	}
	return link, err
}

// browserStart is how long a browser may take to start, and to read its first page.
const browserStart = 15 * time.Second

// openConsole opens a link in the browser, or else prints it. All users can list the browser's arguments, so a token
// goes through a file.
func openConsole(ctx context.Context, a *cli.App, link consoleLink) (err error) {
	page := link.full()
	if link.token != "" {
		var dir *outfile.TempDir
		if page, dir, err = writeRedirect(page); err != nil {
			return cli.Misuse(cli.CodeFile, "use --print, and open that URL", fmt.Errorf("write the page for the browser: %w", err))
		}
		defer func() { err = errors.Join(err, dir.Remove()) }()
	}
	if !cli.Browse(page) {
		return printURL(a, link.full())
	}
	if err := printURL(a, link.address); err != nil {
		return err
	}
	a.Note("opened the console in your browser; if it doesn't appear, use --print")
	if link.token != "" {
		wait.For(ctx, browserStart) // after an interrupt, the browser has had its time too
	}
	return nil
}

// writeRedirect writes a page that leads to target, and returns the page's URL. The caller must remove the directory.
func writeRedirect(target string) (page string, dir *outfile.TempDir, err error) {
	home, _ := os.UserHomeDir() // browsers from Snap can read neither /tmp nor hidden folders
	if dir, err = outfile.NewTempDir(home, "console"); err != nil {
		dir, err = outfile.NewTempDir("", "console")
	}
	if err != nil {
		return "", nil, err
	}
	file, err := filepath.Abs(filepath.Join(dir.Path, "console.html"))
	if err == nil {
		err = outfile.Create(file, fmt.Appendf(nil, redirectPage, html.EscapeString(target)), 0o600)
	}
	if err != nil {
		return "", nil, errors.Join(err, dir.Remove())
	}
	path := "/" + strings.TrimPrefix(filepath.ToSlash(file), "/") // on Windows, it begins with a drive
	return (&url.URL{Scheme: "file", Path: path}).String(), dir, nil
}

const redirectPage = `<!doctype html>
<meta charset="utf-8">
<meta http-equiv="refresh" content="0; url=%[1]s">
<title>Exonode</title>
<a href="%[1]s">Open the console</a>
`

func printURL(a *cli.App, address string) error {
	return a.Show(map[string]string{"url": address}, func(p *cli.Page) { p.Printf("%s\n", address) })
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
