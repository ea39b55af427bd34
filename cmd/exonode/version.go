package main

import (
	"cmp"
	"runtime/debug"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"
)

// development is the version of a commit without a tag. The Makefile reads it.
const development = "0.2.0-dev"

// archived is replaced by git archive with the commit and its tags: see .gitattributes.
const archived = "$Format:%H %D$"

// The Makefile has the linker set the version and the commit.
var release, revision string

// provenance says which source a binary was built from. Unknown fields are empty.
type provenance struct{ version, commit string }

func version() string {
	return cmp.Or(release, fromArchive(archived).version, fromModule(debug.ReadBuildInfo()).version, development)
}

// build names the commit that the binary was built from.
func build() string {
	return cmp.Or(revision, fromArchive(archived).commit, fromModule(debug.ReadBuildInfo()).commit, "unknown")
}

// fromArchive reads a text such as "604c80c8 HEAD -> main, tag: v0.2.0".
func fromArchive(text string) (p provenance) {
	if strings.HasPrefix(text, "$") { // not an archive
		return p
	}
	p.commit, text, _ = strings.Cut(text, " ")
	for ref := range strings.SplitSeq(text, ", ") {
		if tag, ok := strings.CutPrefix(ref, "tag: "); ok && semver.IsValid(tag) {
			p.version = tag[1:]
		}
	}
	return p
}

// fromModule reads what go build records in a checkout, and go install for a module version.
func fromModule(info *debug.BuildInfo, ok bool) (p provenance) {
	if !ok {
		return p
	}
	v := info.Main.Version
	if module.IsPseudoVersion(v) {
		p.commit, _ = module.PseudoVersionRev(v) // can't fail for a pseudo-version
	} else if semver.IsValid(v) && semver.Build(v) != "+dirty" {
		p = provenance{version: v[1:], commit: v} // go install knows only the tag
	}
	changes := ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			p.commit = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			changes = "+changes"
		}
	}
	p.commit += changes
	return p
}
