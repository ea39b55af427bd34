package audit

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/tlogtiles"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/credentials/renew"
	"github.com/exonode/exonode/client/monitor"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/network/certfile"
)

// firstRetry is how long the monitor waits before it asks a second time, within a round.
const firstRetry = 500 * time.Millisecond

// outsideLog is a log that a command watches from outside.
type outsideLog struct {
	monitor.Source
	// url is "" for a directory, and credentials is nil then. It has no login, so messages may show it.
	url         string
	credentials client.Credentials
}

// errOutdated means that a round has succeeded, but with a checkpoint that may not be the log's newest.
var errOutdated = errors.New("the node is cut off from its cluster, or behind it")

// outdated returns an error if the last checkpoint came from a node that may lack newer ones.
func (l *outsideLog) outdated() error {
	if node, ok := l.Source.(interface{ Stale() bool }); ok && node.Stale() {
		return cli.Failf(cli.CodeStale, "use another node, or a load balancer in front of all nodes", "%s: %w", l.url, errOutdated)
	}
	return nil
}

// newLogJob returns the job of a command that keeps reading a log. The caller must stop it.
func newLogJob(pr *cli.Printer, undone, resumed string) *cli.Job {
	return pr.NewJob(cli.JobConfig{Undone: undone, Resumed: resumed, Announce: func(err error) {
		if !errors.Is(err, errOutdated) { // the source has warned of that
			pr.NoteError(err)
		}
	}})
}

// openLog returns the log at a URL or in a directory. Requests carry the token, if it is not "".
func openLog(a *cli.App, where string, token *reread.File[string]) (*outsideLog, error) {
	if strings.HasPrefix(where, "http://") || strings.HasPrefix(where, "https://") {
		return openLogAt(a, where, token)
	}
	info, err := os.Stat(where)
	if err != nil && strings.Contains(where, "@") {
		err = errors.New("there is no such directory") // it may be a mistyped URL with a password
	}
	if err == nil && !info.IsDir() {
		err = fmt.Errorf("%s is a file", where)
	}
	if err != nil {
		return nil, cli.Misuse(cli.CodeFile, "use a URL that starts with http:// or https://, or a directory with the log's files", fmt.Errorf("read the log: %w", err))
	}
	return &outsideLog{Source: monitor.Dir(where)}, nil
}

func openLogAt(a *cli.App, address string, token *reread.File[string]) (*outsideLog, error) {
	site, err := parseLogSite(address)
	if err != nil {
		return nil, err
	}
	keeper, err := a.Keeper(token, atLog(a, site))
	if err != nil {
		return nil, err
	}
	transport := &bearing{site: site, credentials: keeper, transports: certfile.Transports{Proxy: a.Proxy.OrEnvironment()}}
	source := monitor.NewHTTP(site.url, &http.Client{Transport: transport, Timeout: a.Timeout}, firstRetry)
	return &outsideLog{&warning{HTTP: source, app: a, url: site.url}, site.url, keeper}, nil
}

// logSite is a log's URL. Its login is kept apart, so that no message can have the password.
type logSite struct {
	url, host string
	// login is nil if the URL had none.
	login *url.Userinfo
}

func parseLogSite(address string) (logSite, error) {
	u, err := url.Parse(address)
	if err != nil { // the error quotes the URL
		return logSite{}, cli.Usagef("the log's URL is invalid: want one such as https://log.example.com, with any password percent-encoded")
	}
	login := u.User
	u.User = nil
	return logSite{url: strings.TrimRight(u.String(), "/"), host: u.Hostname(), login: login}, nil
}

// silentAfter is how long a log may take to serve its checkpoint, before the command warns.
const silentAfter = 10 * time.Second

// warning is a source that says when it may be missing the log's newest checkpoints, and when that ends.
type warning struct {
	*monitor.HTTP
	app    *cli.App
	url    string
	warned atomic.Bool
}

// Fetch implements monitor.Source.
func (w *warning) Fetch(ctx context.Context, path string, limit int64) ([]byte, error) {
	if path != tlogtiles.CheckpointPath {
		return w.HTTP.Fetch(ctx, path, limit)
	}
	warn := func(why string) {
		if !w.warned.Swap(true) {
			w.app.Note("warning: %s %s, so the log may have newer checkpoints; use another node", w.url, why)
		}
	}
	defer time.AfterFunc(silentAfter, func() { warn("doesn't answer") }).Stop()
	b, err := w.HTTP.Fetch(ctx, path, limit)
	if err == nil && w.Stale() {
		warn("is cut off from its cluster, or behind it")
	} else if err == nil && w.warned.Swap(false) {
		w.app.Note("%s is up to date again", w.url)
	}
	return b, err
}

// bearing sends requests without a body, with the current credential.
type bearing struct {
	site        logSite
	credentials client.Credentials
	transports  certfile.Transports
}

// RoundTrip implements http.RoundTripper.
func (b *bearing) RoundTrip(r *http.Request) (*http.Response, error) {
	used := b.credentials.Current()
	res, err := b.site.present(r, used, &b.transports)
	if err == nil && !refuses(res) || !b.credentials.Renew(r.Context(), used, false) {
		return res, err
	}
	if err == nil {
		_ = res.Body.Close() // it was only read
	}
	return b.site.present(r, b.credentials.Current(), &b.transports)
}

// present sends a request with the token, or else with the login. Neither follows a redirect to another host.
func (s logSite) present(r *http.Request, c *client.Credential, via *certfile.Transports) (*http.Response, error) {
	r = r.Clone(r.Context())
	switch {
	case !strings.EqualFold(r.URL.Hostname(), s.host):
	case c.Token != "":
		r.Header.Set("Authorization", "Bearer "+c.Token)
	case s.login != nil:
		password, _ := s.login.Password()
		r.SetBasicAuth(s.login.Username(), password)
	}
	//exonode:exempt it only passes on a monitor's requests, with the current credential
	return client.AskForSigns(via.For(c.TLS)).RoundTrip(r)
}

// refuses reports whether a response refuses the caller. A node answers 429 after too many refusals.
func refuses(res *http.Response) bool {
	return res.StatusCode == http.StatusUnauthorized || res.StatusCode == http.StatusForbidden || res.StatusCode == http.StatusTooManyRequests
}

// atLog returns the probe for a log's server. It asks for a tile too, which needs more rights than the checkpoint.
func atLog(a *cli.App, site logSite) renew.Probe {
	return func(ctx context.Context, next, _ *client.Credential) error {
		fresh := certfile.Transports{Proxy: a.Proxy.OrEnvironment()}
		defer fresh.For(next.TLS).CloseIdleConnections()
		get := func(path string) error {
			r, err := http.NewRequestWithContext(ctx, http.MethodGet, site.url+"/"+path, nil)
			if err != nil {
				return err
			}
			res, err := site.present(r, next, &fresh)
			if err != nil {
				return renew.Failed(err)
			}
			defer res.Body.Close()
			switch {
			case refuses(res):
				return fmt.Errorf("the log refuses it: GET %s: %s", r.URL, res.Status)
			case res.StatusCode >= http.StatusInternalServerError:
				return fmt.Errorf("%w: %s", reread.ErrUndecided, res.Status)
			}
			return nil
		}
		if err := get(tlogtiles.CheckpointPath); err != nil {
			return err
		}
		return get(tlogtiles.Tile{Width: chain.TileWidth}.Path())
	}
}
