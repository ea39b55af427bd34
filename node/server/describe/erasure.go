package describe

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/internal/text/plural"
)

// Targets returns the entries that approvers are shown for an act: that of a redaction, or the first few of an erasure.
// It returns nil for other acts.
func Targets(kind string, payload []byte) []uint64 {
	if p, ok := Payload[catalog.ChainRedact](kind, payload); ok {
		return []uint64{uint64(p.TargetSeq)}
	}
	p, _ := Erasure(kind, payload)
	list, _ := seqlist.Parse(p.Entries, math.MaxUint64) // the leader has checked it
	return firstOf(list, 3)
}

// firstOf returns the first entries of a list.
func firstOf(list seqlist.List, most int) (first []uint64) {
	for seq := range list.All() {
		first = append(first, seq)
		if len(first) == most {
			break
		}
	}
	return first
}

// listText names the first entries of an erasure's or a hold's list, and counts the rest.
func listText(encoded string) string {
	list, _ := seqlist.Parse(encoded, math.MaxUint64) // the leader has checked it
	first := firstOf(list, 10)
	numbers := make([]string, len(first))
	for i, seq := range first {
		numbers[i] = fmt.Sprint(seq)
	}
	entries := strings.Join(numbers, ", ")
	if rest := list.Len() - len(first); rest > 0 {
		entries += " and " + plural.Grouped(rest) + " more"
	}
	return entries
}

// erasureReason returns the reason that a person gave for an erasure. If that is private, the member reason has a fixed text.
func erasureReason(payload []byte) string {
	var p struct {
		Reason  string `json:"reason"`
		Private string `json:"private_reason"`
	}
	_ = json.Unmarshal(payload, &p) // the leader has checked it
	return cmp.Or(p.Private, p.Reason)
}

// afterRecovery has the members with which an erasure reaches the events that senders restore.
type afterRecovery struct {
	Only     bool `json:"selector_only"`
	Selector struct {
		Workspace string    `json:"workspace"`
		Filters   []string  `json:"filters"`
		Until     time.Time `json:"until"`
	} `json:"selector"`
}

func afterRecoveryOf(payload []byte) (r afterRecovery) {
	_ = json.Unmarshal(payload, &r) // the leader has checked it
	return r
}

// Erasure is Payload for a chain.erase. It leaves out the entry that an erasure lists only because the list can't be empty.
func Erasure(kind string, payload []byte) (catalog.ChainErase, bool) {
	p, ok := Payload[catalog.ChainErase](kind, payload)
	if ok && afterRecoveryOf(payload).Only {
		p.Count = 0
		p.Entries = ""
	}
	return p, ok
}

// restoredText describes the restored events that an erasure covers, or returns "".
func restoredText(payload []byte) string {
	s := afterRecoveryOf(payload).Selector
	if s.Until.IsZero() {
		return ""
	}
	where := "any workspace"
	if s.Workspace != "" {
		where = "workspace " + s.Workspace
	}
	return fmt.Sprintf("the events in %s that senders restore until %s, if they match the requester's filters: %s",
		where, s.Until.Format(time.DateOnly), strings.Join(s.Filters, ", "))
}

// erases describes an erasure without reading its entries.
func erases(p *catalog.ChainErase, payload []byte) []Detail {
	details := []Detail{
		{"erases", "the payloads of " + plural.Long(int(p.Count), "entry") + ", on every node; this can't be undone"},
		{"entries", listText(p.Entries)},
	}
	if restored := restoredText(payload); restored != "" {
		details = append(details, Detail{"also erases", restored})
	}
	return append(details,
		Detail{"reason", erasureReason(payload)},
		Detail{"stays", "of every entry: its workspace, source, ID, kind, times, principal and extensions; its actor and subject too, unless they are erasable"},
	)
}
