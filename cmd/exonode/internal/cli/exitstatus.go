package cli

import "strings"

// Exit statuses. ExitStatuses says what they mean.
const (
	ExitOK         = 0
	ExitFailure    = 1
	ExitUsage      = 2
	ExitFatal      = 3
	ExitPending    = 4
	ExitIncomplete = 5
	ExitWaiting    = 6
)

// ExitStatuses is the table of exit statuses, for the help and docs/CLI.md. Line breaks are those of the help.
var ExitStatuses = []struct {
	Status  int
	Meaning string
}{
	{ExitOK, "Success."},
	{ExitFailure, "The command failed, or what it checked is wrong."},
	{ExitUsage, "The command line or the configuration is invalid."},
	{ExitFatal, "A node's store failed, and the node stopped at once."},
	{ExitPending, "The result needs attention. Either some nodes are missing or not done (backup,\n" +
		"cluster, debug, redact), there are warnings (check, status), or some access hasn't\n" +
		"ended yet (principal lock-out, token replace)."},
	{ExitIncomplete, "The result is inconclusive. An extract or an audit has nothing wrong, but may lack\n" +
		"something, or a chaos run or test proved nothing."},
	{ExitWaiting, "The change waits for approval, and nothing has failed. The output names the\n" +
		"request. A new token's file is written all the same. exec waits instead."},
	{125, "exec: the command succeeded, but its outcome could not be recorded."},
	{126, "exec: the command was not run, for example because it was denied."},
	{127, "exec: the command was not found."},
	{128, "A status of 128 plus N means that signal N ended the command, such as 130 for Ctrl-C."},
}

// exitStatusHelp prints ExitStatuses for `exonode help exit-status`.
func exitStatusHelp(p *Page) {
	p.Printf("Exit status:\n")
	for _, s := range ExitStatuses {
		p.Printf("  %-3d  %s\n", s.Status, strings.ReplaceAll(s.Meaning, "\n", "\n       "))
	}
	p.Printf("Otherwise, exec returns the status of the command that it runs.")
}
