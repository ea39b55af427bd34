package govern

import (
	"context"
	"fmt"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/server/describe"
)

// erases reports whether a request asks for an erasure.
func erases(r *client.Request) bool {
	return r.Workspace == catalog.SystemWorkspace && r.Kind == catalog.KindChainErase
}

// survey adds the kinds and times of the entries that a pending erasure covers. The node reads every entry for that, so
// call it only for a request that is shown, and with a context that --timeout doesn't limit.
func (v *requestView) survey(ctx context.Context, a *cli.App) {
	if !erases(&v.Request) || v.Event == nil || v.Outcome != nil {
		return
	}
	p, _ := describe.Payload[catalog.ChainErase](v.Kind, []byte(v.Event.Data))
	if p.Count > 10_000 {
		a.Note("reading the %s of request %d", plural.Long(int(p.Count), "entry"), v.Sequence)
	}
	ctx, cancel := context.WithTimeout(ctx, a.Timeout+time.Duration(p.Count)*time.Millisecond)
	defer cancel()
	c, err := a.Connect(ctx)
	if err != nil {
		v.Unsurveyed = err.Error()
		return
	}
	defer c.Close()
	e, err := c.Erasure(ctx, v.Sequence)
	if err != nil {
		v.Unsurveyed = err.Error()
		return
	}
	v.Erasure = &e
}

// printErasure prints the survey of an erasure and its first entries, and says how to see more.
func (v *requestView) printErasure(p *cli.Page) {
	if e := v.Erasure; e != nil {
		if e.Search.Others > 0 {
			p.Field("warning", cli.OthersText(e.Search))
		}
		if e.Search.NearMisses > 0 {
			p.Field("warning", cli.NearMissesText(e.Search))
		}
		for _, r := range e.Remainders {
			p.Field("left", r.Text)
		}
		for _, n := range e.Stays {
			p.Field("stays", "of "+plural.Long(n.Count, "entry")+": "+n.Text)
		}
		for _, n := range e.Retained {
			p.Field("retention", plural.Long(n.Count, "entry")+": "+n.Text)
		}
		for _, n := range e.Left {
			p.Field("not erased", plural.Long(n.Count, "entry")+": "+n.Text)
		}
		if e.Entries == e.ToErase {
			p.Field("kinds", "of these entries:")
		} else {
			p.Field("kinds", "of these entries, and of those that are not to be erased:")
		}
		p.Indent(cli.Render(func(p *cli.Page) { cli.PrintErasureKinds(p, e.Kinds) }))
	} else if v.Unsurveyed != "" {
		p.Field("kinds", "not shown: "+v.Unsurveyed)
	}
	if v.Refers != nil {
		v.Refers.print(p)
	}
	p.Field("see all", fmt.Sprintf("exonode list --erasure %d --limit 0", v.Sequence))
	if v.Outcome != nil {
		p.Field("result", fmt.Sprintf("exonode redact --erasure %d", v.Sequence))
	} else {
		p.Field("note", "the chain keeps the reason for your decision for ever, so leave out the person's name")
	}
}
