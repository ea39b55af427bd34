package extract

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain/origins"
)

// BreakKind says how a log began a new epoch.
type BreakKind string

const (
	// Restore continues a backup.
	Restore BreakKind = "restore"
	// Recovery continues the chain of one node, after the others were lost.
	Recovery BreakKind = "recovery"
	// Takeover is a Recovery by a standby. Only a BreakClaim tells them apart.
	Takeover BreakKind = "takeover"
)

// KindOf returns the kind of the break that began an epoch, as far as its number shows that.
func KindOf(epoch uint64) BreakKind {
	if epoch == origins.Base(epoch) {
		return Restore
	}
	return Recovery
}

// BreakClaim is what the provider says about a break. Nobody has signed it. Its times have the form of view.Time.
type BreakClaim struct {
	// From is the epoch that the break ended, and Epoch the one that it began.
	From  uint64    `json:"from"`
	Epoch uint64    `json:"epoch"`
	Kind  BreakKind `json:"kind"`
	// Time is when the log continued. It is empty if the chain doesn't show that.
	Time string `json:"time,omitempty"`
	// KeptTo is the time of the last entry of From. It is empty if the break set the log's time back.
	KeptTo string `json:"kept_to,omitempty"`
}

var kindWords = map[BreakKind]string{Restore: "a restore", Recovery: "a recovery", Takeover: "a takeover by a standby"}

func (c *BreakClaim) wellFormed() bool {
	validTimes := (c.Time == "" || isTime(c.Time)) && (c.KeptTo == "" || isTime(c.KeptTo))
	return validTimes && kindWords[c.Kind] != "" && max(c.From, c.Epoch) <= math.MaxInt64
}

// String returns the claim for people.
func (c *BreakClaim) String() string {
	text := "the provider claims " + kindWords[c.Kind]
	if c.Time != "" {
		text += " at " + toSecond(c.Time)
	}
	if c.KeptTo == "" {
		return text + ", which set the log's time back"
	}
	return text + ", which kept the old history up to " + toSecond(c.KeptTo)
}

// Break is the start of a new epoch, at which events may have been lost.
type Break struct {
	Epoch uint64 `json:"epoch"`
	// Kind is never Takeover.
	Kind BreakKind `json:"kind"`
	// After and Before are the times of the nearest known entries on either side, or empty.
	After  string `json:"after,omitempty"`
	Before string `json:"before,omitempty"`
	// By is when the checkpoint was signed. It may take the place of Before.
	By    string      `json:"by,omitempty"`
	Claim *BreakClaim `json:"claim,omitempty"`
}

// isDated reports whether the provider has given both times of the break.
func (b *Break) isDated() bool { return b.Claim != nil && b.Claim.Time != "" && b.Claim.KeptTo != "" }

// String returns the words that follow "the log was".
func (b *Break) String() string {
	text := "recovered"
	if b.Kind == Restore {
		text = "restored from a backup"
	}
	if !b.isDated() {
		text += b.bounds()
	}
	if b.Claim != nil {
		text += fmt.Sprintf(" (%v)", b.Claim)
	}
	return text
}

func (b *Break) bounds() string {
	after := toSecond(b.After)
	before := toSecond(b.Before)
	switch {
	case after != "" && before != "":
		return fmt.Sprintf(" between its entries of %s and %s", after, before)
	case after != "" && b.By != "":
		return fmt.Sprintf(" between its entry of %s and its checkpoint of %s", after, toSecond(b.By))
	case after != "":
		return " after its entry of " + after
	case before != "":
		return " before its entry of " + before
	case b.By != "":
		return " before its checkpoint of " + toSecond(b.By)
	}
	return ""
}

// describeBreaks returns a clause about the breaks of a log that has had at least one.
func describeBreaks(breaks []Break) string {
	what := "restored or recovered"
	switch n := len(breaks); {
	case n == 1:
		what = breaks[0].String()
	case n > 1:
		what += fmt.Sprintf(" at least %d times, and was last %v", n, &breaks[n-1])
	}
	return "the log was " + what + ", so events may have been lost"
}

// breakLines says what describeBreaks leaves out.
func (r *Result) breakLines() (lines []string) {
	const most = 20
	shown := r.Breaks[max(len(r.Breaks)-most, 0):]
	for _, b := range shown {
		if len(shown) > 1 {
			lines = append(lines, fmt.Sprintf("Epoch %d began when the log was %v.", b.Epoch, &b))
		}
	}
	mayBeLater := func(b Break) bool { return b.Kind == Recovery && b.Before != "" && !b.isDated() }
	if slices.ContainsFunc(shown, mayBeLater) {
		lines = append(lines, "A recovery may be later than the entries around it, since it carries the last events into the new epoch.")
	}
	if len(shown) > 0 && !r.WithSteps {
		lines = append(lines, "For the provider's own account of each break, ask for an extract that was exported with --steps.")
	}
	return lines
}

// toSecond drops the fraction from a time of view.Time. It leaves "" as it is.
func toSecond(time string) string {
	whole, _, hasFraction := strings.Cut(time, ".")
	if !hasFraction {
		return time
	}
	return whole + "Z"
}
