package ingest

import (
	"cmp"
	"encoding/json"
	"math/bits"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/cloudevents"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

const (
	// maxSenders limits the sources that a node keeps counts for. Beyond it, the node begins anew.
	maxSenders = 4096
	// unreadableFor is how long the status names a source after its last unreadable record.
	unreadableFor = 24 * time.Hour
)

// Senders counts the unreadable records among the latest that each source submitted to this node. It is safe for
// concurrent use.
type Senders struct {
	mu  sync.Mutex
	all map[senderKey]*sender
}

// senderKey has the principal, so that one caller's events can't hide another's.
type senderKey struct{ principal, workspace, source string }

type sender struct {
	// window has a bit for each of the last 64 records, which is set if that was unreadable.
	window  uint64
	records uint32
	// at and kind are those of the last unreadable record. reason is the most common one lately, by a lead of votes.
	at           time.Time
	kind, reason string
	lead         int
}

// Count notes a caller's events.
func (s *Senders) Count(principal string, events []chain.Event, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range events {
		ev := &events[i]
		if from := s.senderOf(senderKey{principal, ev.Workspace, ev.Source}); from != nil {
			from.note(ev, now)
		}
	}
}

// senderOf returns the counts for a key, and adds them if it is new. It returns nil if the key's names are so long that the
// leader will refuse the event. The caller must hold s.mu.
func (s *Senders) senderOf(key senderKey) *sender {
	if from := s.all[key]; from != nil {
		return from
	}
	if len(key.workspace)+len(key.source) > 2*chain.MaxSource {
		return nil
	}
	if s.all == nil || len(s.all) == maxSenders {
		s.all = make(map[senderKey]*sender)
	}
	from := new(sender)
	s.all[key] = from
	return from
}

// note counts one record.
func (s *sender) note(ev *chain.Event, now time.Time) {
	s.window <<= 1
	s.records = min(s.records+1, 64)
	if !strings.HasSuffix(ev.Kind, ".unreadable") {
		return
	}
	s.window |= 1
	s.at = now
	s.kind = strings.Clone(cloudevents.Fit(ev.Kind, 200))
	// This is a majority vote: another reason takes over only after it has used up the lead.
	reason := reasonOf(ev.Payload)
	if reason == s.reason || s.lead == 0 {
		s.reason = reason
		s.lead = min(s.lead+1, 8)
	} else {
		s.lead--
	}
}

// reasonFirst matches the beginning of an unreadable record's payload, and quotation the parts of a reason that are
// from the record.
var (
	reasonFirst = regexp.MustCompile(`^\{"reason":("(?:\\.|[^"\\])*"),"code":"(\w+)"`)
	quotation   = regexp.MustCompile(` ?"(\\.|[^"\\])*"`)
)

// reasonOf returns why a record was unreadable. It leaves out the record's values, which the caller may not be allowed to read.
func reasonOf(payload []byte) (reason string) {
	found := reasonFirst.FindSubmatch(payload[:min(len(payload), 1024)])
	if found == nil {
		return ""
	}
	if api.Code(found[2]) == api.PayloadInvalid {
		return "the record doesn't fit its kind's schema"
	}
	_ = json.Unmarshal(found[1], &reason) // otherwise, there is none
	return cloudevents.Fit(quotation.ReplaceAllString(reason, ""), 300)
}

// Unreadable returns the sources whose latest records were mostly unreadable.
func (s *Senders) Unreadable(now time.Time) (out []*exonodev1.UnreadableSource) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, from := range s.all {
		unreadable := uint32(bits.OnesCount64(from.window))
		mostly := 2*unreadable > from.records
		if !mostly || now.Sub(from.at) >= unreadableFor {
			continue
		}
		out = append(out, &exonodev1.UnreadableSource{
			Workspace:  cloudevents.Fit(key.workspace, chain.MaxSource),
			Source:     cloudevents.Fit(key.source, chain.MaxSource),
			Kind:       from.kind,
			Unreadable: unreadable,
			Records:    from.records,
			Reason:     from.reason,
		})
	}
	slices.SortFunc(out, func(a, b *exonodev1.UnreadableSource) int { return cmp.Compare(a.GetSource(), b.GetSource()) })
	return out[:min(len(out), 20)]
}
