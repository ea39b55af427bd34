package govern

import (
	"context"
	"fmt"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node/server/describe"
)

// This file lets approvers see and decide a token's request together with the requests for roles that it includes.

func asked(r *client.Request) describe.Asked {
	return describe.Asked{Sequence: r.Sequence, Workspace: r.Workspace, Kind: r.Kind, ID: r.ID, Subject: r.Subject, Actor: r.Actor}
}

// addIncluded adds the pending requests that v includes. It goes by their events, and not by the node's word.
func (v *requestView) addIncluded(ctx context.Context, c *client.Client) error {
	for _, seq := range asked(&v.Request).Named() {
		other, err := waitingRequest(ctx, c, seq)
		if api.CodeOf(err) == api.NotFound { // it has ended, or the caller may not see it
			continue
		}
		if err != nil {
			return err
		}
		if other.Event != nil && asked(&v.Request).Includes(asked(&other.Request)) {
			v.Includes = append(v.Includes, other)
		}
	}
	return nil
}

func (v *requestView) printIncluded(p *cli.Page) {
	for _, other := range v.Includes {
		for _, d := range other.details() {
			p.Field(d.Name, fmt.Sprintf("%s (request %d, which is decided with this one)", d.Value, other.Sequence))
		}
	}
}

// withIncluded returns the requests to sign for a decision: each of views, after those that it includes.
func withIncluded(ctx context.Context, a *cli.App, c *client.Client, views []*requestView, d client.Decision) (all []*requestView, _ error) {
	add := func(v *requestView) {
		if !slices.ContainsFunc(all, func(listed *requestView) bool { return listed.Sequence == v.Sequence }) {
			all = append(all, v)
		}
	}
	for _, v := range views {
		for _, other := range v.Includes {
			told, err := c.DescribeRequest(ctx, other.Sequence)
			if err != nil {
				return nil, err
			}
			if d.Approve && told.AwaitsCaller || !d.Approve && told.MayReject {
				if !slices.ContainsFunc(views, func(named *requestView) bool { return named.Sequence == other.Sequence }) {
					other.whole = v
				}
				add(other)
			} else {
				a.Note("request %d includes request %d, which doesn't wait for you: it %s", v.Sequence, other.Sequence, cli.RequestState(&other.Request))
			}
		}
		add(v)
	}
	return all, nil
}

// withoutIncluded returns the requests that approvers must name. It leaves out those that the last one includes, if the
// same people approve them. A node of 0.5.0 lets no request include another.
func withoutIncluded(ctx context.Context, c *client.Client, requests []uint64) []uint64 {
	last, err := c.Request(ctx, requests[len(requests)-1])
	if err != nil {
		return requests
	}
	return slices.DeleteFunc(slices.Clone(requests), func(seq uint64) bool {
		other, err := c.Request(ctx, seq)
		if err != nil || !asked(&last).Includes(asked(&other)) {
			return false
		}
		other.Sequence = last.Sequence
		return cli.ApproveCommandLine(&other) == cli.ApproveCommandLine(&last)
	})
}
