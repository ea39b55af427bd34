package monitor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/chain/tlogtiles"
	"github.com/exonode/exonode/internal/timing/backoff"
)

// Source provides the log's files. Paths are relative, such as "checkpoint" or "tile/0/000".
type Source interface {
	// Fetch returns a file with at most limit bytes. If it doesn't exist, the error wraps
	// fs.ErrNotExist. Several goroutines may call Fetch at the same time.
	Fetch(ctx context.Context, path string, limit int64) ([]byte, error)
}

// Dir is a directory with the files of a log, as written by `exonode export --tiles`.
type Dir string

// Fetch implements Source.
func (d Dir) Fetch(_ context.Context, path string, limit int64) ([]byte, error) {
	f, err := os.Open(filepath.Join(string(d), filepath.FromSlash(path)))
	if err != nil {
		return nil, err
	}
	b, err := readLimited(f, limit)
	return b, errors.Join(err, f.Close())
}

// HTTP fetches a log's files from a URL.
type HTTP struct {
	url    string
	client *http.Client
	wait   time.Duration
	stale  atomic.Bool
}

// Stale reports whether the last checkpoint came from an Exonode node that may be missing newer ones, as in a
// partition. The checkpoint is still worth verifying.
func (h *HTTP) Stale() bool { return h.stale.Load() }

// attempts is the maximum number of attempts for a request that fails with a temporary error.
const attempts = 4

// NewHTTP returns a source for the files below a URL, which must not end with a slash. client sets
// the time limit of a request. wait is the delay before the second attempt; it doubles before each
// further one.
func NewHTTP(url string, client *http.Client, wait time.Duration) *HTTP {
	return &HTTP{url: strings.TrimRight(url, "/"), client: client, wait: wait}
}

// Fetch implements Source.
func (h *HTTP) Fetch(ctx context.Context, path string, limit int64) ([]byte, error) {
	for i := 0; ; i++ {
		b, again, err := h.get(ctx, h.url+"/"+path, limit)
		if err == nil && path == tlogtiles.CheckpointPath && h.Stale() && i+1 < attempts {
			continue // a load balancer may have a current node
		}
		if err == nil || !again || i+1 == attempts || ctx.Err() != nil {
			return b, err
		}
		if backoff.Sleep(ctx, backoff.Delay(h.wait, math.MaxInt64, i)) != nil {
			return nil, err
		}
	}
}

func (h *HTTP) get(ctx context.Context, url string, limit int64) (b []byte, again bool, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, false, err
	}
	shown := req.URL.Redacted() // without a password
	resp, err := h.client.Do(req)
	if err != nil {
		return nil, true, err
	}
	defer resp.Body.Close()
	stale := resp.Header.Get("Exonode-Stale") != ""
	if url == h.url+"/"+tlogtiles.CheckpointPath {
		h.stale.Store(stale)
	}
	switch {
	case resp.StatusCode == http.StatusNotFound && stale: // behind a load balancer, another node may have the file
		return nil, true, fmt.Errorf("GET %s: %s, from a node that is cut off from its cluster, or behind it", shown, resp.Status)
	case resp.StatusCode == http.StatusNotFound, resp.StatusCode == http.StatusGone:
		return nil, false, fmt.Errorf("GET %s: %s: %w", shown, resp.Status, fs.ErrNotExist)
	case resp.StatusCode == http.StatusUnauthorized, resp.StatusCode == http.StatusForbidden:
		return nil, false, fmt.Errorf("GET %s: %s: %w%s", shown, resp.Status, ErrRefused, said(resp.Body))
	case resp.StatusCode == http.StatusTooManyRequests:
		return nil, true, fmt.Errorf("GET %s: %s: %w%s", shown, resp.Status, ErrThrottled, said(resp.Body))
	case resp.StatusCode != http.StatusOK:
		return nil, resp.StatusCode >= 500, fmt.Errorf("GET %s: %s", shown, resp.Status)
	}
	if b, err = readLimited(resp.Body, limit); err != nil {
		return nil, !errors.Is(err, errTooLarge), fmt.Errorf("GET %s: %w", shown, err)
	}
	return b, false, nil
}

// said returns the reason that an Exonode node gives for refusing a request. It is "" for other
// servers. The text isn't trusted.
func said(body io.Reader) string {
	var e struct{ Message string }
	if json.NewDecoder(io.LimitReader(body, 4<<10)).Decode(&e) != nil || e.Message == "" {
		return ""
	}
	return fmt.Sprintf(": %q", e.Message)
}

var errTooLarge = errors.New("the file is too large")

func readLimited(r io.Reader, limit int64) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(b)) > limit {
		return nil, fmt.Errorf("%w: more than %d bytes", errTooLarge, limit)
	}
	return b, err
}
