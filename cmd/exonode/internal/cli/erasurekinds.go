package cli

import (
	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/helpers/plural"
)

// PrintErasureKinds prints the most frequent kinds of an erasure's entries.
func PrintErasureKinds(p *Page, kinds []api.ErasureKind) {
	const most = 20
	rows := [][]string{{"WORKSPACE", "KIND", "ENTRIES", "FIRST", "LAST"}}
	for _, k := range kinds[:min(len(kinds), most)] {
		if k.Kind == "" {
			k.Kind = "(you may not read these)"
		}
		rows = append(rows, []string{OrDash(k.Workspace), k.Kind, plural.Grouped(k.Count), TimeText(k.First), TimeText(k.Last)})
	}
	if len(kinds) > 0 {
		p.Table(rows)
	}
	if len(kinds) > most {
		p.Printf("and %d more rows, which -o json has\n", len(kinds)-most)
	}
}
