package api

import (
	"fmt"
	"time"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/internal/text/plural"
)

// StandbyLag is what a standby lacked at most when the leader last checked, which it does every few seconds.
type StandbyLag struct {
	Entries uint64 `json:"entries"`
	// Seconds is the age of the oldest of those entries.
	Seconds float64 `json:"seconds"`
}

// maxStandbySeconds is the lag that a burst of load or an election can explain.
const maxStandbySeconds = 5

// Behind reports whether the lag needs attention.
func (l StandbyLag) Behind() bool { return l.Seconds > maxStandbySeconds }

// Describe returns a phrase such as "lacks 80 entries, from the last 100ms". l is nil if the lag is unknown.
func (l *StandbyLag) Describe() string {
	switch {
	case l == nil:
		return "lacks an unknown number of entries"
	case l.Entries == 0:
		return "lacks no entries"
	}
	age := time.Duration(l.Seconds * float64(time.Second)).Round(time.Millisecond)
	if l.Behind() {
		age = age.Round(time.Second)
	}
	return fmt.Sprintf("lacks %s, from the last %v", plural.Of(l.Entries, "entry"), age)
}

// StandbyLagToProto returns a lag as a message, or nil for nil.
func StandbyLagToProto(l *StandbyLag) *exonodev1.StandbyLag {
	if l == nil {
		return nil
	}
	return &exonodev1.StandbyLag{Entries: l.Entries, Seconds: l.Seconds}
}

// StandbyLagFromProto is the inverse of StandbyLagToProto.
func StandbyLagFromProto(m *exonodev1.StandbyLag) *StandbyLag {
	if m == nil {
		return nil
	}
	return &StandbyLag{Entries: m.GetEntries(), Seconds: m.GetSeconds()}
}
