package submit

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
)

// exportReport says what a run couldn't carry over from its exports. It is a part of the JSON summary.
type exportReport struct {
	LeftOut map[omission]*entryCount `json:"left_out"`
	// Acts divides LeftOut[omitAct] by kind.
	Acts map[string]*entryCount `json:"acts,omitempty"`
	// These count submitted events that had more in the export: causes, a signature, or an approval, permit or emergency.
	WithoutCauses    entryCount `json:"without_causes,omitzero"`
	WithoutSignature entryCount `json:"without_signature,omitzero"`
	WithoutApproval  entryCount `json:"without_approval,omitzero"`

	extract       bool // one of the files is an extract
	erasableNames bool // a submitted event had such names
}

func newExportReport() *exportReport {
	return &exportReport{LeftOut: make(map[omission]*entryCount), Acts: make(map[string]*entryCount)}
}

// entryCount counts exported entries, and has the sequences of the first.
type entryCount struct {
	Count uint64   `json:"count"`
	First []uint64 `json:"first"`
}

// namedEntries limits entryCount.First.
const namedEntries = 5

func (c *entryCount) add(seq uint64) {
	c.Count++
	if len(c.First) < namedEntries {
		c.First = append(c.First, seq)
	}
}

// where names the entries, as in "entries 7, 9".
func (c *entryCount) where() string {
	list := strings.ReplaceAll(strings.Trim(fmt.Sprint(c.First), "[]"), " ", ", ")
	switch {
	case c.Count == 1:
		return "entry " + list
	case c.Count > namedEntries:
		return fmt.Sprintf("entries %s and %d more", list, c.Count-namedEntries)
	}
	return "entries " + list
}

func countIn[K comparable](counts map[K]*entryCount, key K, seq uint64) {
	if counts[key] == nil {
		counts[key] = new(entryCount)
	}
	counts[key].add(seq)
}

// leaveOut counts an entry that isn't submitted.
func (x *exportReport) leaveOut(h *chain.Header, why omission) {
	countIn(x.LeftOut, why, h.Sequence)
	if why == omitAct {
		countIn(x.Acts, h.Kind, h.Sequence)
	}
}

// compare counts what an event lacks of its entry.
func (x *exportReport) compare(h *chain.Header, ev *chain.Event) {
	x.erasableNames = x.erasableNames || h.ErasableNames
	if len(ev.Causes) < len(h.Causes) {
		x.WithoutCauses.add(h.Sequence)
	}
	if h.ClientKeyID != "" {
		x.WithoutSignature.add(h.Sequence)
	}
	if v := h.Verdict; v != nil && (v.Request != 0 || v.Permit != 0 || v.Emergency != 0) {
		x.WithoutApproval.add(h.Sequence)
	}
}

// omissions describes each reason, in the order of the output. A text follows a number.
var omissions = []struct {
	why  omission
	text string
}{
	{omitSystem, "in the workspace system, with nothing to repeat"},
	{omitDecision, "in the workspace system, about requests, permits and reviews of the export's history"},
	{omitCall, "with the arguments of a guarded call, which can't be submitted"},
	{omitDenied, "denied by the policy"},
	{omitUnapproved, "waited for approval, and didn't get it in the export"},
	{omitErased, "erased"},
	{omitExpired, "expired"},
	{omitLost, "recorded as lost"},
	{omitAbsent, "without a payload in the extract: erased, expired or withheld"},
	{omitMissing, "without a payload, for an unknown reason"},
	{omitAct, "in the workspace system, with acts that you must repeat by hand if they should apply here"},
}

// print writes the report as notes.
func (x *exportReport) print(pr *cli.Printer) {
	var total uint64
	for _, c := range x.LeftOut {
		total += c.Count
	}
	if total > 0 {
		pr.Note("left out %s of the export:", plural.Of(total, "entry"))
	}
	for _, o := range omissions {
		switch c := x.LeftOut[o.why]; {
		case c == nil:
		case o.why == omitSystem:
			pr.Note("  %d %s", c.Count, o.text)
		case o.why == omitAct:
			pr.Note("  %d %s:", c.Count, o.text)
		default:
			pr.Note("  %d %s (%s)", c.Count, o.text, c.where())
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(x.Acts)) {
		pr.Note("    %d %s (%s)", x.Acts[kind].Count, kind, x.Acts[kind].where())
	}
	for _, change := range []struct {
		entryCount
		text string
	}{
		{x.WithoutCauses, "lost causes, whose sequences may mean other entries in this chain"},
		{x.WithoutSignature, "lost the client's signature, which can't be transferred"},
		{x.WithoutApproval, "had an approval, a permit or an emergency, but the policy applies again"},
	} {
		if change.Count > 0 {
			pr.Note("%s %s (%s of the export)", plural.Of(change.Count, "event"), change.text, change.where())
		}
	}
	if x.extract {
		pr.Note("an extract has only chosen entries, so its history may have further events and acts")
	}
}

// missingError returns an error if a payload is absent that no entry of the export removes. The report may be nil.
func (x *exportReport) missingError() error {
	if x == nil || x.LeftOut[omitMissing] == nil {
		return nil
	}
	c := x.LeftOut[omitMissing]
	return cli.Failf(cli.CodeInput, "the file was edited, or the erasure is outside it: look for another copy of those entries",
		"the export lacks %s, and doesn't say why: %s", plural.Of(c.Count, "payload"), c.where())
}
