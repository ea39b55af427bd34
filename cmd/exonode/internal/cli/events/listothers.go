package events

import (
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/records/erasurereport"
	"github.com/exonode/exonode/internal/search/spelling"
)

// othersListed counts the entries of a list by person that are about someone or something else.
type othersListed struct {
	person   *spelling.Person // nil if there is nothing to count
	entries  int
	subjects map[string]bool
}

func newOthersListed(f *chain.Filter) *othersListed {
	o := &othersListed{subjects: make(map[string]bool)}
	if f.Person != "" && f.Others == "" {
		o.person, _ = spelling.NewPerson(strings.Split(f.Person, "\n")) // the node reports a wrong value
	}
	return o
}

func (o *othersListed) add(h *chain.Header) {
	if o.person != nil && erasurereport.AboutOther(o.person, h) {
		o.entries++
		o.subjects[erasurereport.Subject(h)] = true
	}
}

func (o *othersListed) note(a *cli.App) {
	if o.entries > 0 {
		counts := api.ErasureSearch{Others: o.entries, OtherSubjects: len(o.subjects)}
		a.Note("%s; check them with --others only, since a subject may be the person's own ID; --others omit leaves them out", cli.OthersText(counts))
	}
}
