package cli

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// OffsetMark marks arguments that start with a dash but aren't flags. No argument of a process
// can contain it.
const OffsetMark = "\x00"

// offset matches a negative duration. No flag starts with a digit.
var offset = regexp.MustCompile(`^-\.?[0-9]`)

// keepOffsets marks negative offsets of `chaos clock`, such as -5s, which the parser would take for
// flags. Flags may appear before, between and after them.
func keepOffsets(root *cobra.Command, args []string) []string {
	cmd, _, err := root.Find(args)
	if err != nil || cmd.CommandPath() != "exonode chaos clock" {
		return args
	}
	args = slices.Clone(args)
	for i, arg := range args {
		if arg == "--" {
			break
		}
		if offset.MatchString(arg) && (i == 0 || !wantsValue(cmd, args[i-1])) {
			args[i] = OffsetMark + arg
		}
	}
	return args
}

// wantsValue reports whether a word is a flag whose value is the next one.
func wantsValue(cmd *cobra.Command, arg string) bool {
	var f *pflag.Flag
	if name, long := strings.CutPrefix(arg, "--"); long {
		f = cmd.Flag(name)
	} else if len(arg) == 2 && arg[0] == '-' {
		f = cmd.InheritedFlags().ShorthandLookup(arg[1:])
	}
	return f != nil && f.NoOptDefVal == ""
}
