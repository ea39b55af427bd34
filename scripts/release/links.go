package main

import (
	"path"
	"regexp"
	"strings"
)

// localLink matches a link to a file, and captures its text and the file.
var localLink = regexp.MustCompile(`\[([^\]]+)\]\(([^)#:\s]+)(?:#[^)]*)?\)`)

// unlink replaces a page's links to files that a release lacks, such as source code, with the file's path in the repository.
func unlink(page string, text []byte, shipped map[string]bool) []byte {
	return localLink.ReplaceAllFunc(text, func(link []byte) []byte {
		parts := localLink.FindSubmatch(link)
		words := string(parts[1])
		target := path.Join(path.Dir(page), string(parts[2]))
		switch {
		case shipped[target]:
			return link
		case strings.Trim(words, "`") == target:
			return []byte("`" + target + "` (in the source code)")
		}
		return []byte(words + " (`" + target + "` in the source code)")
	})
}

// withFolders returns the set of the files and of the folders that contain them.
func withFolders(files []string) map[string]bool {
	set := map[string]bool{}
	for _, name := range files {
		for ; name != "."; name = path.Dir(name) {
			set[name] = true
		}
	}
	return set
}
