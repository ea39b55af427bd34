package auditreport

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/internal/text/plural"
)

// The values of Parameters.Payloads.
const (
	// PayloadsPeriod: the report has only the period's payloads.
	PayloadsPeriod = "period"
	// PayloadsNone: it has no payloads of applications, except those of its samples.
	PayloadsNone = "none"
)

// Part says what a report in FormatPeriod contains, and what it can't prove.
type Part struct {
	// Earlier and Later count the entries from outside the period.
	Earlier uint64 `json:"earlier_entries"`
	Later   uint64 `json:"later_entries"`
	// Included, Withheld, Redacted, Expired and Lost count the period's payloads of applications.
	Included uint64 `json:"included"`
	Withheld uint64 `json:"withheld"`
	Redacted uint64 `json:"redacted"`
	Expired  uint64 `json:"expired"`
	Lost     uint64 `json:"lost"`
	// Rules explain the expired payloads.
	Rules []ExpiredBy `json:"expired_by,omitempty"`
	// Complete is set if it is proved that no earlier act is missing that raises the revision. Acts says why, or why not.
	Complete bool   `json:"earlier_acts_proven"`
	Acts     string `json:"earlier_acts"`
	// Recorded names what had to be taken as recorded.
	Recorded []string `json:"taken_as_recorded"`
}

// ExpiredBy is an item of the policy's retain list, and how many of the period's payloads expired under it.
type ExpiredBy struct {
	What     string `json:"what"`
	After    string `json:"after"`
	Payloads uint64 `json:"payloads"`
	// Sweep is a chain.expire entry that covers the last of them.
	Sweep uint64 `json:"sweep_entry"`
}

// Payloads says what became of the period's payloads.
func (p *Part) Payloads() string {
	return fmt.Sprintf("%d included, %d withheld, %d erased (%d redacted, %d expired), %d lost",
		p.Included, p.Withheld, p.Redacted+p.Expired, p.Redacted, p.Expired, p.Lost)
}

// OpenPart opens the entries of a report in FormatPeriod. The source has gaps.
func (in *Input) OpenPart() (chain.Source, io.Closer, error) {
	entries, err := openFile(in.Dir, EntriesFile)
	if err != nil {
		return nil, nil, needed(EntriesFile, err)
	}
	permits, err := openFile(in.Dir, PermitsFile)
	if err != nil {
		return nil, nil, errors.Join(needed(PermitsFile, err), entries.Close())
	}
	files := closers{entries, permits}
	part, err := verifier.NewPart(entries, permits, in.Checkpoint)
	if err != nil {
		return nil, nil, errors.Join(inPart(err), files.Close())
	}
	return part, files, nil
}

type closers [2]io.Closer

// Close implements io.Closer.
func (c closers) Close() error { return errors.Join(c[0].Close(), c[1].Close()) }

// inPart turns an error about the form or the proof of the entries into a difference.
func inPart(err error) error {
	if errors.Is(err, extract.ErrFormat) || errors.Is(err, extract.ErrEntry) || errors.Is(err, chain.ErrProof) {
		return Damaged(EntriesFile, err.Error())
	}
	return err
}

// account counts an entry in c.part. It fails unless the entry has its payload exactly if the report promises that.
func (c *collector) account(e *chain.Entry) error {
	h := &e.Header
	p := c.part
	if h.Verdict != nil && h.Sequence >= c.first && !p.Complete {
		p.Complete = true
		p.Acts = fmt.Sprintf("the verdict in entry %d has revision %d, which proves that no earlier change of rules or access is missing",
			h.Sequence, h.Verdict.Revision)
	}
	if h.Sequence < c.first {
		p.Earlier++
	} else if h.Sequence >= c.end {
		p.Later++
	}
	if problem := c.countPayload(e); problem != "" {
		return &chain.BadEntryError{Sequence: h.Sequence, Part: chain.PartEnvelope, Err: errors.New(problem)}
	}
	return nil
}

