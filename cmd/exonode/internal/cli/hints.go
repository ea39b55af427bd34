package cli

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/api"
)

// Nodes and shared code write their hints without knowing the command. This file removes the advice to use a flag
// that the running command lacks.

// fitQuotedHint fits a node's hint inside a text that quotes the whole error.
func (pr *Printer) fitQuotedHint(text string, err error) string {
	e, ok := errors.AsType[*api.Error](err)
	if !ok {
		return text
	}
	fitted := *e
	fitted.Hint = fitHint(e.Hint, pr.flags.isOwnOrServers)
	return strings.ReplaceAll(text, e.Error(), fitted.Error())
}

// flagNames has the flags that hints may name. Cobra's own lookup isn't safe for concurrent use. Before a command
// runs, the maps are nil, and every flag counts.
type flagNames struct {
	// own has the running command's flags, and servers those of a node and a relay.
	own, servers map[string]bool
}

func newFlagNames(cmd *cobra.Command) flagNames {
	n := flagNames{own: map[string]bool{}, servers: map[string]bool{}}
	cmd.Flags().VisitAll(func(f *pflag.Flag) { n.own[f.Name] = true })
	for _, c := range cmd.Root().Commands() {
		if c.Name() == "serve" || c.Name() == "relay" {
			c.Flags().VisitAll(func(f *pflag.Flag) { n.servers[f.Name] = true })
		}
	}
	return n
}

func (n flagNames) isOwn(flag string) bool { return n.own == nil || n.own[flag] }

// isOwnOrServers is for the hints of a node or a relay, which may also ask to change their settings.
func (n flagNames) isOwnOrServers(flag string) bool { return n.isOwn(flag) || n.servers[flag] }

var (
	// A hint's pieces of advice end at a semicolon, or before an alternative.
	adviceEnd   = regexp.MustCompile(`; |, or `)
	advisedFlag = regexp.MustCompile("(?:^|[ (`])--([a-z][a-z0-9-]*)")
	// quotation matches other command lines, values, and the lines after the first. Its group is the flag with which
	// a quotation begins.
	quotation = regexp.MustCompile("(`--[a-z0-9-]+)[^`]*`|`[^`]*`|\"[^\"]*\"|\\bexonode [^;]*|(?s:\n.*)")
)

// fitHint removes each piece of advice that names a flag that isn't usable.
func fitHint(hint string, usable func(flag string) bool) string {
	plain := blankQuotations(hint)
	ends := append(adviceEnd.FindAllStringIndex(plain, -1), []int{len(hint), len(hint)})
	var fitted strings.Builder
	start := 0
	separator := ""
	for _, end := range ends {
		flags := advisedFlag.FindAllStringSubmatch(plain[start:end[0]], -1)
		keep := !slices.ContainsFunc(flags, func(match []string) bool { return !usable(match[1]) })
		if keep && fitted.Len() > 0 {
			fitted.WriteString(separator)
		}
		if keep {
			fitted.WriteString(hint[start:end[0]])
		}
		// An alternative must not join the clause before the one that was removed.
		if keep || separator != "; " {
			separator = hint[end[0]:end[1]]
		}
		start = end[1]
	}
	return fitted.String()
}

// blankQuotations replaces quotations with as many spaces, except for a flag at the start of one.
func blankQuotations(text string) string {
	return quotation.ReplaceAllStringFunc(text, func(quoted string) string {
		flag := quotation.FindStringSubmatch(quoted)[1]
		return flag + strings.Repeat(" ", len(quoted)-len(flag))
	})
}
