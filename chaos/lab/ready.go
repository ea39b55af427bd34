package lab

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// readyEvery is the interval for asking a node whether it is ready.
const readyEvery = 50 * time.Millisecond

// WaitReady waits until the given nodes, or all nodes, serve. Its error contains what a node is
// waiting for, or how its process ended.
func (l *Lab) WaitReady(ctx context.Context, names ...string) error {
	if len(names) == 0 {
		for _, n := range l.Nodes() {
			names = append(names, n.Name)
		}
	}
	// Wait for all nodes at once: if one has ended, the others may be waiting for it.
	group, ctx := errgroup.WithContext(ctx)
	for _, name := range names {
		group.Go(func() error { return l.waitOne(ctx, name) })
	}
	return group.Wait()
}

func (l *Lab) waitOne(ctx context.Context, name string) error {
	n, err := l.Node(name)
	if err != nil {
		return err
	}
	for {
		l.mu.Lock()
		p := l.procs[name]
		l.mu.Unlock()
		if p == nil {
			return fmt.Errorf("%s was not started", name)
		}
		why, err := l.ready(ctx, n.API)
		if err == nil && why == "" {
			return nil
		}
		select {
		case <-p.done:
			return fmt.Errorf("%s ended: %w\n%s", name, p.err, tail(l.LogFile(name), 5))
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready: %w (%s)", name, ctx.Err(), why)
		case <-time.After(readyEvery):
		}
	}
}

// ready asks a node whether it serves. If it doesn't, why is what it waits for.
func (l *Lab) ready(ctx context.Context, addr string) (why string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, l.access.URL(addr)+"/readyz", nil)
	if err != nil {
		return "", err
	}
	resp, err := l.HTTP().Do(req)
	if err != nil {
		return "it does not answer", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 4096))
	if err != nil {
		return "", err
	}
	if resp.StatusCode == http.StatusOK {
		return "", nil
	}
	return strings.TrimSpace(string(body)), nil
}

// tail returns the last lines of a file, for error messages.
func tail(path string, lines int) string {
	b, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	all := strings.Split(strings.TrimSpace(string(b)), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
