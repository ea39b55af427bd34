package cli

import (
	"cmp"
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// ExplainSort improves the error of a command that was given a file of the wrong sort. It keeps the code and the
// exit status. It runs only after a failure, so a wrong guess can't refuse a file that works.
func (pr *Printer) ExplainSort(cmd *cobra.Command, err error) error {
	words := strings.TrimPrefix(cmd.CommandPath(), "exonode ")
	var problem string
	for i, arg := range cmd.Flags().Args() {
		problem = cmp.Or(problem, wrongArgumentFile(words, argumentName(cmd, i), arg))
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		name := "--" + f.Name
		raw := name == "--file" && cmd.Flags().Changed("raw")    // takes any text
		sent := name == "--data" && ExitStatus(err) != ExitUsage // the payload was fine
		if f.Value.String() == f.DefValue || raw || sent {
			return
		}
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, value := range values {
			problem = cmp.Or(problem, wrongFlagFile(words, name, value))
		}
	})
	if problem == "" {
		return err
	}
	var hint string
	if !errors.Is(err, ErrSilent) {
		text, advice := pr.Describe(err)
		hint = strings.TrimSpace(advice + "\ndetails: " + text)
	}
	return WithStatus(ExitStatus(err), Failf(Code(CodeOf(err)), hint, "%s", problem))
}

// argumentName returns the name of a command's argument in its usage line, such as FILE. Arguments beyond the
// line's end have the last name.
func argumentName(cmd *cobra.Command, i int) string {
	usage, _, _ := strings.Cut(cmd.Use, " --")
	names := strings.Fields(usage)
	return strings.Trim(names[min(i+1, len(names)-1)], "[].")
}