// countPayload counts an application's payload by what became of it. It returns what is wrong with the entry, or "".
func (c *collector) countPayload(e *chain.Entry) (problem string) {
	h := &e.Header
	p := c.part
	_, redacted := c.erased[h.Sequence]
	switch {
	case !verifier.Private(h):
	case !c.has(h.Sequence):
		if !e.Lacks() {
			return "it is outside the period, but has its payload"
		}
	case c.withheld:
		p.Withheld++
		if c.Payloads != PayloadsNone || h.Kind == catalog.KindOutboxSkip {
			return "its payload is withheld, but the report must contain it"
		}
	case !e.Lacks():
		p.Included++
	case c.lostBy(e) != 0:
		p.Lost++
	case redacted:
		p.Redacted++
	default:
		if expired := c.countExpired(e); !expired {
			return "its payload is missing, but no entry redacts it, lets it expire or records its loss"
		}
	}
	return ""
}

// countExpired counts a payload under the rule that let it expire. It returns false if there is none.
func (c *collector) countExpired(e *chain.Entry) bool {
	absent, _, _ := chain.ErasableOf(&e.Record) // it is verified
	i := slices.IndexFunc(c.sweeps, func(s verifier.Sweep) bool { return s.Covers(absent) })
	if i < 0 {
		return false
	}
	p := c.part
	s := c.sweeps[i]
	rule := s.RuleOf(absent.Workspace, absent.Kind)
	kept := time.Duration(s.Clock - rule.Before)
	after := kept.String()
	if kept%day == 0 {
		after = plural.Long(uint64(kept/day), "day")
	}
	i = slices.IndexFunc(p.Rules, func(r ExpiredBy) bool { return r.What == rule.What && r.After == after })
	if i < 0 {
		i = len(p.Rules)
		p.Rules = append(p.Rules, ExpiredBy{What: rule.What, After: after})
	}
	p.Expired++
	p.Rules[i].Payloads++
	p.Rules[i].Sweep = s.Entry
	return true
}

// concludePart names what the replay couldn't check, and the samples that lack their payload.
func (c *collector) concludePart(replay fsm.ReplayReport) {
	p := c.part
	if c.first == 0 {
		p.Complete = true
		p.Acts = "there are none, since the period begins with the log's first entry"
	} else if !p.Complete {
		p.Acts = "it is unproven that no earlier change of rules or access is missing, since the report has no verdict in or after the period"
	}
	p.Recorded = []string{}
	note := func(applies bool, format string, args ...any) {
		if applies {
			p.Recorded = append(p.Recorded, fmt.Sprintf(format, args...))
		}
	}
	gaps := p.Earlier+p.Later+c.end-c.first < c.size
	note(c.first > 0 || c.over(), "the verdicts of the entries outside the period")
	note(gaps, "that no entry outside the period is missing that leaves the revision as it is: "+
		"requests and their ends, permits, changes of nodes, checkpoints, sweeps and losses")
	note(gaps && c.over(), "that no act after the report's last verdict is missing, even one that raises the revision, "+
		"such as the review of an emergency in the period")
	note(gaps, "that no entry outside the report has the ID of an entry in the period")
	note(true, "the roots in recorded checkpoints, which a quorum of nodes has signed")
	note(replay.Given > 0, "the counts of earlier entries that rules read, in %s", plural.Long(replay.Given, "verdict"))
	note(replay.Cosigned+replay.Unrecorded > 0, "%s of conditions on payloads that are not in the report",
		plural.Long(replay.Cosigned+replay.Unrecorded, "result"))
	note(replay.Unknown > 0, "that the event is the one that was approved or permitted, in %s without a payload or with a withheld permit",
		plural.Long(replay.Unknown, "verdict"))
	note(p.Withheld > 0, "the schemas, facts and senders' signatures of withheld payloads, and that these payloads still exist")
	note(c.state.View().Gates().HadErasableNames() && p.Withheld+p.Earlier+p.Later > 0,
		"the erasable subjects and actors of events whose payload is not in the report: its lists leave them empty")
	note(gaps && len(c.queues) > 0, "that no numbered event was lost before its queue's first one in the period")
	for _, seq := range sorted(c.permits) {
		open := c.permits[seq]
		note(open.withheld && open.expires >= min(c.to, c.last.Time),
			"whether the outcome of the permit in entry %d is overdue: the report has none, and the deadline is withheld", seq)
	}
	for _, stratum := range c.format.strata {
		for _, t := range c.draws[stratum[0]].best {
			if t.withheld {
				c.except(checkWhole, t.entry, 0, "", "this entry is a sample, but its contents are withheld: ask for the report with your word")
			}
		}
	}
}
