package govern

import (
	"context"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
)

// previewAmendment asks a node what a policy would delete, if its periods differ from those in force.
func previewAmendment(ctx context.Context, a *cli.App, now, next *gates.Policy) cli.DeletionPreview {
	if slices.Equal(now.Retain, next.Retain) {
		return cli.DeletionPreview{}
	}
	preview, _ := a.PreviewDeletion(ctx, api.DeletionRequest{Policy: string(next.Encode())}) // the preview has the error
	return preview
}

// warnOfMinutes prints the warnings about periods in minutes, unless the preview has as many. A node doesn't see
// how the file wrote a period: 120m reaches it as 2 hours.
func warnOfMinutes(pr *cli.Printer, preview cli.DeletionPreview, warnings []string) {
	if preview.Deletion != nil && len(preview.Deletion.Warnings) >= len(warnings) {
		return
	}
	for _, warning := range warnings {
		pr.Note("warning: %s", warning)
	}
}

// confirmMinutes warns about periods in minutes. On a terminal, it also asks whether they are meant.
func confirmMinutes(a *cli.App, yes bool, preview cli.DeletionPreview, warnings []string) error {
	warnOfMinutes(&a.Printer, preview, warnings)
	if len(warnings) == 0 || !cli.IsTerminal(a.Stdin) {
		return nil
	}
	return a.Confirm(yes, "Do you mean minutes, and not months?")
}
