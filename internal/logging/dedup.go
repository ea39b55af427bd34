// Package logging has the parts of a node's log: a filter for repeated messages, the end of the log in memory, and an
// adapter for the log of hashicorp/raft.
package logging

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const (
	// interval is the minimum time between two full-level lines with the same key.
	interval = time.Minute
	// maxKeys bounds memory, since keys can come from the network.
	maxKeys = 1024
)

// Dedup logs each kind of line once per minute. The zero value is ready, and safe for concurrent use.
type Dedup struct {
	mu    sync.Mutex // guards lines
	lines map[string]*line
}

type line struct {
	logged  time.Time
	repeats int // since then
}

// Log logs a line. If a line with the same key was logged within the last minute, it lowers the level
// to Debug. The next line at the full level counts these lines in the attribute "repeats".
func (f *Dedup) Log(log *slog.Logger, key string, level slog.Level, msg string, attrs ...slog.Attr) {
	if level > slog.LevelDebug {
		repeats, due := f.due(key)
		if !due {
			level = slog.LevelDebug
		} else if repeats > 0 {
			attrs = append(attrs, slog.Int("repeats", repeats))
		}
	}
	log.LogAttrs(context.Background(), level, msg, attrs...)
}

// due reports whether to log a line now. If so, it returns how often the line was repeated since it
// was last logged.
func (f *Dedup) due(key string) (repeats int, due bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	l := f.lines[key]
	now := time.Now()
	if l != nil && now.Sub(l.logged) < interval {
		l.repeats++
		return 0, false
	}
	if l != nil {
		repeats = l.repeats
	}
	if f.lines == nil || len(f.lines) >= maxKeys {
		f.lines = make(map[string]*line)
	}
	f.lines[key] = &line{logged: now}
	return repeats, true
}
