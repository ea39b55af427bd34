package govern

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/node/erasure/forecast"
)

// previewDeletion adds what a pending request would delete, unless it is an erasure. --timeout must not limit ctx.
func (v *requestView) previewDeletion(ctx context.Context, a *cli.App) {
	if v.Outcome != nil || !forecast.Previews(v.Workspace, v.Kind) {
		return
	}
	isPeriod := func(d policyfile.Difference) bool { return strings.HasPrefix(d.Path, "retain[") }
	if v.Amends != nil && !slices.ContainsFunc(v.Amends.Changes, isPeriod) {
		return
	}
	v.DeletionPreview, _ = a.PreviewDeletion(ctx, api.DeletionRequest{Request: v.Sequence}) // the preview has the error
}

// addRetention adds how long the policy would keep the target of a redaction, if the node can say that.
func (v *requestView) addRetention(ctx context.Context, c *client.Client) {
	if !gates.ActOf(v.Workspace, v.Kind).Redacts || v.Refers == nil || v.Refers.Entry == nil {
		return
	}
	if cli.CheckRole(ctx, c, cli.EntryReaders()) != nil {
		return
	}
	if r, err := c.EntryRetention(ctx, v.Refers.Entry.Sequence); err == nil {
		v.Retention = &r
	}
}

// unfinishedErasures says what is left to do once a request has released a hold. Each line starts with a newline.
func (v *requestView) unfinishedErasures() string {
	if v.Deletion == nil {
		return ""
	}
	var lines strings.Builder
	for _, offer := range v.Deletion.Offers {
		if erasure := offer.Erasure.RestOf; erasure != 0 {
			fmt.Fprintf(&lines, "\nthe hold is released, but erasure %d is unfinished: an operator can now run `exonode redact --rest-of %[1]d --reason TEXT`", erasure)
		}
	}
	return lines.String()
}

func (v *requestView) printDeletion(p *cli.Page) {
	if v.Retention != nil {
		p.Field("retention", v.Retention.Summary)
	}
	if v.DeletionPreview != (cli.DeletionPreview{}) {
		p.Field("deletes", "if it took effect now:")
		p.Indent(cli.Render(v.DeletionPreview.Print))
	}
}
