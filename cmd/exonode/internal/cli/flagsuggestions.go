package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const (
	// suggestForKey is the annotation with the words for which a flag is suggested.
	suggestForKey = "exonode_suggest_for"
	// maxSuggestions is the number of flags beyond which a command's help is the better answer.
	maxSuggestions = 3
)

// suggestFor is for a flag what cobra.Command.SuggestFor is for a command.
func suggestFor(flags *pflag.FlagSet, name string, words ...string) {
	_ = flags.SetAnnotation(name, suggestForKey, words) // the flag exists
}

// flagHint returns the hint for an error in a command's flags. For an unknown flag, it suggests similar ones.
func flagHint(cmd *cobra.Command, err error) string {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return seeHelp(cmd)
	}
	var similar []string
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && resembles(f, unknown.GetSpecifiedName()) {
			similar = append(similar, "--"+f.Name)
		}
	})
	if len(similar) == 0 || len(similar) > maxSuggestions {
		return seeHelp(cmd)
	}
	return "did you mean " + strings.Join(similar, " or ") + "?"
}

// resembles reports whether a user who typed --word may mean a flag. For example, --data may mean --data-dir, and --file may
// mean any flag whose value is a file.
func resembles(f *pflag.Flag, word string) bool {
	valueName, _ := pflag.UnquoteUsage(f)
	return abbreviates(word, f.Name) || word == valueName || slices.Contains(f.Annotations[suggestForKey], word)
}

// abbreviates reports whether a name begins with a word, and has further words.
func abbreviates(word, name string) bool { return strings.HasPrefix(name, word+"-") }
