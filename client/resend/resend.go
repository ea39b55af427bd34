// Package resend has the rules by which durable senders send events again after a takeover or a restore.
// docs/decisions/0037-sending-again.md explains them.
package resend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

const (
	// DefaultKeep and DefaultKeepBytes limit the age and the size of a sender's copies of delivered events.
	DefaultKeep      = 15 * time.Minute
	DefaultKeepBytes = 1 << 30
	// Unconfirmed is how long events stay if the ledger that answers can't confirm them. The right one may return.
	Unconfirmed = 7 * 24 * time.Hour
	// CheckEvery is how often a sender that keeps events asks for the ledger's history.
	CheckEvery = 5 * time.Second
	// CheckTimeout limits one such check.
	CheckTimeout = 10 * time.Second
)

// unreachable is a sequence that no chain has.
const unreachable = 1 << 62

// Continues returns a ledger's history if it has the first size entries of an epoch, as client.Reader.Continues does.
type Continues func(ctx context.Context, epoch, size uint64) (api.History, error)

// Survey compares a ledger with the histories that have acknowledged a sender's events.
type Survey struct {
	Current api.History
	// Earlier has the histories that Current follows, oldest first.
	Earlier []Earlier
	// Foreign has the remaining ones: those of another chain, another ledger or a later epoch. They get nothing.
	Foreign []api.History
}

// Earlier is a history of which the ledger still has the first Shared entries.
type Earlier struct {
	History api.History
	Shared  uint64
}

// Ask compares the ledger with some histories. It fails at a rehearsal, which refuses such questions.
func Ask(ctx context.Context, continues Continues, histories []api.History) (Survey, error) {
	ctx, cancel := context.WithTimeout(ctx, CheckTimeout)
	defer cancel()
	current, err := continues(ctx, 0, 0)
	if err != nil {
		return Survey{}, err
	}
	if current.Chain == (chain.ID{}) {
		return Survey{}, errors.New("the node has no chain yet")
	}
	s := Survey{Current: current}
	byEpoch := func(a, b api.History) int { return cmp.Compare(a.Epoch, b.Epoch) }
	for _, h := range slices.SortedFunc(slices.Values(histories), byEpoch) {
		if err := s.classify(ctx, continues, h); err != nil {
			return Survey{}, err
		}
	}
	if len(s.Earlier) == 0 {
		return s, nil
	}
	// A refusal doesn't name the history that gave it.
	again, err := continues(ctx, 0, 0)
	if err == nil && again != current {
		err = errTwoHistories
	}
	return s, err
}

// Refused reports whether an error of Ask is permanent. proxyStatus is the HTTP status if a proxy has answered, or 0.
// A node's refusal of the credential has a reason, and passes once the credential is replaced.
func Refused(err error, proxyStatus int) bool {
	if proxyStatus != 0 {
		temporary := proxyStatus == http.StatusRequestTimeout || proxyStatus == http.StatusTooManyRequests
		return proxyStatus < 500 && !temporary || proxyStatus == http.StatusNotImplemented
	}
	code := api.CodeOf(err)
	forbidden := code == api.Unauthorized && api.ReasonOf(err) == ""
	return forbidden || code == api.Unimplemented
}

// RefusedWarning is what a sender logs before it delivers to such an address.
const RefusedWarning = "lost events can't be sent again after a takeover or restore; let /exonode.v1.LedgerService/Head pass"

var errTwoHistories = errors.New("the addresses reach two histories")

// classify adds a history to Earlier or Foreign, unless it is the current one.
func (s *Survey) classify(ctx context.Context, continues Continues, h api.History) error {
	if h == s.Current {
		return nil
	}
	if h.Chain != s.Current.Chain || h.Epoch > s.Current.Epoch {
		s.Foreign = append(s.Foreign, h)
		return nil
	}
	_, err := continues(ctx, h.Epoch, unreachable)
	if api.CodeOf(err) != api.Precondition {
		return cmp.Or(err, errTwoHistories)
	}
	switch refusal := api.AsError(err); {
	case refusal.HasSequence:
		s.Earlier = append(s.Earlier, Earlier{h, refusal.Sequence})
	case refusal.Reason == api.EpochLost:
		s.Earlier = append(s.Earlier, Earlier{h, 0})
	default:
		s.Foreign = append(s.Foreign, h)
	}
	return nil
}

// Confirms reports whether the copies of the current history's events may expire. They may not while the sender has copies
// from another epoch, since the answering site may be one that was given up.
func Confirms(current api.History, histories []api.History) bool {
	otherEpoch := func(h api.History) bool { return h.Chain == current.Chain && h != current }
	return !slices.ContainsFunc(histories, otherEpoch)
}

// LosesCause reports whether an event has a cause beyond the entries that the ledger still has.
func LosesCause(ev *chain.Event, shared uint64) bool {
	return slices.ContainsFunc(ev.Causes, func(cause uint64) bool { return cause >= shared })
}

// LostCause is why such an event is set aside.
func LostCause(shared uint64) *api.Error {
	return &api.Error{
		Code:    api.Precondition,
		Field:   "causes",
		Message: fmt.Sprintf("a restore or recovery has replaced the entries from %d on, so a cause may now be another entry", shared),
		Hint:    "look the causes up, and add the event again",
	}
}

// Probe returns an event that is never recorded. Its refusal shows whether the ledger has the ID: see Recorded.
func Probe(ev chain.Event) chain.Event {
	ev.Causes = []uint64{unreachable}
	ev.ClientKeyID = ""
	ev.ClientSignature = nil
	return ev
}

// Recorded reports whether a refusal shows that the ledger has an event with the ID, though in another form, or erased.
func Recorded(refusal error) bool {
	reason := api.ReasonOf(refusal)
	return reason == api.EventSealed || reason == api.EventErased
}

// Changed is why a guarded event wasn't sent: the node has another history. Catch up with it first.
type Changed struct {
	History api.History
	Address string
}

// Error implements error.
func (c *Changed) Error() string { return fmt.Sprintf("%s answers with %v", c.Address, c.History) }

type guardKey struct{}

// Guard returns a context with which client.Client.AppendBatch sends only to a history, or to an address that names
// none. Otherwise, a retry could overtake the lost events. The errors of other histories wrap a *Changed.
func Guard(ctx context.Context, h api.History) context.Context {
	return context.WithValue(ctx, guardKey{}, &h)
}

// GuardOf returns the history of Guard, or nil.
func GuardOf(ctx context.Context) *api.History {
	h, _ := ctx.Value(guardKey{}).(*api.History)
	return h
}
