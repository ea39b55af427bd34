package extract

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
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
// absent payload, and 32 per erasure.
type absences struct {
	counts Absent
	list   []absence
	// erasures are in the order of their redactions.
	erasures []erasure
	// events has the distinct events of list, without sequences and times.
	events map[chain.Erasable]*chain.Erasable
	expiry *chain.Expiry
	proven provenExpiry
	losses chain.Losses
}

type absence struct {
	sequence uint64
	time     int64
	event    *chain.Erasable // nil once the entry is redacted
}

// erasure is the redaction that explains an absence.
type erasure struct {
	target   int // in absences.list
	sequence uint64
	time     int64
	reason   unique.Handle[string]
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
	a.proven.add(&e.Header)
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
	a.erasures = append(a.erasures, erasure{i, redaction.Header.Sequence, redaction.Header.Time, unique.Make(reason)})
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
		case a.expiry.Covers(x.erasable()), a.proven.covers(x.erasable()):
			out.Expired++
		default:
			out.Unexplained = append(out.Unexplained, x.sequence)
		}
	}
	return out
}

// unexcused returns the unexplained entries for whose kinds no period is stated. withLost adds such entries that are lost.
func (a *absences) unexcused(unexplained []uint64, withLost bool, periods keptFor) (list []uint64) {
	for _, x := range a.list {
		_, isUnexplained := slices.BinarySearch(unexplained, x.sequence)
		isLost := withLost && a.causeOf(x) == lostCause
		if !isUnexplained && !isLost {
			continue
		}
		if _, stated := periods.of(x.event.Kind); !stated {
			list = append(list, x.sequence)
		}
	}
	return list
}

// erasuresHash returns a hash of the sequences of the redactions that explain absences, up to a last one.
func (a *absences) erasuresHash(last uint64) chain.Hash {
	var sequences []byte
	for _, e := range a.erasures {
		if e.sequence <= last {
			sequences = binary.BigEndian.AppendUint64(sequences, e.sequence)
		}
	}
	return sha256.Sum256(sequences)
}

// newestErasure returns the sequence of the newest redaction that explains an absence, or 0.
func (a *absences) newestErasure() uint64 {
	if len(a.erasures) == 0 {
		return 0
	}
	return a.erasures[len(a.erasures)-1].sequence
}
