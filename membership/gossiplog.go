package membership

import (
	"log/slog"
	"net"
	"regexp"
	"strings"

	"github.com/exonode/exonode/internal/logging"
)

// gossipLog converts memberlist's log lines to records with a constant message, and collapses repeats.
type gossipLog struct {
	log   *slog.Logger
	dedup logging.Dedup
}

// varying matches what differs between repeats of a line: ports, timeouts and counts. It
// doesn't match IPv4 addresses or node IDs, so that each peer gets its own line.
var varying = regexp.MustCompile(`[ :=(]\d+([^.\w]|m?s\b|$)`)

func (l *gossipLog) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	if strings.Contains(text, net.ErrClosed.Error()) {
		return len(line), nil // expected: this node closed it
	}
	level := slog.LevelInfo
	// Most of what memberlist calls an error is an invalid packet from another host.
	for prefix, as := range map[string]slog.Level{
		"[DEBUG]": slog.LevelDebug,
		"[INFO]":  slog.LevelDebug,
		"[WARN]":  slog.LevelInfo,
		"[ERR]":   slog.LevelWarn,
		"[ERROR]": slog.LevelWarn,
	} {
		if rest, ok := strings.CutPrefix(text, prefix); ok {
			text = strings.TrimSpace(rest)
			level = as
			break
		}
	}
	text = strings.TrimSpace(strings.TrimPrefix(text, "memberlist:"))
	l.dedup.Log(l.log, varying.ReplaceAllString(text, " "), level, "gossip", slog.String("detail", text))
	return len(line), nil
}
