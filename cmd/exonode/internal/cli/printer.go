package cli

import "io"

// Printer prints a command's results, notes, errors and progress. It knows nothing of clusters, settings or files, so code
// that only prints should take a Printer instead of an App.
//
// The zero value can format errors. Set the streams before you print.
type Printer struct {
	// Stdout gets results. Stderr gets notes, errors and progress.
	Stdout, Stderr io.Writer
	// Output is the format of results and errors. Any value but "json" means text, unless the command itself prints CSV.
	Output string

	// args is the command line, without the program. Messages may quote it, so the printer escapes it in them.
	args []string
	// flags has the flags that hints may name. It is set once the command line is parsed.
	flags flagNames
	// networkHint, if not nil, returns further advice for an error, such as to use a proxy. It returns "" if it has none.
	networkHint func(error) string
}

// begin prepares the printer for a command line. On a terminal, it escapes all further output.
func (pr *Printer) begin(args []string) {
	pr.Stdout = guardTerminal(pr.Stdout)
	pr.Stderr = guardTerminal(pr.Stderr)
	pr.args = args
}

func (pr *Printer) hintForNetwork(err error) string {
	if pr.networkHint == nil {
		return ""
	}
	return pr.networkHint(err)
}
