package sim

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"path"
	"time"

	"github.com/exonode/exonode/chaos/history"
)

// timeline receives the nodes' logs, the story's steps, the faults and the clients' operations, as they happen. The
// attribute "on" says whose line it is.
var timeline = slog.New(slog.DiscardHandler)

// bubbleBegins is the time at which the clock of every bubble starts.
var bubbleBegins = time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC)

// recordTimeline writes the timeline to w. Call it before any cluster starts, and run one cluster at a time.
func recordTimeline(w io.Writer) { timeline = slog.New(timelineHandler(w, slog.LevelDebug)) }

// timelineHandler writes lines with their time in the bubble.
func timelineHandler(w io.Writer, level slog.Level) slog.Handler {
	sinceBeginning := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey && a.Value.Kind() == slog.KindTime {
			return slog.Duration("at", a.Value.Time().Sub(bubbleBegins))
		}
		return a
	}
	return slog.NewTextHandler(w, &slog.HandlerOptions{Level: level, ReplaceAttr: sinceBeginning})
}

func recordsTimeline() bool { return timeline.Enabled(context.Background(), slog.LevelDebug) }

// say adds a step of the story to the timeline.
func say(format string, args ...any) {
	timeline.Info(fmt.Sprintf(format, args...), "on", "story")
}

// sayOperation adds an operation that has just ended to the timeline.
func sayOperation(op history.Op) {
	if !recordsTimeline() {
		return
	}
	event := path.Join(op.Key.Workspace, op.Key.Source, op.Key.ID) // as the checks name it
	timeline.Info(string(op.Kind), "on", fmt.Sprint("client", op.Client), "node", op.Node, "took", op.Return-op.Call,
		"consistency", op.Consistency, "event", event, "outcome", op.Outcome, "code", op.Code,
		"sequence", op.Sequence, "hash", op.Hash.String()[:12], "size", op.Size)
}
