package cli

import (
	"cmp"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/text/plural"
)

// PrintErasureKinds prints the most frequent kinds of an erasure's entries.
func PrintErasureKinds(p *Page, kinds []api.ErasureKind) {
	const most = 20
	rows := [][]string{{"WORKSPACE", "KIND", "ENTRIES", "FIRST", "LAST"}}
	if len(kinds) > 0 && !kinds[0].FirstHappened.IsZero() {
		rows[0] = []string{"WORKSPACE", "KIND", "ENTRIES", "HAPPENED FROM", "TO"}
	}
	for _, k := range kinds[:min(len(kinds), most)] {
		if k.Kind == "" {
			k.Kind = "(you may not read these)"
		}
		first := cmp.Or(k.FirstHappened, k.First)
		last := cmp.Or(k.LastHappened, k.Last)
		rows = append(rows, []string{OrDash(k.Workspace), k.Kind, plural.Grouped(k.Count), TimeText(first), TimeText(last)})
	}
	if len(kinds) > 0 {
		p.Table(rows)
	}
	if len(kinds) > most {
		p.Printf("and %d more rows, which -o json has\n", len(kinds)-most)
	}
}

// OthersText says how many entries of a search by person have other subjects.
func OthersText(s api.ErasureSearch) string {
	return "this includes " + plural.Long(s.Others, "entry") + " about someone or something else (" + plural.Long(s.OtherSubjects, "other subject") + ")"
}

// NearMissesText says how many similar spellings a search by person has left out.
func NearMissesText(s api.ErasureSearch) string {
	return "the search left out " + plural.Long(s.NearMisses, "similar spelling") + ", which may mean the same person"
}
