package cluster

import (
	"regexp"
	"slices"
	"strings"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
)

// screenLines is the length to which the status shortens itself if it has items.
const screenLines = 24

// dispensable matches the lines of facts that make room for items, in that order. They have nothing to report, or an
// item reports it.
var dispensable = []string{
	`chain    .*`, `busiest  .*`, `space    .*`, `archive  .*`, `rules    version \d+`, `waiting  0 requests, 0 reviews .*`, `standby  .*`, `forward  .*`,
}

// printOnScreen prints the items and then the facts, below the summary's line.
func printOnScreen(p *cli.Page, items []health.Item, facts string) {
	room := func() int { return screenLines - 1 - strings.Count(facts, "\n") }
	needed := 1 + linesOf(items, len(items), len(items))
	for _, line := range dispensable {
		if len(items) > 0 && room() < needed {
			facts = regexp.MustCompile(`(?m)^`+line+`\n(?: .*\n)*`).ReplaceAllString(facts, "")
		}
	}
	printItems(p, items, room())
	p.Printf("%s", facts)
}

func printHeadline(p *cli.Page, label string, problem health.Problem) {
	p.Printf("%s: %s [%s]\n", label, cli.Visible(problem.Text), cli.Visible(string(problem.Code)))
}

func printProblem(p *cli.Page, problem health.Problem) {
	p.Printf("\n")
	printHeadline(p, string(problem.Severity), problem)
	printRemedy(p, problem.Remedy)
}

func printRemedy(p *cli.Page, remedy string) {
	if remedy != "" {
		p.Printf("  %s\n", cli.Visible(remedy))
	}
}

// printItems prints the items in at most some lines, if that is possible. Later items lose their remedies first, and
// then share one line. The first one always has its remedy.
func printItems(p *cli.Page, items []health.Item, room int) {
	if len(items) == 0 {
		return
	}
	spaced := linesOf(items, len(items), len(items))+len(items) <= room
	shown, advised := len(items), len(items)
	for !spaced && 1+linesOf(items, shown, advised) > room && shown > 1 {
		if advised > 1 {
			advised--
		} else {
			shown--
		}
	}
	for i, item := range items[:shown] {
		if spaced || i == 0 {
			p.Printf("\n")
		}
		printHeadline(p, labelOf(item), item.Problem)
		if i < advised {
			printRemedy(p, item.Remedy)
		}
	}
	if advised < len(items) {
		p.Printf("%s\n", omitted(items[shown:]))
	}
}

// linesOf counts the lines of the first shown items, of which the first advised have their remedies.
func linesOf(items []health.Item, shown, advised int) int {
	lines := shown
	for _, item := range items[:advised] {
		if item.Remedy != "" {
			lines++
		}
	}
	if advised < len(items) {
		lines++
	}
	return lines
}

func labelOf(item health.Item) string {
	switch {
	case item.Now:
		return "refusing now"
	case item.Past:
		return "earlier"
	}
	return string(item.Severity)
}

// omitted returns the line that stands for the remedies and items that didn't fit.
func omitted(items []health.Item) string {
	if len(items) == 0 {
		return "`exonode status --details` has all remedies."
	}
	var codes []string
	for _, item := range items {
		if code := cli.Visible(string(item.Code)); !slices.Contains(codes, code) {
			codes = append(codes, code)
		}
	}
	return "`exonode status --details` has all remedies, and " + plural.Of(len(items), "further item") + " [" + strings.Join(codes, "] [") + "]"
}
