package auditreport

import (
	"bytes"
	"cmp"
	"embed"
	"strings"
	"sync"
	"text/template"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/text/plural"
)

// Report is the content of report.json, and of report.md for people.
type Report struct {
	Parameters
	Log Log `json:"log"`
	// First to Last are the entries in the period, both inclusive.
	First uint64 `json:"first_entry"`
	Last  uint64 `json:"last_entry"`
	// Hash is that of the last entry in the period. Samples depend on it.
	Hash chain.Hash `json:"last_entry_hash"`
	// Over reports whether the log goes on after the period, so that nothing can be added to it.
	Over bool `json:"over"`
	// Proven is what the report's own checkpoint proves. It is nil before Format4 and FormatPeriod2.
	*Proven
	// Heads are the log's heads at the start and the end of the period, and at the checkpoint.
	Heads   []Head   `json:"heads"`
	Signers *Signers `json:"signed,omitempty"`
	// Stated has the caveats that the files state. It is empty before Format5 and FormatPeriod3.
	Stated []string `json:"caveats,omitempty"`
	// Exceptions counts those of all checks.
	Exceptions uint64 `json:"exceptions"`
	// Decisions counts the changes, of applications, access and rules, by how they were decided.
	Decisions map[string]uint64 `json:"decisions"`
	Checks    []Check           `json:"checks"`
	Lists     []List            `json:"lists"`
	Drawn     []Drawn           `json:"samples,omitempty"`
	// Access is nil in the first format.
	Access *Access `json:"access,omitempty"`
	// Part is nil unless the format is FormatPeriod.
	Part *Part `json:"part,omitempty"`
	// Others counts the applications' payloads from outside the period that the copy of the chain has.
	Others uint64 `json:"-"`
	// Caveats say where the report's lists claim more approval than the chain shows. Older formats lack them, so show them too.
	Caveats []string `json:"-"`

	bounds bounds
}

// Third reports whether the report has the additions of Format3.
func (r *Report) Third() bool { return formats[r.Format].third }

// Fifth reports whether the report has the additions of Format5.
func (r *Report) Fifth() bool { return formats[r.Format].fifth }

// Log describes the chain.
type Log struct {
	Name  string   `json:"name"`
	Chain chain.ID `json:"chain"`
	// Began and Newest are the times of the first and the newest entry, of Entries.
	Began   string `json:"began"`
	Newest  string `json:"newest"`
	Entries uint64 `json:"entries"`
}

// List is a file with a part of the population.
type List struct {
	Name  string `json:"name"`
	File  string `json:"file,omitempty"`
	Title string `json:"title"`
	Rows  uint64 `json:"rows"`
	// Entries counts the period's entries that the list is about. Over all lists, they add up to the
	// number of entries in the period.
	Entries uint64 `json:"entries"`
}

// Drawn are the samples from a part of the population.
type Drawn struct {
	Title   string   `json:"from"`
	Size    uint64   `json:"size"`
	Samples []Sample `json:"samples"`
}

// summary answers the checks, after all passes.
func (c *collector) summary(p *proofs) (*Report, error) {
	r := &Report{
		Parameters: c.Parameters, First: c.first, Last: c.end - 1, Hash: c.head, Over: c.over(), Signers: c.signers, Decisions: c.by, Access: c.access,
		Part: c.part, Others: c.others, Caveats: c.caveats.texts(c.format), bounds: c.bounds,
		Log: Log{Name: c.genesis.ClusterName, Chain: c.genesis.ChainID, Began: stamp(c.began), Newest: stamp(c.last.Time), Entries: c.size},
	}
	if c.format.fourth {
		r.Proven = new(r.proven(c.Covered, c.bounds.coveredTime))
	}
	if c.format.fifth {
		r.Stated = r.Caveats
	}
	if s := r.Signers; s != nil && !c.format.first {
		s.Names = make(map[string]string)
		for _, id := range s.Signed {
			s.Names[id] = c.names.node(id)
		}
	}
	var err error
	if r.Heads, err = c.heads(p); err != nil {
		return nil, err
	}
	for _, q := range questions {
		r.Checks = append(r.Checks, *c.checks[q.Name])
		r.Exceptions += c.checks[q.Name].Exceptions
	}
	entries := make(map[string]uint64)
	for k, n := range c.lists.kinds {
		entries[k[0]] += n
	}
	for _, l := range c.format.titles {
		list := List{Name: l[0], Title: l[1], Entries: entries[l[0]]}
		if t := c.lists.files[l[0]]; t != nil {
			list.File = listFile(l[0])
			list.Rows = t.rows
		}
		r.Lists = append(r.Lists, list)
	}
	return r, nil
}

// writeSamples writes one sample after the other: their payloads may be large.
func (c *collector) writeSamples(r *Report, p *proofs, out Output) error {
	if c.Sample == 0 {
		return nil
	}
	for _, stratum := range c.format.strata {
		x := c.draws[stratum[0]]
		d := Drawn{Title: stratum[1], Size: x.size}
		for i := range x.best {
			s, err := c.writeSample(&x.best[i], p, out)
			if err != nil {
				return err
			}
			d.Samples = append(d.Samples, s)
		}
		r.Drawn = append(r.Drawn, d)
	}
	return nil
}

// Count returns how many entries the period has.
func (r *Report) Count() uint64 { return r.Last - r.First + 1 }

// Changes returns how many changes the period has.
func (r *Report) Changes() (n uint64) {
	for _, some := range r.Decisions {
		n += some
	}
	return n
}

// LastRead returns the newest entry that the report takes into account.
func (r *Report) LastRead() uint64 { return r.Log.Entries - 1 }

//go:embed *.tmpl
var pages embed.FS

// templates are the pages of each format. They print all text from the chain with code.
var templates = sync.OnceValue(func() map[*format]*template.Template {
	all := make(map[*format]*template.Template)
	for _, f := range formats {
		all[f] = template.Must(template.New("").Funcs(template.FuncMap{
			"code": f.code, "n": plural.Grouped[uint64], "some": plural.Long[uint64], "clock": clock, "rfc3339": instant,
			"exact": func(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) },
			"time":  func(t time.Time) string { return clock(instant(t)) },
		}).ParseFS(pages, "*.tmpl"))
	}
	return all
})

// write writes report.json and report.md. The latter comes last: a directory that has it is complete.
func (f *format) write(r *Report, out Output) error {
	text, err := f.json(r)
	if err != nil {
		return err
	}
	if err := writeFile(out, "report.json", []byte(text)); err != nil {
		return err
	}
	return f.render(out, "report.md", f.page, r)
}

func (f *format) render(out Output, name, tmpl string, data any) error {
	var b bytes.Buffer
	if err := templates()[f].ExecuteTemplate(&b, tmpl, data); err != nil {
		return err
	}
	return writeFile(out, name, b.Bytes())
}

func writeFile(out Output, name string, b []byte) error {
	f, err := out.Create(name)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	return cmp.Or(err, f.Close())
}

// clock writes an RFC 3339 time for people.
func clock(stamp string) string {
	return strings.Replace(strings.Replace(stamp, "T", " ", 1), "Z", " UTC", 1)
}
