package years

import (
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates"
)

// A season's wires exceed a principal's limit of pending requests in its last week, and none of them expires by then.
const (
	seasonWeeks  = 12
	wiresPerWeek = gates.MaxOpenEach/seasonWeeks + 1
)

// wires are a bank's events that need approval. They come in one season per year. The approver looks at them after the
// season, or when told to.
type wires struct {
	idle
	*story
	bank *account
	// season is the week of the current year in which it begins.
	season int
}

func (w *wires) begin() {
	w.bank = &account{name: "bank"}
	by := w.staff.able(platform)
	w.run(by, "grant", "add", w.bank.name, "submitter", "--scope", appsScope)
	w.issue(by, w.bank, 20*365*day)
}

func (w *wires) week() {
	if w.weekOfYear() == 1 {
		w.season = w.between(2, 20)
	}
	switch since := w.weekOfYear() - w.season; {
	case since >= 0 && since < seasonWeeks:
		w.send()
	case since == seasonWeeks:
		w.decideAll()
	}
}

func (w *wires) send() {
	c := w.cluster.connect(w.cluster.entrance, w.bank)
	defer c.Close()
	for range wiresPerWeek {
		event := w.events.next(w.bank.name, "app.wire")
		_, err := c.Append(w.ctx, event)
		if api.CodeOf(err) != api.Escalated && len(w.pending()) == gates.MaxOpenEach {
			w.operator.suffer(harm{
				sort: fullLimit, cause: err, at: w.now(), sender: w.bank.name,
				foretold: func(it item) bool { return it.What == "limit" && it.Principal == w.bank.name },
			})
			_, err = c.Append(w.ctx, event)
		}
		if api.CodeOf(err) != api.Escalated {
			failf("a wire: want a request, got %v", err)
		}
	}
}

func (w *wires) pending() (requests []string) {
	for _, r := range w.cluster.view().Gates().Requests() {
		if r.Actor == w.bank.name {
			requests = append(requests, fmt.Sprint(r.Sequence))
		}
	}
	return requests
}

func (w *wires) decideAll() {
	requests := w.pending()
	if len(requests) == 0 {
		return
	}
	by := w.staff.named(w.staff.able(approver).name)
	w.try(&by.account, append([]string{"request", "approve", "--key-file", by.keyFile, "--yes"}, requests...)...).succeeded()
}
