package submit

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// previewRecords is the number of records that --preview shows.
const previewRecords = 10

// previewedLine is the output of --preview for a record.
type previewedLine struct {
	linePlace
	// Workspace is set if the records choose it.
	Workspace string         `json:"workspace,omitempty"`
	Kind      string         `json:"kind"`
	ID        string         `json:"id"`
	Subject   string         `json:"subject"`
	Actor     string         `json:"actor"`
	Time      string         `json:"time"`
	Error     *cli.ErrorView `json:"error,omitempty"`
}

// preview shows how the first records would be read, and fails if the import would stop before its first entry. It
// needs no cluster, and leaves the file of --resume alone.
func preview(ctx context.Context, a *cli.App, flags submitFlags) error {
	flags.resume = ""
	flags.follow = false
	m, err := flags.raw.mapping(flags.kind, flags.file)
	if err != nil {
		return err
	}
	state, _ := openRun(&flags) // only a file can fail
	in, err := flags.openOnly(ctx, a)
	if err != nil {
		return err
	}
	defer func() { in.Close() }() // snapshot may replace the Closer
	r := &linesRun{a: a, f: &flags, state: state, mapping: m}
	f := new(fit)
	failed := r.eachInput(ctx, in, func(in *eventInput) error { return r.sampleInput(ctx, in, f, previewRecords) })
	if failed == nil && r.failedFiles > 0 {
		failed = cli.ErrSilent
	}
	rows := [][]string{{"LINE", "KIND", "ID", "SUBJECT", "ACTOR", "TIME"}}
	ownWorkspaces := m != nil && m.File().WorkspaceFrom != ""
	if ownWorkspaces {
		rows[0] = slices.Insert(rows[0], 1, "WORKSPACE")
	}
	madeUpIDs := false // an ID derives from the run's random name
	for _, h := range f.first {
		ev := &h.Event
		r.reading = h.file
		v := previewedLine{linePlace: r.placeOf(&h), Kind: ev.Kind, ID: ev.ID, Subject: ev.Subject, Actor: ev.Actor()}
		if ev.ClientTime != 0 {
			v.Time = entryjson.Time(ev.ClientTime)
		}
		place := strings.TrimPrefix(h.file+":"+h.Place(), ":")
		row := []string{place, cli.OrDash(v.Kind), cli.OrDash(v.ID), cli.OrDash(v.Subject), cli.OrDash(v.Actor), cli.OrDash(v.Time)}
		if err := make(firstUses).check(&h, func() []string { return []string{ev.Kind} }); err != nil {
			text, _ := a.Describe(err)
			v.Error = new(a.NewErrorView(err))
			row[5] = "refused: " + text
		}
		if ownWorkspaces {
			if h.Err == nil {
				v.Workspace = ev.Workspace
			}
			row = slices.Insert(row, 1, cli.OrDash(v.Workspace))
		}
		rows = append(rows, row)
		if flags.run == "" && ev.ID == h.Record.ID(state.Run) {
			madeUpIDs = true
		}
		if a.Output == "json" {
			failed = cmp.Or(failed, a.EmitLine(v))
		}
	}
	if a.Output != "json" && len(f.first) > 0 {
		_, err = fmt.Fprint(a.Stdout, cli.Render(func(p *cli.Page) { p.Table(rows) }))
	}
	r.noteExports(ctx)
	warnOfAddresses(ctx, a, f.first)
	for i := range f.first {
		r.warnOfHashedID(ctx, &f.first[i])
	}
	if madeUpIDs {
		a.Note("records without an ID get other IDs in each run, unless you pass --run")
	}
	if err := cmp.Or(failed, err, context.Cause(ctx)); err != nil {
		return err
	}
	if len(f.first) == 0 && r.exports == nil {
		return cli.Failf(cli.CodeFailed, "check the program that writes it", "the input has no events")
	}
	if f.verdict != nil {
		return f.verdict
	}
	a.Note("nothing was submitted: to import the records, omit --preview")
	return nil
}
