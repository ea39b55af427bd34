package slogbridge_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"testing/slogtest"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/bridge/slogbridge"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/diskqueue"
)

// queue keeps events in memory. full is how many calls find it full.
type queue struct {
	events []chain.Event
	full   int
	err    error
}

func (q *queue) Enqueue(events ...chain.Event) ([]chain.Key, error) {
	if q.full > 0 {
		q.full--
		return nil, fmt.Errorf("client: %w", diskqueue.ErrFull)
	}
	if q.err == nil {
		q.events = append(q.events, events...)
	}
	return nil, q.err
}

func (q *queue) last(t *testing.T) chain.Event {
	t.Helper()
	if len(q.events) == 0 {
		t.Fatal("no event was stored")
	}
	return q.events[len(q.events)-1]
}

// TestSlog checks the rules for handlers on the stored events.
func TestSlog(t *testing.T) {
	var q *queue
	slogtest.Run(t, func(*testing.T) slog.Handler {
		q = new(queue)
		return slogbridge.New(q, slog.DiscardHandler).WithAttrs([]slog.Attr{slog.String(slogbridge.Kind, "test.event")})
	}, func(t *testing.T) map[string]any {
		event := q.last(t)
		var got map[string]any
		if err := json.Unmarshal(event.Payload, &got); err != nil {
			t.Fatal(err)
		}
		if event.ClientTime != 0 {
			got[slog.TimeKey] = time.Unix(0, event.ClientTime)
		}
		return got
	})
}

type secret struct{}

func (secret) LogValue() slog.Value { return slog.StringValue("[hidden]") }

type broken struct{ name string }

func (b *broken) MarshalJSON() ([]byte, error) { return []byte(b.name), nil }

func TestPayload(t *testing.T) {
	for name, test := range map[string]struct {
		log  func(*slog.Logger)
		want string // without level and message
	}{
		"values": {func(l *slog.Logger) {
			l.Info("m", "err", errors.New("no"), "took", time.Second, "at", time.Unix(0, 0).UTC(), "key", secret{}, "n", uint64(math.MaxUint64))
		}, `"at":"1970-01-01T00:00:00Z","err":"no","key":"[hidden]","n":18446744073709551615,"took":1000000000`},
		"not JSON": {func(l *slog.Logger) { l.Info("m", "f", math.Inf(1), "nil", (*broken)(nil)) },
			`"f":"!ERROR: float64: json: unsupported value: +Inf","nil":null`},
		"keys twice":   {func(l *slog.Logger) { l.With("a", 1).Info("m", "a", 2) }, `"a":2`},
		"groups twice": {func(l *slog.Logger) { l.With(slog.Group("g", "a", 1)).Info("m", slog.Group("g", "b", 2)) }, `"g":{"a":1,"b":2}`},
		"open group":   {func(l *slog.Logger) { l.With("a", 1).WithGroup("g").Info("m", "b", 2) }, `"a":1,"g":{"b":2}`},
	} {
		t.Run(name, func(t *testing.T) {
			q := new(queue)
			test.log(slog.New(slogbridge.New(q, slog.DiscardHandler)).With(slogbridge.Kind, "test.event"))
			var got, want any
			text := string(q.last(t).Payload)
			if err := errors.Join(json.Unmarshal([]byte(text), &got), json.Unmarshal([]byte(`{"level":"INFO","msg":"m",`+test.want+`}`), &want)); err != nil {
				t.Fatalf("%v: %s", err, text)
			}
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("payload %s, want %s", text, test.want)
			}
		})
	}
}

func TestEvents(t *testing.T) {
	var text bytes.Buffer
	q := new(queue)
	log := slog.New(slogbridge.New(q, slog.NewTextHandler(&text, nil)))
	log.Info("plain")
	log.Debug("not logged, but recorded", slogbridge.Kind, "test.quiet")
	type kind string
	log.WithGroup("request").With(slogbridge.Subject, "a7", slogbridge.Actor, 7).Warn("both", slogbridge.Kind, kind("test.loud"), slogbridge.ID, "1")
	if len(q.events) != 2 || q.events[0].Kind != "test.quiet" || q.events[0].Subject != "" {
		t.Errorf("events %+v", q.events)
	}
	if e := q.last(t); e.Kind != "test.loud" || e.Subject != "a7" || e.Actor() != "7" || e.ID != "1" || strings.Contains(string(e.Payload), "event_") {
		t.Errorf("event %+v with payload %s", e, e.Payload)
	}
	if got := text.String(); strings.Count(got, "\n") != 2 || !strings.Contains(got, "msg=plain") || !strings.Contains(got, "msg=both") {
		t.Errorf("the next handler wrote:\n%s", got)
	}
	text.Reset()
	log.Info("frozen", slogbridge.Kind, "freeze")
	if got := text.String(); !strings.Contains(got, "kind=freeze error=\"a kind has at least two words") {
		t.Errorf("with a kind of one word, the next handler wrote:\n%s", got)
	}
}

// TestFullQueue checks that a call waits until the queue has room.
func TestFullQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, start := &queue{full: 50}, time.Now()
		slog.New(slogbridge.New(q, slog.DiscardHandler)).Info("m", slogbridge.Kind, "test.event")
		if len(q.events) != 1 || time.Since(start) < time.Second {
			t.Errorf("%d events after %v", len(q.events), time.Since(start))
		}
	})
}

// TestFailure checks that an event that can't be stored is reported, and its record is logged.
func TestFailure(t *testing.T) {
	var text bytes.Buffer
	log := slog.New(slogbridge.New(&queue{err: errors.New("disk full")}, slog.NewTextHandler(&text, nil)))
	log.Info("frozen", slogbridge.Kind, "test.event")
	if got := text.String(); !strings.Contains(got, `level=ERROR msg="failed to record an event" kind=test.event error="disk full"`) || !strings.Contains(got, "msg=frozen") {
		t.Errorf("the next handler wrote:\n%s", got)
	}
	text.Reset()
	log.Info("frozen", slogbridge.Kind, "freeze")
	if got := text.String(); !strings.Contains(got, "kind=freeze error=\"a kind has at least two words") {
		t.Errorf("with a kind of one word, the next handler wrote:\n%s", got)
	}
}
