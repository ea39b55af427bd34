package main

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/cpuguy83/go-md2man/v2/md2man"
)

// documents returns the files that accompany the binary: those of the repository, at the same paths, so that the links
// between them work. Users of the API get its descriptions too. Man pages are in man1/.
func (r release) documents() (files []file, err error) {
	list, err := exec.Command("git", "ls-files", "-z", "LICENSE", ":(glob)*.md", "docs", "deploy",
		"node/server/openapi.yaml", ":(glob)api/exonode/v1/*.proto", ":(glob)examples/*.yaml").Output()
	if err != nil {
		return nil, fmt.Errorf("list the documents with git: %w", err)
	}
	names := strings.Split(strings.TrimSuffix(string(list), "\x00"), "\x00")
	shipped := withFolders(names)
	for _, name := range names {
		data, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		if strings.HasPrefix(name, "deploy/") {
			data = imageName.ReplaceAllLiteral(data, []byte(r.imageTag()))
		}
		if strings.HasSuffix(name, ".md") {
			data = unlink(name, data, shipped)
		}
		files = append(files, file{name: name, mode: 0o644, data: data})
	}
	reference, err := os.ReadFile("docs/CLI.md")
	if err != nil {
		return nil, err
	}
	return append(files, r.manPages(string(reference))...), nil
}

// imageName matches the image that the deployment files name.
var imageName = regexp.MustCompile(`\bexonode:\d+\.\d+\.\d+(-dev)?\b`)

// A man page can't follow links, and doesn't wrap the cells of a table.
var (
	link      = regexp.MustCompile(`\[([^\]]+)\]\([^)]+\)`)
	tableHead = regexp.MustCompile(`(?m)^\|.*\n\| ---.*\n`)
	tableRow  = regexp.MustCompile(`(?m)^\| (.*?) \| (.*) \|$`)
)

// manPages splits the command-line reference into exonode(1) and one page per command, which
// includes its subcommands.
func (r release) manPages(reference string) (files []file) {
	reference = tableRow.ReplaceAllString(tableHead.ReplaceAllString(reference, ""), "- $1: $2")
	sections := strings.Split(link.ReplaceAllString(reference, "$1"), "\n## ")
	_, introduction, _ := strings.Cut(sections[0], "-->")
	general := "# NAME\n\nexonode - tamper-evident audit ledger\n\n# DESCRIPTION" + introduction
	pages := map[string]string{}
	for _, section := range sections[1:] {
		title, text, _ := strings.Cut(section, "\n")
		words := strings.Fields(title)
		if words[0] != "exonode" {
			general += "\n# " + strings.ToUpper(title) + "\n" + text
			continue
		}
		name := "exonode-" + words[1]
		if pages[name] == "" {
			pages[name] = fmt.Sprintf("# NAME\n\n%s - the %s command of Exonode\n\n# DESCRIPTION\n", name, words[1])
		}
		pages[name] += "\n### " + section
	}
	commands := slices.Sorted(maps.Keys(pages))
	page := func(name, text, seeAlso string) {
		text = fmt.Sprintf("%s 1 %q %q\n===\n\n%s\n# SEE ALSO\n\n%s\n", strings.ToUpper(name), r.time.Format(time.DateOnly), "Exonode "+r.version, text, seeAlso)
		files = append(files, file{name: "man1/" + name + ".1", mode: 0o644, data: md2man.Render([]byte(text))})
	}
	page("exonode", general, strings.Join(commands, "(1), ")+"(1)")
	for _, name := range commands {
		page(name, pages[name], "exonode(1) describes filters, shared flags, settings and exit statuses.")
	}
	return files
}
