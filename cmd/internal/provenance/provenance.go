// Package provenance tells exonode and exoguard which version and commit they were built from.
package provenance

import (
	"cmp"
	"runtime/debug"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"
)

// Untagged is the version of a commit without a tag. The Makefile reads it.
const Untagged = "0.6.0-dev"

// archived is replaced by git archive with the commit and its tags: see .gitattributes.
const archived = "$Format:%H %D$"

// Source says what a program was built from.
type Source struct{ Version, Commit string }

// Find returns the source of this program. The arguments are what the linker has set, and may be empty.
func Find(version, commit string) Source {
	archive := fromArchive(archived)
	built := fromModule(debug.ReadBuildInfo())
	return Source{
		Version: cmp.Or(version, archive.Version, built.Version, Untagged),
		Commit:  cmp.Or(commit, archive.Commit, built.Commit, "unknown"),
	}
}

// fromArchive reads a text such as "604c80c8 HEAD -> main, tag: v0.3.0".
func fromArchive(text string) (p Source) {
	if strings.HasPrefix(text, "$") { // not an archive
		return p
	}
	p.Commit, text, _ = strings.Cut(text, " ")
	for ref := range strings.SplitSeq(text, ", ") {
		if tag, ok := strings.CutPrefix(ref, "tag: "); ok && semver.IsValid(tag) {
			p.Version = tag[1:]
		}
	}
	return p
}

// fromModule reads what go build records in a checkout, and go install for a module version.
func fromModule(info *debug.BuildInfo, ok bool) (p Source) {
	if !ok {
		return p
	}
	v := info.Main.Version
	if module.IsPseudoVersion(v) {
		p.Commit, _ = module.PseudoVersionRev(v) // can't fail for a pseudo-version
	} else if semver.IsValid(v) && semver.Build(v) != "+dirty" {
		p = Source{Version: v[1:], Commit: v} // go install knows only the tag
	}
	changes := ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			p.Commit = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			changes = "+changes"
		}
	}
	p.Commit += changes
	return p
}
