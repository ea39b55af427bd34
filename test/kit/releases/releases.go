// Package releases lists the released commits. This build opens the data of all of them, and works with the programs of
// the previous one.
package releases

import (
	_ "embed"
	"strings"
)

//go:embed list.txt
var list string

// All returns the released commits, oldest first. Use it for tests of stored data.
func All() (commits []string) {
	for line := range strings.Lines(list) {
		words := strings.Fields(line)
		if len(words) > 0 && !strings.HasPrefix(words[0], "#") {
			commits = append(commits, words[0])
		}
	}
	return commits
}

// Previous returns the commit of the newest release. Use it for tests that run a released program.
func Previous() string {
	all := All()
	return all[len(all)-1]
}

// PreviousName returns the version of the newest release, such as 0.5.0.
func PreviousName() string {
	_, rest, _ := strings.Cut(list, Previous()+" ")
	name, _, _ := strings.Cut(rest, "\n")
	return name
}
