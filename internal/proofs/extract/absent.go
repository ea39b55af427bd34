package extract

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/exonode/exonode/chain"
)

// Absent says why an extract lacks payloads.
type Absent struct {
	// Redacted, Expired and Lost count the payloads that an entry of the extract explains.
	Redacted uint64 `json:"redacted"`
	Expired  uint64 `json:"expired"`
	Lost     uint64 `json:"lost"`
	// Withheld counts the entries with that mark, which explains nothing.
	Withheld uint64 `json:"withheld"`
	// Unexplained lists the entries whose absent payloads nothing explains, in ascending order. It isn't nil.
	Unexplained []uint64 `json:"unexplained"`
	// ErasureReasons has the first distinct reasons of the redactions that Redacted counts.
	ErasureReasons []string `json:"erasure_reasons,omitempty"`
}

const maxReasons = 10

// absences follows an extract's entries. Unlike [chain.Absences], it goes on after an unexplained payload. It keeps 24 bytes per
// absent payload.
type absences struct {
	counts Absent
	list   []absence
	// events has the distinct events of list, without sequences and times.
	events map[chain.Erasable]*chain.Erasable
	expiry *chain.Expiry
	losses chain.Losses
}

type absence struct {
	sequence uint64
	time     int64
	event    *chain.Erasable // nil once the entry is redacted
}

func (a *absences) add(e *Entry) error {
	if target, ok := e.Redacts(); ok {
		a.markRedacted(target, e.Envelope.Payload)
	}
	recorded, err := e.Losses()
	if err != nil {
		return err
	}
	if recorded != nil {
		a.losses = a.losses.With(recorded, a.expiry)
	}
	sweep, err := e.Sweep()
	if err != nil {
		return err
	}
	if sweep != nil {
		a.expiry = a.expiry.With(sweep)
	}
	if e.Withheld {
		a.counts.Withheld++
	}
	if e.Lacks() {
		return a.addAbsent(e)
	}
	return nil
}

// markRedacted explains an absent payload by its redaction, unless the payload was lost first.
func (a *absences) markRedacted(target uint64, redaction []byte) {
	i, found := slices.BinarySearchFunc(a.list, target, func(x absence, seq uint64) int { return cmp.Compare(x.sequence, seq) })
	_, lost := a.losses.Of(target, false)
	if !found || lost || a.list[i].event == nil {
		return
	}
	a.list[i].event = nil
	var members map[string]any
	_ = json.Unmarshal(redaction, &members) // the target has been read from it
	reason, _ := members["reason"].(string)
	reasons := a.counts.ErasureReasons
	if reason != "" && len(reasons) < maxReasons && !slices.Contains(reasons, reason) {
		a.counts.ErasureReasons = append(reasons, reason)
	}
}

// addAbsent adds an entry that lacks its payload.
func (a *absences) addAbsent(e *Entry) error {
	event, _, err := chain.ErasableOf(&e.Record)
	if err != nil {
		return err
	}
	event.Sequence = 0
	event.Time = 0
	if a.events[event] == nil {
		a.events[event] = &event
	}
	a.list = append(a.list, absence{sequence: e.Header.Sequence, time: e.Header.Time, event: a.events[event]})
	return nil
}

func (a *absences) result() Absent {
	out := a.counts
	out.Unexplained = []uint64{}
	for _, x := range a.list {
		if x.event == nil {
			out.Redacted++
			continue
		}
		e := *x.event
		e.Sequence = x.sequence
		e.Time = x.time
		switch _, lost := a.losses.Explains(e); {
		case lost:
			out.Lost++
		case a.expiry.Covers(e):
			out.Expired++
		default:
			out.Unexplained = append(out.Unexplained, x.sequence)
		}
	}
	return out
}
