// Package wording describes requests for people, so that the command line and the webhook say the same.
package wording

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"

	"github.com/exonode/exonode/internal/text/plural"
)

// Needs is what a request still lacks.
type Needs struct {
	// Missing is the minimum number of further approvals.
	Missing int
	// An approver needs one of Roles, and each of Branches must approve.
	Roles, Branches []string
	Teams           []Team
	// Stuck is set if too few people can give the approvals.
	Stuck bool
}

// Team is a number of approvals that some teams still have to give, and who could give them.
type Team struct {
	Teams   []string `json:"teams,omitempty"`
	Missing int      `json:"missing"`
	Who     []string `json:"who"`
	// SignsIn is set if the first of Who signs in, or if Who is empty and people can join by signing in.
	SignsIn bool `json:"signs_in,omitempty"`
}

// String returns a phrase such as "2 approvals by finance (eve, joe, kim)".
func (n Needs) String() string {
	if n.Stuck {
		return n.approvals() + ", but can't be approved: too few people are able to, so tell an operator"
	}
	return n.approvals()
}

func (n Needs) approvals() string {
	var parts []string
	for _, t := range n.Teams {
		text := plural.Of(t.Missing, "approval")
		if len(t.Teams) > 0 {
			text += " by " + strings.Join(t.Teams, " or ")
		}
		nobody := "nobody is eligible"
		if t.SignsIn {
			nobody = "members must sign in first"
		}
		parts = append(parts, text+" ("+cmp.Or(Names(t.Who), nobody)+")")
	}
	if len(parts) == 0 {
		return n.byRole()
	}
	// Missing doesn't say how many approvals the roles must give.
	if len(n.Roles) > 0 {
		parts = append(parts, "approval by "+strings.Join(n.Roles, " or ")+n.branches())
	}
	return strings.Join(parts, ", and ")
}

func (n Needs) byRole() string {
	if n.Missing == 0 {
		return "an approval of branch " + strings.Join(n.Branches, " and one of branch ")
	}
	text := plural.Of(n.Missing, "approval")
	if len(n.Roles) > 0 {
		text += " by " + strings.Join(n.Roles, " or ")
	}
	return text + n.branches()
}

func (n Needs) branches() string {
	if len(n.Branches) == 0 {
		return ""
	}
	return ", of branch " + strings.Join(n.Branches, " and ")
}

// Names lists the first ten principals, and counts the rest.
func Names(names []string) string {
	const most = 10
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}

// Approve returns the command with which a principal approves a request. It uses the file names
// that `exonode init` chooses. Without a principal, it names no files.
func Approve(request uint64, principal string) string {
	command := fmt.Sprintf("exonode request approve %d", request)
	if principal == "" {
		return command
	}
	return fmt.Sprintf("%s --token-file %s.token --key-file %[2]s.key", command, principal)
}

// ApproveSignedIn is Approve for someone who signs in, and so has no token file. The principal is "" if
// nobody has signed in yet.
func ApproveSignedIn(request uint64, principal string) string {
	return fmt.Sprintf("exonode request approve %d --key-file %s.key", request, cmp.Or(principal, "NAME"))
}

// Visible escapes characters that are invisible or would affect the text around them.
func Visible(s string) string {
	s = strings.ToValidUTF8(s, "\uFFFD")
	if !strings.ContainsFunc(s, hidden) {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		if hidden(r) {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// Harmless is like Visible, for whole outputs. It keeps line ends and tabs, and its escapes are valid in JSON.
func Harmless(s string) string {
	s = strings.ToValidUTF8(strings.ReplaceAll(s, "\r\n", "\n"), "\uFFFD")
	unsafe := func(r rune) bool { return r != '\n' && r != '\t' && hidden(r) }
	if !strings.ContainsFunc(s, unsafe) {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		if !unsafe(r) {
			b.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	return b.String()
}

// hidden reports whether a character is unprintable. That includes letters and marks without a
// glyph, such as the Hangul filler.
func hidden(r rune) bool {
	return !unicode.IsPrint(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
}

// Command returns a program and its arguments, quoted for a shell.
func Command(args []string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789%+,-./:=@_"
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = arg
		if arg == "" || strings.Trim(arg, plain) != "" {
			words[i] = "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}

// MaxSummary is how many characters a request's summary keeps if it is shortened. A note about the rest follows them.
// Commands rely on it to tell which summaries are whole, so it must not be raised.
const MaxSummary = 1000
