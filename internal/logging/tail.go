package logging

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
)

// TailSize is the maximum size of the kept lines, in bytes.
const TailSize = 1 << 20

// Tail is the end of a log. It is safe for concurrent use.
type Tail struct {
	level atomic.Pointer[slog.Level] // nil: the wrapped handler decides

	mu   sync.Mutex // guards text
	text []byte     // whole lines; grows to twice Size before it is cut
}

// Wrap returns a logger that writes to both log and the tail. The handler of log must not check the level
// again in Handle. Those of package slog don't.
func (t *Tail) Wrap(log *slog.Logger) *slog.Logger {
	return slog.New(handler{t, log.Handler(), slog.NewTextHandler(t, nil)})
}

// SetLevel overrides the level of the wrapped loggers.
func (t *Tail) SetLevel(l slog.Level) { t.level.Store(&l) }

// Write implements io.Writer, for whole lines.
func (t *Tail) Write(line []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, line...)
	if len(t.text) > 2*TailSize {
		t.text = slices.Clone(newest(t.text))
	}
	return len(line), nil
}

// String returns the newest lines. They contain whatever was logged, so the caller must remove secrets.
func (t *Tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(newest(t.text))
}

// newest returns the last lines of a text that fit into Size.
func newest(text []byte) []byte {
	if len(text) <= TailSize {
		return text
	}
	_, lines, _ := bytes.Cut(text[len(text)-TailSize-1:], []byte("\n"))
	return lines
}

// handler passes each record to two handlers.
type handler struct {
	tail      *Tail
	out, kept slog.Handler
}

func (h handler) Enabled(ctx context.Context, l slog.Level) bool {
	if least := h.tail.level.Load(); least != nil {
		return l >= *least
	}
	return h.out.Enabled(ctx, l)
}

func (h handler) Handle(ctx context.Context, r slog.Record) error {
	return errors.Join(h.kept.Handle(ctx, r), h.out.Handle(ctx, r))
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.tail, h.out.WithAttrs(slices.Clone(attrs)), h.kept.WithAttrs(attrs)}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.tail, h.out.WithGroup(name), h.kept.WithGroup(name)}
}
