package extract

import (
	"cmp"
	"encoding/json"
	"slices"
	"unique"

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
	// LastErasure is the latest time of those redactions.
	LastErasure string `json:"last_erasure,omitempty"`
}

const maxReasons = 10

// absences follows an extract's entries. Unlike [chain.Absences], it goes on after an unexplained payload. It keeps 24 bytes per
// absent payload, and as many per erasure.
type absences struct {
	counts Absent
	list   []absence
	// erasures are in the order of their redactions.
	erasures []erasure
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

// erasure is the redaction that explains an absence.
type erasure struct {
	target int // in absences.list
	time   int64
	reason unique.Handle[string]
}

// cause is why a payload is absent. It doesn't tell expired payloads from unexplained ones, since few readers see sweeps.
type cause int

const (
	otherCause cause = iota
	redactedCause
	lostCause
)

func (a *absences) add(e *Entry) error {
	if target, ok := e.Redacts(); ok {
		a.markRedacted(target, e)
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
func (a *absences) markRedacted(target uint64, redaction *Entry) {
	i, found := a.index(target)
	_, lost := a.losses.Of(target, false)
	if !found || lost || a.list[i].event == nil {
		return
	}
	a.list[i].event = nil
	var members map[string]any
	_ = json.Unmarshal(redaction.Envelope.Payload, &members) // the target has been read from it
	reason, _ := members["reason"].(string)
	a.erasures = append(a.erasures, erasure{i, redaction.Header.Time, unique.Make(reason)})
}

// index finds an entry in the list.
func (a *absences) index(seq uint64) (i int, found bool) {
	return slices.BinarySearchFunc(a.list, seq, func(x absence, seq uint64) int { return cmp.Compare(x.sequence, seq) })
}

// erasable returns the event of an absence that isn't redacted.
func (x absence) erasable() chain.Erasable {
	e := *x.event
	e.Sequence = x.sequence
	e.Time = x.time
	return e
}

func (a *absences) causeOf(x absence) cause {
	if x.event == nil {
		return redactedCause
	}
	if _, lost := a.losses.Explains(x.erasable()); lost {
		return lostCause
	}
	return otherCause
}

// addAbsent adds an entry that lacks its payload.
func (a *absences) addAbsent(e *Entry) error {
	event, _, err := chain.ErasableOf(&e.Record)
	if err != nil {
		return err
	}
	event.Sequence = 0
	event.Time = 0
	if a.events == nil {
		a.events = make(map[chain.Erasable]*chain.Erasable)
	}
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
		switch cause := a.causeOf(x); {
		case cause == redactedCause:
			out.Redacted++
		case cause == lostCause:
			out.Lost++
		case a.expiry.Covers(x.erasable()):
			out.Expired++
		default:
			out.Unexplained = append(out.Unexplained, x.sequence)
		}
	}
	return out
}
