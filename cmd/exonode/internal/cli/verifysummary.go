package cli

import (
	"fmt"

	"github.com/exonode/exonode/internal/plural"
	"github.com/exonode/exonode/internal/verifier"
)

// summary says in plain words what a verification shows, and what it doesn't. Each sentence has a line.
func (v *Verification) summary() string {
	if v.IsBad() {
		return v.failure()
	}
	const limits = "whether newer entries exist, or whether the events are true.\n"
	all := "All " + plural.Of(v.Size, "entry") + " are"
	if v.Size == 1 {
		all = "The only entry is"
	}
	var text string
	switch {
	case !v.Replayed:
		text = fmt.Sprintf("This part of a ledger, from entry %d on, is consistent in itself.\n", v.From) +
			"This check doesn't show whether it belongs to your ledger, whether it follows the rules, " + limits
	case v.Covered == nil:
		text = all + " consistent with the rest of the ledger and with its rules.\n" +
			"This check doesn't show whether someone rewrote the whole ledger (--trust checks that), " + limits
	case *v.Covered == 0:
		text = all + " consistent with the rest of the ledger and with its rules, but none is signed by keys that you trust.\n" +
			"This check doesn't show whether someone rewrote the whole ledger, " + limits
	case *v.Covered < v.Size:
		text = fmt.Sprintf("%s consistent with the ledger's rules, and the first %d are unchanged since keys that you trust signed them.\n", all, *v.Covered) +
			"This check doesn't show whether someone rewrote the others, " + limits
	default:
		text = all + " consistent with the ledger's rules, and unchanged since signed by keys that you trust.\n" +
			"This check doesn't show " + limits
	}
	if v.Redacted > 0 {
		text += fmt.Sprintf("The content of %s was erased on request (redacted), so it could not be checked.\n", plural.Of(v.Redacted, "entry"))
	}
	if v.Expired > 0 {
		text += fmt.Sprintf("The content of %s was erased at the end of its retention period (expired), so it could not be checked.\n", plural.Of(v.Expired, "entry"))
	}
	return text
}

// failure is the summary of a chain that has a problem.
func (v *Verification) failure() string {
	switch at := v.Bad.Sequence; {
	case v.Bad.Part == string(verifier.PartCoverage):
		return "The entries are consistent, but not all of them are signed by keys that you trust.\n" +
			"This check doesn't show whether someone rewrote the unsigned ones.\n"
	case at == nil:
		return "Don't rely on this copy of the ledger: its files were changed, or are damaged or incomplete.\n" +
			"This check doesn't show whether that was an accident.\n"
	default:
		return fmt.Sprintf("Don't rely on this copy of the ledger: at entry %d, it was changed, is damaged, or breaks its own rules.\n", *at) +
			"This check doesn't show whether that was an accident, and may have stopped at that entry.\n"
	}
}

// erased says why payloads of the chain are gone.
func (v *Verification) erased() string {
	if v.Expired > 0 {
		return "redacted or expired"
	}
	return "redacted"
}
