// Package releases lists the released commits, with which every later build stays compatible.
package releases

import (
	_ "embed"
	"slices"
	"strings"
)

//go:embed list.txt
var list string

// All returns the released commits, oldest first.
func All() (commits []string) {
	for line := range strings.Lines(list) {
		words := strings.Fields(line)
		if len(words) > 0 && !strings.HasPrefix(words[0], "#") {
			commits = append(commits, words[0])
		}
	}
	return commits
}

// Since returns a released commit and all later ones. It panics if the commit wasn't released.
func Since(commit string) []string {
	all := All()
	return all[slices.Index(all, commit):]
}
