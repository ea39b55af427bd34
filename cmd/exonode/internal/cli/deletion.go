package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/text/plural"
)

// countTime is how long a node may count per entry of its chain, in addition to --timeout.
const countTime = 50 * time.Microsecond

// DeletionPreview says what a change would delete, or why that is unknown. Embed it in a command's result. The zero
// value stands for a change that can't delete anything.
type DeletionPreview struct {
	Deletion *api.Deletion `json:"deletion,omitempty"`
	Unknown  string        `json:"deletion_unknown,omitempty"`
}

// PreviewDeletion asks a node what a change would delete. --timeout must not limit ctx. After an error, the preview
// says that the answer is unknown, so a command can show it and go on.
func (a *App) PreviewDeletion(ctx context.Context, r api.DeletionRequest) (DeletionPreview, error) {
	d, err := a.askDeletion(ctx, r)
	switch {
	case err != nil:
		return DeletionPreview{Unknown: err.Error()}, err
	case d.Unaffected:
		return DeletionPreview{}, nil
	}
	return DeletionPreview{Deletion: &d}, nil
}

func (a *App) askDeletion(ctx context.Context, r api.DeletionRequest) (api.Deletion, error) {
	soon, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	c, err := a.Connect(soon)
	if err != nil {
		return api.Deletion{}, err
	}
	defer c.Close()
	head, err := c.Head(soon)
	if err != nil {
		return api.Deletion{}, err
	}
	ctx, cancel = context.WithTimeout(ctx, a.Timeout+time.Duration(head.Size)*countTime)
	defer cancel()
	return c.PreviewDeletion(ctx, r)
}

// Deletes reports whether the change would delete payloads at once, or may do so.
func (v DeletionPreview) Deletes() bool {
	return v.Unknown != "" || v.Deletion != nil && v.Deletion.Payloads > 0
}

// AddTo adds the preview to a command's JSON result, and returns that.
func (v DeletionPreview) AddTo(result map[string]any) map[string]any {
	if v.Deletion != nil {
		result["deletion"] = v.Deletion
	}
	if v.Unknown != "" {
		result["deletion_unknown"] = v.Unknown
	}
	return result
}

// NoteDeletion prints a preview to standard error, before a command makes the change.
func (pr *Printer) NoteDeletion(v DeletionPreview) {
	fmt.Fprint(pr.Stderr, Render(v.Print))
}

// Print prints the preview.
func (v DeletionPreview) Print(p *Page) {
	if v.Unknown != "" {
		p.Printf("warning: this may delete payloads for good, and their number is unknown: %s\n", Visible(v.Unknown))
	}
	d := v.Deletion
	if d == nil {
		return
	}
	p.Printf("%s\n", Visible(d.Summary))
	printPeriods(p, d.Periods)
	PrintErasureKinds(p, d.Kinds)
	for _, note := range d.Notes {
		p.Printf("%s\n", Visible(note))
	}
	PrintOffers(p, d.Offers)
	for _, warning := range d.Warnings {
		p.Printf("warning: %s\n", Visible(warning))
	}
}

func printPeriods(p *Page, periods []api.RetentionPeriod) {
	if len(periods) == 0 {
		return
	}
	rows := [][]string{{"WHAT", "KEPT FOR", "AT ONCE", "LATER", "HELD", "NEEDED"}}
	for _, r := range periods {
		rows = append(rows, []string{r.What, r.For, plural.Grouped(r.Payloads), plural.Grouped(r.Later), plural.Grouped(r.Held), plural.Grouped(r.Needed)})
	}
	p.Table(rows)
}

// PrintOffers prints each offer with the command that takes it up.
func PrintOffers(p *Page, offers []api.ErasureOffer) {
	for _, offer := range offers {
		p.Printf("%s\n", Visible(offer.Text))
		p.Indent(Quoted(erasureCommand(offer.Erasure)))
	}
}

// erasureCommand returns the command line that asks for an erasure.
func erasureCommand(r api.ErasureRequest) []string {
	args := []string{"exonode", "redact"}
	if r.RestOf != 0 {
		args = append(args, "--rest-of", fmt.Sprint(r.RestOf))
	}
	for _, field := range api.FilterFields() {
		if value, ok := r.Selection[field.Name]; ok {
			args = append(args, "--"+field.Flag, value)
		}
	}
	if to, ok := r.Selection["to"]; ok {
		args = append(args, "--to", to)
	}
	return append(args, "--reason", r.Reason)
}
