package report

import (
	"bufio"
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/text/plural"
)

var (
	//go:embed page.gohtml
	pageText string
	//go:embed page.css
	pageStyle string

	pageTemplate = sync.OnceValue(func() *template.Template {
		return template.Must(template.New("page").Funcs(template.FuncMap{
			"style":     func() template.CSS { return template.CSS(pageStyle) },
			"thousands": plural.Grouped[int],
			"count":     plural.Grouped[uint64],
			"plural":    plural.Long[int],
			"clock":     func(s Seconds) string { return clock(s.Duration(), true) },
			"span":      func(s Seconds) string { return span(s.Duration()) },
			"lasted":    func(i Interval) string { return span(i.Duration()) },
			"rate":      rate,
			"short":     func(h chain.Hash) string { return h.String()[:12] },
		}).Parse(pageText))
	})
)

// maxShown is the number of evidence lines per checker on the page. The JSON report contains all.
const maxShown = 100

// page is the data for the template.
type page struct {
	*Summary
	Name     string
	Word     string // the result in a word or two
	Class    string // the CSS class with its colour
	Lead     string // the result in a sentence
	Bad      []history.Verdict
	Checks   []check
	Timeline []lane
	Axis     []string // the labels of the timeline, evenly spaced
	Drawn    []picture
}

// check is a verdict with the visible part of its evidence.
type check struct {
	history.Verdict
	Shown []string
	More  int
}

// picture is a page that a checker drew.
type picture struct{ Name, Page string }

// HTML writes the report of a run as a single HTML file without external references. Pictures from
// checkers are shown in frames that can run scripts, but can't access the page or load anything.
func HTML(w io.Writer, r *history.Result) error {
	s := Summarise(r)
	b := bufio.NewWriter(w)
	return cmp.Or(pageTemplate().Execute(b, newPage(&s, r.Pictures)), b.Flush())
}

func newPage(s *Summary, pictures map[string][]byte) *page {
	p := &page{Summary: s, Name: s.name(), Bad: s.failed(), Timeline: timeline(s)}
	const labels = 7
	for i := range labels {
		p.Axis = append(p.Axis, clock(s.Run.Length.Duration()*time.Duration(i)/(labels-1), s.Run.Length.Duration() < time.Minute))
	}
	switch {
	case s.Held:
		p.Word = "Passed"
		p.Class = "good"
		p.Lead = plural.Long(len(s.Verdicts), "checker") + " found nothing wrong."
		if len(s.Verdicts) > 1 {
			p.Lead = "All " + p.Lead
		}
		if s.Counts.Faults > 0 && s.Counts.Failed+s.Counts.Unknown > 0 {
			p.Lead += " Some writes got an error or no answer, which is expected during faults."
		}
	case s.Inconclusive:
		p.Word = "Inconclusive"
		p.Class = "bad"
		p.Lead = "No checker found a problem, but no fault had an effect. Let the faults last longer, or choose others."
	case len(s.Verdicts) == 0:
		p.Word = "Nothing was checked"
		p.Class = "bad"
		p.Lead = "No checker ran, so this run proves nothing."
	default:
		p.Word = "Failed"
		p.Class = "bad"
		p.Lead = fmt.Sprintf("%d of %s found problems.", len(p.Bad), plural.Long(len(s.Verdicts), "checker"))
	}
	for _, v := range s.Verdicts {
		c := check{Verdict: v, Shown: v.Evidence}
		if len(v.Evidence) > maxShown {
			c.Shown = v.Evidence[:maxShown]
			c.More = len(v.Evidence) - maxShown
		}
		p.Checks = append(p.Checks, c)
	}
	for _, name := range s.Pictures {
		p.Drawn = append(p.Drawn, picture{name, string(pictures[name])})
	}
	return p
}

// What returns a description of the kind of operation, for the page.
func (o Operation) What() string {
	var how []string
	if o.Consistency != "" {
		how = append(how, string(o.Consistency))
	}
	if o.Stream {
		how = append(how, "on a stream")
	}
	if len(how) == 0 {
		return string(o.Kind)
	}
	return string(o.Kind) + ", " + strings.Join(how, ", ")
}

// When returns the start time of the run. A simulation has none.
func (r Run) When() string {
	if r.Began.IsZero() {
		return ""
	}
	return r.Began.UTC().Format(time.DateTime) + " UTC"
}
