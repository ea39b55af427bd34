package evidence

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain/receipt"
	"github.com/exonode/exonode/chain/view"
)

// Sample is an entry that was drawn, and what led to it.
type Sample struct {
	Entry       uint64 `json:"entry"`
	Kind        string `json:"kind"`
	Subject     string `json:"subject,omitempty"`
	RequestedBy string `json:"requested_by"`
	Decision    string `json:"decision"`
	ApprovedBy  string `json:"approved_by,omitempty"`
	Folder      string `json:"folder"`

	time  int64
	parts []part
}

// part is one of the entries that a sample shows.
type part struct {
	Entry uint64
	Title string
	// Receipt is a file name, or "" if no signed checkpoint covers the entry.
	Receipt string
	// Deleted: its content was redacted.
	Deleted  bool
	By, Time string
	JSON     string
	bytes    []byte // the receipt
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

func (c *collector) sample(t *ticket, p *proofs) (Sample, error) {
	s := Sample{Entry: t.entry, Decision: t.how, ApprovedBy: t.approvers, Folder: fmt.Sprintf("samples/entry-%d", t.entry)}
	for _, seq := range c.shown(t) {
		rec := p.records[seq]
		e, err := rec.Check()
		if err != nil {
			return s, err
		}
		h := &e.Header
		title := partTitles[h.Kind]
		if seq == t.entry {
			title = "The change"
			s.Kind, s.Subject, s.RequestedBy, s.time = h.Kind, h.Subject, h.Principal, h.Time
		}
		text, err := readable(view.New(&e))
		if err != nil {
			return s, err
		}
		x := part{Entry: seq, Title: cmp.Or(title, h.Kind), By: h.Principal, Time: stamp(h.Time), Deleted: e.Lacks(), JSON: string(text)}
		if seq < c.Covered {
			r, err := receipt.Make(p.tiles, rec.Header, rec.Envelope, c.Checkpoint)
			if err != nil {
				return s, fmt.Errorf("%w: %w", ErrCheckpoint, err)
			}
			x.Receipt, x.bytes = fmt.Sprintf("%d%s", seq, receipt.Suffix), r.Bytes()
		}
		s.parts = append(s.parts, x)
	}
	return s, nil
}

// readable returns a value as JSON for people.
func readable(v any) ([]byte, error) {
	var b bytes.Buffer
	j := json.NewEncoder(&b)
	j.SetEscapeHTML(false)
	j.SetIndent("", "  ")
	err := j.Encode(v)
	return b.Bytes(), err
}

// Parts returns the entries that the sample shows, in order.
func (s *Sample) Parts() []part { return s.parts }

// Time returns when the change was recorded.
func (s *Sample) Time() string { return stamp(s.time) }

// write writes the sample's folder.
func (s *Sample) write(out Output) error {
	for i := range s.parts {
		if x := &s.parts[i]; x.Receipt != "" {
			if err := writeFile(out, s.Folder+"/"+x.Receipt, x.bytes); err != nil {
				return err
			}
		}
	}
	return render(out, s.Folder+"/sample.md", "sample.md.tmpl", s)
}
