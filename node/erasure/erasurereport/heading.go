package erasurereport

import (
	"html"
	"regexp"
	"strings"
)

// MaxHeading is the most characters in a title, and in a reference.
const MaxHeading = 200

// Heading is what an officer types above a confirmation. It may name the person, so callers add it themselves, and send it to no
// node. The console does so in letter.js.
type Heading struct{ Title, Reference string }

var titleElement = regexp.MustCompile(`<title>[^<]*</title>`)

// AddTo returns a confirmation with the heading.
func (h Heading) AddTo(page string) string {
	title := html.EscapeString(strings.TrimSpace(h.Title))
	reference := html.EscapeString(strings.TrimSpace(h.Reference))
	lines := ""
	if title != "" {
		page = titleElement.ReplaceAllLiteralString(page, "<title>"+title+"</title>")
		lines += `<h1 dir="auto">` + title + "</h1>"
	}
	if reference != "" {
		lines += "<p>Reference: <bdi>" + reference + "</bdi></p>"
	}
	if lines == "" {
		return page
	}
	return strings.Replace(page, "<header>", "<hgroup>"+lines+"</hgroup><header>", 1)
}
