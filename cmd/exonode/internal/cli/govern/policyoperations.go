package govern

import (
	"fmt"
	"strings"

	"github.com/exonode/exonode/gates/operations"
)

// operationsHelp returns the table of operations as paragraphs of a help text. The manual has it from there.
func operationsHelp() string {
	var b strings.Builder
	for _, group := range []struct {
		way     operations.Way
		heading string
	}{
		{operations.Act, "Under protect, these names make an operation wait. The last approval carries it out:"},
		{operations.Guarded, "For these names under protect, the operator repeats the command after the approval. The\n" +
			"operator also needs the role submitter in the workspace " + operations.Workspace + ":"},
		{operations.Vital, "These names belong under approvals:"},
		{operations.Events, "The event's own kind protects these operations:"},
		{operations.Immediate, "No policy can require approval for these operations:"},
	} {
		fmt.Fprintf(&b, "\n\n%s\n", group.heading)
		for _, o := range operations.All() {
			if o.Way == group.way {
				b.WriteString("\n  " + operationLine(o))
			}
		}
	}
	return b.String()
}

func operationLine(o operations.Operation) string {
	switch {
	case o.Way == operations.Immediate:
		return o.Action + ": " + o.Reason
	case o.Way == operations.Events:
		return o.Action
	case o.Arguments != nil:
		return fmt.Sprintf("%-22s %s\n  %-22s conditions read %s", o.Name, o.Action, "", strings.Join(o.Arguments, ", "))
	}
	return fmt.Sprintf("%-22s %s", o.Name, o.Action)
}
