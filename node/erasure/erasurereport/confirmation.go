package erasurereport

import (
	_ "embed"
	"html/template"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/internal/text/plural"
)

//go:embed confirmation.html
var confirmationText string

// confirmation has all that the page may show. Reasons, workspaces and notes can name people, holds and machines.
type confirmation struct {
	Number     uint64
	Now        time.Time
	Verdict    *api.ErasureVerdict
	Remainders []api.ErasureRemainder
	Kinds      []api.ErasureKind
}

// Confirmation returns a printable page for the person who asked for an erasure. The erasure must have a verdict.
func Confirmation(e *api.Erasure, now time.Time) (string, error) {
	page, err := template.New("").Funcs(template.FuncMap{
		"number": plural.Grouped[int],
		"date":   func(t time.Time) string { return t.UTC().Format(dateFormat) },
		"time":   func(t time.Time) string { return t.UTC().Format(dateFormat + ", 15:04 UTC") },
	}).Parse(confirmationText)
	if err != nil {
		return "", err
	}
	var text strings.Builder
	err = page.Execute(&text, confirmation{e.Number(), now, e.Verdict, e.Remainders, withoutWorkspaces(e.Kinds)})
	return text.String(), err
}

// withoutWorkspaces adds up the rows of each kind. The cluster's own kinds, such as requests, share a row without a name.
func withoutWorkspaces(kinds []api.ErasureKind) (rows []api.ErasureKind) {
	for _, k := range kinds {
		if k.Workspace == catalog.SystemWorkspace || k.Kind == "" {
			k = api.ErasureKind{Count: k.Count, Erased: k.Erased}
		}
		k.Workspace = ""
		i := slices.IndexFunc(rows, func(row api.ErasureKind) bool { return row.Kind == k.Kind })
		if i < 0 {
			rows = append(rows, k)
			continue
		}
		row := &rows[i]
		row.Count += k.Count
		row.Erased += k.Erased
		Widen(&row.FirstHappened, &row.LastHappened, k.FirstHappened)
		Widen(&row.FirstHappened, &row.LastHappened, k.LastHappened)
	}
	return rows
}

// Widen makes a period include a time. A period with zero times is empty.
func Widen(first, last *time.Time, at time.Time) {
	if first.IsZero() || at.Before(*first) {
		*first = at
	}
	if at.After(*last) {
		*last = at
	}
}
