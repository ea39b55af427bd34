package server

import (
	"context"
	"net/http"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/internal/runout"
)

// mostWarnings limits the warnings of one response, since proxies limit its headers.
const mostWarnings = 3

// seesPeople reports whether the caller may learn who has which tokens and roles, in the whole cluster.
func (g *guarded) seesPeople(ctx context.Context) bool {
	return g.visibility(ctx).governs() && !g.limited(ctx)
}

// watchingDuties returns a function for the end of an act that is about to begin. That adds a warning to the response for each
// duty that the act has put in danger. Nothing is computed before the act, since a revocation must not wait.
func (g *guarded) watchingDuties(ctx context.Context) (warn func(response http.Header)) {
	upkeep, ok := g.Node.(nodeapi.Upkeeper)
	if !ok || g.access.Open() {
		return func(http.Header) {}
	}
	before := g.View().Gates()
	return func(response http.Header) {
		if g.View().Gates().Revision() == before.Revision() {
			return
		}
		items := upkeep.Consequences(ctx, before)
		if !g.seesPeople(ctx) {
			items = runout.Nameless(items)
		}
		for _, item := range items[:min(len(items), mostWarnings)] {
			response.Add(api.WarningHeader, headerText(item.Problem+". "+item.Remedy))
		}
	}
}

// headerText returns a text in printable ASCII, of a length that proxies accept.
func headerText(text string) string {
	const most = 1000
	plain := strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, text)
	if len(plain) > most {
		return plain[:most] + "... `exonode status` has the rest."
	}
	return plain
}

// roster returns who can approve requests in a state, and whether the node knows that.
func (g *guarded) roster(state gates.State) (runout.Roster, bool) {
	upkeep, ok := g.Node.(nodeapi.Upkeeper)
	if !ok {
		return runout.Roster{}, false
	}
	return upkeep.Roster(state), true
}
