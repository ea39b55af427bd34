package events

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node/erasure/erasurereport"
	"github.com/exonode/exonode/node/erasure/spelling"
)

// othersListed counts the entries of a list by person that are about someone or something else.
type othersListed struct {
	person  *spelling.Person // nil if there is nothing to count
	entries int
	// subjects counts the entries in which the subject may be the person's own ID. That can be 0.
	subjects map[string]int
}

func newOthersListed(f *chain.Filter) *othersListed {
	o := &othersListed{subjects: make(map[string]int)}
	if f.Person != "" && f.Others == "" {
		o.person, _ = spelling.NewPerson(strings.Split(f.Person, "\n")) // the node reports a wrong value
	}
	return o
}

func (o *othersListed) add(h *chain.Header) {
	if o.person == nil || !erasurereport.AboutOther(o.person, h) {
		return
	}
	o.entries++
	candidates := 1
	if erasurereport.ActedBy(o.person, h) {
		candidates = 0
	}
	o.subjects[erasurereport.Subject(h)] += candidates
}

func (o *othersListed) note(a *cli.App) {
	if o.entries == 0 {
		return
	}
	counts := api.ErasureSearch{Others: o.entries, OtherSubjects: len(o.subjects)}
	a.Note("%s; check them with --others only, since a subject may be the person's own ID; --others omit leaves them out", cli.OthersText(counts))
	common := slices.SortedFunc(maps.Keys(o.subjects), func(a, b string) int {
		return cmp.Or(o.subjects[b]-o.subjects[a], cmp.Compare(a, b))
	})
	common = slices.DeleteFunc(common, func(subject string) bool { return o.subjects[subject] == 0 })
	if len(common) > 0 {
		a.Note("%s", commonSubjectsText(common[:min(len(common), 3)]))
	}
}

// commonSubjectsText names the most frequent subjects that a search by person doesn't match.
func commonSubjectsText(subjects []string) string {
	return "most often: " + cli.Visible(strings.Join(subjects, ", ")) + "; if one is this person, add it with --person"
}
