// Package mistaken recognises the names that a user means as one place, but that would create another.
//
// Four forms are mistakes: s3: without both slashes, a path on another host as scp names it, a ~ that no shell has
// expanded, and a trailing comment. Callers refuse such a name for a new location. They only warn if the location
// exists, so that an installation that uses it keeps working. A user can insist on a local name with ./.
package mistaken

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	// A scheme or a host has at least two characters, unlike a drive such as C:.
	url    = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]+://`)
	remote = regexp.MustCompile(`^([^/\\:\s]+@\w[\w.-]*|\w[\w.-]+|([^/\\:\s]+@)?\[[0-9A-Fa-f:]+\]):($|\S)`)
	// clock matches a name whose first colon is part of a time, as in backup-10:30.bin.
	clock = regexp.MustCompile(`^[^:\[]*\d:[0-5]\d($|[^\d/])`)
	home  = regexp.MustCompile(`^~($|[/\\])`)
	// A number, as in "Case #12", is no comment.
	comment = regexp.MustCompile(`\s#($|\D)`)
)

// Name is a name that is probably a mistake.
type Name struct {
	// Problem says what is wrong, after the name of a flag or a setting. Remedy says what to write instead, and Insist
	// how to use the name anyway. Insist is "" for a bucket.
	Problem, Remedy, Insist string

	// path is the name. If that has a comment, path ends with the file or folder in which the comment begins.
	path string
}

// Find returns nil if a name has none of the mistaken forms. buckets says whether the caller accepts s3:// locations,
// and explains other URLs itself.
func Find(name string, buckets bool) *Name {
	isURL := url.MatchString(name)
	if isURL && buckets {
		return findInURL(name)
	}
	n := &Name{path: name, Insist: fmt.Sprintf("to use this local name, write %q", "./"+name)}
	isS3 := strings.HasPrefix(strings.ToLower(name), "s3:")
	switch {
	case isS3 && buckets:
		n.Problem = fmt.Sprintf("%q names a local path, since s3: lacks its two slashes", name)
		n.Remedy = "for a bucket, write s3://" + strings.TrimPrefix(name[len("s3:"):], "/")
	case isS3, isURL:
		n.Problem = fmt.Sprintf("%q looks like a bucket or a URL, but only a local path works here", name)
		n.Remedy = "name a place on this host"
	case remote.MatchString(name) && !clock.MatchString(name):
		n.Problem = fmt.Sprintf("%q names a local path, not one on another host", name)
		n.Remedy = "mount the share, and name a path in it"
	case home.MatchString(name):
		n.Problem = fmt.Sprintf("%q is not in your home directory, since no shell has expanded the ~", name)
		n.Remedy = "write the full path"
	default:
		return findInPath(name)
	}
	return n
}

// CommentRemedy is the remedy for a comment that has become part of a value.
const CommentRemedy = "in an environment file such as backup.env, put each comment on a line of its own"

// BeginsComment reports whether a word of a command line is the first of a comment.
func BeginsComment(word string) bool {
	return strings.HasPrefix(word, "#") && comment.MatchString(" "+word)
}

// findInURL quotes only the comment, since the rest may contain a secret.
func findInURL(name string) *Name {
	at := comment.FindStringIndex(name)
	if at == nil {
		return nil
	}
	return commented(name[at[0]:])
}

func commented(text string) *Name {
	problem := fmt.Sprintf("ends with the comment %q, which counts as part of the name", strings.TrimSpace(text))
	return &Name{Problem: problem, Remedy: CommentRemedy}
}

// findInPath finds a comment in a local path. A ./ anywhere before the comment insists, since an absolute path can't
// begin with one.
func findInPath(name string) *Name {
	at := comment.FindStringIndex(name)
	if at == nil {
		return nil
	}
	before := name[:at[0]]
	if strings.Contains("/"+filepath.ToSlash(before), "/./") {
		return nil
	}
	n := commented(name[at[0]:])
	rest, _, _ := strings.Cut(name[at[0]:], "/")
	n.path = before + rest
	parent, _ := filepath.Split(before)
	n.Insist = fmt.Sprintf("to use this name, write %q", parent+"./"+name[len(parent):])
	return n
}

// Exists reports whether a local name is in use, or may be. A relative name is looked up in dir.
func (n *Name) Exists(dir string) bool {
	path := n.path
	if !filepath.IsAbs(path) {
		path = filepath.Join(dir, path)
	}
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// Hint is the advice for a new location.
func (n *Name) Hint() string {
	if n.Insist == "" {
		return n.Remedy
	}
	return n.Remedy + "; " + n.Insist
}

// Warning is the message for a location that exists.
func (n *Name) Warning() string {
	return n.Problem + ". It stays in use, so move its contents before you correct the name: " + n.Hint()
}
