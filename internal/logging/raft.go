package logging

import (
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// RaftLevels says at which level to log raft's lines. Levels that it lacks become Debug.
type RaftLevels map[hclog.Level]slog.Level

// NewRaftLogger returns a logger for raft. It adds prefix to each message.
func NewRaftLogger(log *slog.Logger, prefix string, levels RaftLevels) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Debug, Output: io.Discard})
	l.RegisterSink(&sink{log: log, prefix: prefix, levels: levels})
	return l
}

type sink struct {
	log    *slog.Logger
	prefix string
	levels RaftLevels
	dedup  Dedup
}

// Accept implements hclog.SinkAdapter.
func (s *sink) Accept(_ string, from hclog.Level, msg string, args ...any) {
	level, ok := s.levels[from]
	if !ok {
		level = slog.LevelDebug
	}
	attrs := make([]slog.Attr, 0, len(args)/2+1)
	peer := ""
	for i := 0; i+1 < len(args); i += 2 {
		a := slog.Any(fmt.Sprint(args[i]), attrValue(args[i+1]))
		a.Key = attrKey(a)
		if a.Key == "peer" || a.Key == "server-id" {
			peer = a.Value.String()
		}
		attrs = append(attrs, a)
	}
	s.dedup.Log(s.log, msg+"\x00"+peer, level, s.prefix+msg, attrs...)
}

// attrKey renames the keys that every log line of a node already has. It also renames "from" if the
// value is an index, since that key usually names a peer.
func attrKey(a slog.Attr) string {
	switch a.Key {
	case slog.TimeKey, slog.LevelKey, slog.MessageKey, "node":
		return "raft_" + a.Key
	case "from":
		if a.Value.Kind() != slog.KindString {
			return "from_index"
		}
	}
	return a.Key
}

// attrValue turns raft's own types into text. Raft names a peer by its ID, its address or both.
func attrValue(v any) any {
	switch v := v.(type) {
	case hclog.Format:
		if len(v) == 0 {
			return ""
		}
		return fmt.Sprintf(fmt.Sprint(v[0]), v[1:]...)
	case raft.Server:
		return string(v.ID)
	case raft.ServerID:
		return string(v)
	case raft.ServerAddress:
		return string(v)
	case *raft.ServerID:
		return optional(v)
	case *raft.ServerAddress:
		return optional(v)
	case time.Duration, error:
		return v
	case fmt.Stringer:
		return v.String()
	}
	return v
}

// optional returns the text behind a pointer, or "" for nil.
func optional[Text ~string](text *Text) string {
	if text == nil {
		return ""
	}
	return string(*text)
}
