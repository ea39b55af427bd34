package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/ledger/losses"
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
	if v.Newer > 0 && v.what == "export" { // a backup is expected to be older
		text = fmt.Sprintf("This export is out of date: your trust file knows of %s.\n", plural.Of(v.Newer, "newer entry")) + text
	}
	if v.Retired != nil {
		text = v.Retired.Warning() + "\n" + strings.ReplaceAll(text, "keys that you trust", "those keys")
	}
	if v.Redacted > 0 {
		text += fmt.Sprintf("The content of %s was erased by an operator (redacted), so it could not be checked.\n", plural.Of(v.Redacted, "entry"))
	}
	if v.Expired > 0 {
		text += fmt.Sprintf("The content of %s was erased at the end of its retention period (expired), so it could not be checked.\n", plural.Of(v.Expired, "entry"))
	}
	if v.Lost > 0 {
		text += fmt.Sprintf("The content of %s is lost, as the ledger records, so it could not be checked.\n", plural.Of(v.Lost, "entry"))
	}
	return text
}

// failure is the summary of a chain that has a problem.
func (v *Verification) failure() string {
	switch at := v.Bad.Sequence; {
	case v.Bad.Part == string(verifier.PartCoverage):
		return "The entries are consistent, but not all of them are signed by keys that you trust.\n" +
			"This check doesn't show whether someone rewrote the unsigned ones.\n"
	case v.Bad.Part == string(verifier.PartLost):
		return "Part of this ledger is lost for good, as the ledger records, so it can't be verified as a whole.\n" +
			"This check doesn't show what the lost entries said, or whether the later ones follow the rules.\n"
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
	var causes []string
	if v.Redacted > 0 || v.Lost == 0 {
		causes = append(causes, "redacted")
	}
	if v.Expired > 0 {
		causes = append(causes, "expired")
	}
	if v.Lost > 0 {
		causes = append(causes, "lost")
	}
	return strings.Join(causes, " or ")
}

// NoteLost warns if a copy of the chain lacks payloads because of losses.
func (pr *Printer) NoteLost(count uint64, list chain.Losses) {
	if count > 0 {
		pr.Note("warning: the content of %s is lost, among %s", plural.Of(count, "entry"), losses.Describe(list...))
	}
}

// ExplainLoss is for commands that need all entries. If err is about a lost entry, it adds a hint on what still works.
func ExplainLoss(err error) error {
	from, lost := verifier.ResumesAt(err)
	if !lost {
		return err
	}
	hint := fmt.Sprintf("only the later entries can be saved, and no cluster can be restored from them: run `exonode export --from %d`", from)
	if e, ok := errors.AsType[*api.Error](err); ok {
		e.Hint = hint
		return e
	}
	return Failf("", hint, "%w", err)
}
