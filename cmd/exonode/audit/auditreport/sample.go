package auditreport

import (
	"cmp"
	"fmt"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/chain/receipt"
)

// Sample is an entry that was drawn, and what led to it.
type Sample struct {
	Entry   uint64 `json:"entry"`
	Kind    string `json:"kind"`
	Subject string `json:"subject,omitempty"`
	// Actor is who RequestedBy says did it.
	Actor       string `json:"actor,omitempty"`
	RequestedBy string `json:"requested_by"`
	Decision    string `json:"decision"`
	ApprovedBy  string `json:"approved_by,omitempty"`
	Folder      string `json:"folder"`
	// Details says whom the change concerns, or which of its fields the policy read.
	Details string `json:"details,omitempty"`
}

// part is one of the entries that a sample shows.
type part struct {
	Entry uint64
	Title string
	// Receipt is a file name, or "" if no signed checkpoint covers the entry.
	Receipt string
	// Deleted: its content was redacted or has expired. Lost is the entry that records its loss, or 0.
	Deleted bool
	Lost    uint64
	// Withheld: the report leaves its content out.
	Withheld bool
	By, Time string
	JSON     string
}

// partTitles say what an entry is for the change that was drawn.
var partTitles = map[string]string{
	catalog.KindGovernanceEscalate:    "Request for approval",
	catalog.KindGovernanceApprove:     "Approval",
	catalog.KindGovernancePermit:      "Permission before the operation",
	catalog.KindGovernanceWarn:        "Permission before the operation, with a warning",
	catalog.KindChainEmergency:        "Emergency",
	catalog.KindGovernanceReviewClose: "Review of the emergency",
}

// writeSample writes the folder of a sample.
func (c *collector) writeSample(t *ticket, p *proofs, out Output) (Sample, error) {
	s := Sample{Entry: t.entry, Decision: t.how, RequestedBy: t.requester, ApprovedBy: t.approvers, Details: t.details, Folder: fmt.Sprintf("samples/entry-%d", t.entry)}
	page := struct {
		*Sample
		Time  string
		Parts []part
		Fifth bool
	}{Sample: &s, Fifth: c.format.fifth}
	for _, seq := range c.shown(t) {
		rec := p.records[seq]
		e, err := rec.Check()
		if err != nil {
			return s, err
		}
		h := &e.Header
		title := partTitles[h.Kind]
		shown := entryjson.New(&e)
		lost := c.lostBy(&e)
		if !c.format.third {
			shown.Actor = ""
		}
		if seq == t.entry {
			title = "The change"
			s.Kind = h.Kind
			s.Subject = h.Subject
			s.Actor = shown.Actor
			page.Time = stamp(h.Time)
		}
		withheld := p.withheld[seq] && e.Lacks()
		if withheld {
			shown.Payload.Redacted = false
			lost = 0
		}
		shown.Payload.Explain(false, lost)
		text, err := c.format.json(shown)
		if err != nil {
			return s, err
		}
		x := part{
			Entry:    seq,
			Title:    cmp.Or(title, h.Kind),
			By:       c.names.who(h.Principal),
			Time:     stamp(h.Time),
			JSON:     text,
			Deleted:  e.Lacks() && lost == 0 && !withheld,
			Lost:     lost,
			Withheld: withheld,
		}
		if seq < c.Covered {
			r, err := p.receipt(rec, c.Checkpoint)
			if err != nil {
				return s, fmt.Errorf("%w: %w", ErrCheckpoint, err)
			}
			r.Include(rec)
			x.Receipt = number(seq) + receipt.Suffix
			if err := writeFile(out, s.Folder+"/"+x.Receipt, r.Bytes()); err != nil {
				return s, err
			}
		}
		page.Parts = append(page.Parts, x)
	}
	return s, c.format.render(out, s.Folder+"/sample.md", "sample.md.tmpl", page)
}
