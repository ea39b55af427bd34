package client

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/internal/text/plural"
)

// Acknowledged says what one history has acknowledged to a Client.
type Acknowledged struct {
	History api.History
	// Address is where the last acknowledgement came from.
	Address string
	// Events counts the acknowledgements, including duplicates, permits and outcomes.
	Events uint64
	// First and Last are the first and the last one. For a permit or an outcome, only Sequence is set.
	First, Last Ack
}

// String returns a description for people.
func (a Acknowledged) String() string {
	text := fmt.Sprintf("%v at %s acknowledged %s", a.History, a.Address, plural.Of(a.Events, "event"))
	if a.Events == 1 {
		return text + ", as " + entryText(a.First)
	}
	return text + ", from " + entryText(a.First) + " to " + entryText(a.Last)
}

func entryText(a Ack) string {
	if a.Key.ID == "" {
		return fmt.Sprintf("entry %d", a.Sequence)
	}
	return fmt.Sprintf("entry %d (id %q)", a.Sequence, a.Key.ID)
}

// HistoryChange reports that acknowledgements have begun to come from another chain or epoch. Either the cluster was
// restored or recovered, or the client's addresses reach two clusters. The client can't tell which, and continues.
// Each history may lack events that the other has acknowledged.
type HistoryChange struct {
	// From and To have the totals of the previous history and of the current one.
	From, To Acknowledged
}

// String returns a description for people.
func (c HistoryChange) String() string {
	return fmt.Sprintf("another history answers: %v; before that, %v; %s", c.To, c.From, historyAdvice)
}

const historyAdvice = "unless the cluster was restored or recovered, the addresses reach two clusters; either history may lack the other's events"

// Histories returns what each history has acknowledged to this client, in the order in which they first did. A
// second one means what a [HistoryChange] does.
func (c *Client) Histories() []Acknowledged {
	c.histories.mu.Lock()
	defer c.histories.mu.Unlock()
	return convert(c.histories.all, func(t *historyTotals) Acknowledged { return t.Acknowledged })
}

// acknowledged counts acknowledgements, and reports a change of history. Every write calls it before its caller gets
// the result. It ignores those of an unknown history.
func (c *Client) acknowledged(a Acknowledged) {
	if a.History == (api.History{}) {
		return
	}
	change, report := c.histories.add(a, time.Now())
	if report {
		c.cfg.OnHistoryChange(change)
	}
}

// acknowledgedCall is acknowledged for a permit or an outcome, given the header of its response.
func (c *Client) acknowledgedCall(ep *endpoint, header http.Header, sequence uint64) {
	ack := Ack{Sequence: sequence}
	c.acknowledged(Acknowledged{History: historyIn(header), Address: ep.address, Events: 1, First: ack, Last: ack})
}

func historyIn(header http.Header) api.History {
	return api.HistoryFromHeader(header.Get(api.HistoryHeader))
}

// logHistoryChanges returns the default of Config.OnHistoryChange. log may be nil.
func logHistoryChanges(log *slog.Logger) func(HistoryChange) {
	return func(c HistoryChange) {
		orStderr(log).Warn("another history acknowledges this client's events", "now", c.To.String(), "before", c.From.String(), "hint", historyAdvice)
	}
}

// orStderr returns the logger for a warning that someone must see. log may be nil.
func orStderr(log *slog.Logger) *slog.Logger {
	if log == nil { // not slog.Default, whose handler may submit events through this client
		return slog.New(slog.NewTextHandler(os.Stderr, nil))
	}
	return log
}

// reportEvery is the shortest time between two reports of a change to the same history. Behind a load balancer, two
// histories can alternate with every event.
const reportEvery = time.Minute

// histories has a client's totals per history.
type histories struct {
	mu      sync.Mutex // guards the fields below
	all     []*historyTotals
	current *historyTotals // the last one that acknowledged
}

type historyTotals struct {
	Acknowledged
	reported time.Time // when a change to it was last reported
}

// add counts acknowledgements, and returns the change to report, if any.
func (h *histories) add(a Acknowledged, now time.Time) (_ HistoryChange, report bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	i := slices.IndexFunc(h.all, func(t *historyTotals) bool { return t.History == a.History })
	if i < 0 {
		i = len(h.all)
		h.all = append(h.all, &historyTotals{Acknowledged: Acknowledged{History: a.History, First: a.First}})
	}
	previous := h.current
	current := h.all[i]
	h.current = current
	current.Address = a.Address
	current.Events += a.Events
	current.Last = a.Last
	if previous == nil || previous == current || now.Sub(current.reported) < reportEvery {
		return HistoryChange{}, false
	}
	current.reported = now
	return HistoryChange{From: previous.Acknowledged, To: current.Acknowledged}, true
}

// streamHistory passes the acknowledgements of one stream to Client.acknowledged. If the node doesn't name its
// history, which happens while it joins its cluster, it asks for the node's head. The stream's receiver owns it.
type streamHistory struct {
	c  *Client
	ep *endpoint
	// waiting has the acknowledgements that aren't passed on yet, and the history once it is known.
	waiting Acknowledged
	// askAfter is the earliest time for another question, and pause the previous interval.
	askAfter time.Time
	pause    time.Duration
}

// count takes settled calls, and the history that their response named, if any.
func (s *streamHistory) count(ctx context.Context, settled []*call, named api.History) {
	for _, k := range settled {
		if k.err != nil {
			continue
		}
		if s.waiting.Events == 0 {
			s.waiting.First = k.ack
		}
		s.waiting.Events++
		s.waiting.Last = k.ack
	}
	if s.waiting.Events == 0 {
		return
	}
	if named != (api.History{}) {
		s.waiting.History = named
	}
	if s.waiting.History == (api.History{}) {
		if learnt := s.ask(ctx); !learnt {
			return
		}
	}
	s.waiting.Address = s.ep.address
	s.c.acknowledged(s.waiting)
	s.waiting.Events = 0
}

// askTimeout limits how long a question for the history delays acknowledgements.
const askTimeout = time.Second

// ask reads the node's head, and reports whether it has learnt the history. The read is linearizable, since a node that
// is catching up may have the head of an earlier epoch.
func (s *streamHistory) ask(ctx context.Context) bool {
	if s.ep.isRelay() || time.Now().Before(s.askAfter) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, min(askTimeout, s.c.cfg.Stall/4))
	defer cancel()
	res, _ := s.ep.rpc().Head(ctx, new(exonodev1.HeadRequest)) // after an error, there is no head
	head, err := fromHead(res.GetHead())
	if err != nil || head.Size == 0 {
		s.pause = min(max(2*s.pause, time.Second), time.Minute)
		s.askAfter = time.Now().Add(s.pause)
		return false
	}
	s.waiting.History = api.History{Chain: head.Chain, Epoch: head.Epoch}
	return true
}
