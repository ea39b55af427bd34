package facts_test

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/gates/facts"
)

func TestMatched(t *testing.T) {
	long := strings.Repeat("é", 100)
	payload := `{"amount":5000,"paths":["/a","/b.key"],"text":"` + long + `x","unresolved":["a\npipe"],"urgent":true,
		"commands":[{"program":"git","flags":["-v"]},{"program":"rm","flags":["-f","-r"]}]}`
	for condition, want := range map[string]string{
		"amount > 1000 && urgent":                                  `amount "5000" (> 1000), urgent "true"`,
		"urgent && amount < 5 || missing || event.kind == 'k'":     `event.kind "k"`,
		"has(amount) && !(amount < 5) && paths.all(p, p != '')":    `any call, and has no exception for amount "5000"`,
		"urgent && amount < 5":                                     "",
		"paths.exists(p, p.endsWith('.key'))":                      `paths "/b.key" (endsWith '.key')`,
		"unresolved.exists(u, u != '')":                            `unresolved "a\npipe"`,
		"text.matches('" + long[:82] + "')":                        `text "` + long + `…"`,
		"text.contains('" + long[:82] + "')":                       `text "` + long + `…" (contains '` + long[:80] + `…')`,
		"urgent && !paths.all(p, p == '/a')":                       `urgent "true", and has no exception for paths "/b.key"`,
		"amount > 1 && !(amount == 7 || paths.exists(p, p == ''))": `amount "5000" (> 1)`,
		"!(urgent && amount < 5 && text == '')":                    `any call, and has no exception for amount "5000"`,

		"commands.exists(c, c.program in ['git', 'rm'] && c.flags == '-r')": `program "rm", flags "-r"`,
	} {
		c, err := facts.Parse(condition)
		if err != nil {
			t.Fatal(err)
		}
		if got := facts.NewReading(&facts.Header{Kind: "k"}, []byte(payload)).Matched(c); got != want {
			t.Errorf("%s: got %s, want %s", condition, got, want)
		}
	}
}
