// Command exoguard asks an Exonode cluster before an AI agent's tool runs, and records the outcome. It is
// separate from exonode because it starts once per tool call. Its code is in the folder internal.
package main

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/exonode/exonode/cmd/internal/provenance"
)

// The Makefile has the linker set the version and the commit.
var release, revision string

// command is a subcommand. Each adds itself to commands, in its own file.
type command struct {
	// usage is its form, such as "hook HOST", and summary says what it does.
	usage, summary string
	// run gets the arguments after the command's name, and returns the exit status. It handles signals itself.
	run func(args []string, stdin io.Reader, stdout, stderr io.Writer) int
}

var commands = map[string]command{}

func main() { os.Exit(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr)) }

func run(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	if len(args) == 0 {
		usage(stderr)
		return 2
	}
	switch name := args[0]; name {
	case "help", "-h", "--help":
		if len(args) > 1 && commands[args[1]].run != nil {
			return commands[args[1]].run([]string{"--help"}, stdin, stdout, stderr)
		}
		usage(stdout)
	case "version", "--version":
		built := provenance.Find(release, revision)
		fmt.Fprintf(stdout, "exoguard %s (%s)\n", built.Version, built.Commit)
	default:
		if c, ok := commands[name]; ok {
			return c.run(args[1:], stdin, stdout, stderr)
		}
		fmt.Fprintf(stderr, "exoguard: there is no command %q\n\n", name)
		usage(stderr)
		return 2 // in a hook's settings, this status blocks the call
	}
	return 0
}

func usage(w io.Writer) {
	fmt.Fprint(w, "exoguard asks an Exonode cluster before an AI agent's tool runs, and records the outcome.\n\nCommands:\n")
	for _, name := range slices.Sorted(maps.Keys(commands)) {
		fmt.Fprintf(w, "  %-18s %s\n", commands[name].usage, commands[name].summary)
	}
	fmt.Fprintf(w, "  %-18s %s\n\n`exoguard COMMAND --help` lists a command's flags.\n", "version", "Print the version")
}
