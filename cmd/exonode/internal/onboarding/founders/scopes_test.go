package founders

import (
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
)

func TestMembersReadWhatTheyApprove(t *testing.T) {
	const (
		teams      = "environment: development\nteams: {acme: [ann, amy], audit: [ann, gus], globex: [gus, gil]}\n"
		globex     = `{what: "globex/*", by: globex}, `
		everything = "team acme, team audit, submitter, reader"
		nothing    = "team acme, team audit"
		of         = ", submitter and reader of "
	)
	for items, want := range map[string]string{
		`{what: app.deploy, by: globex}`:                                       everything,
		`{what: app.deploy, by: acme}, {what: system/chain.redact, by: audit}`: everything,
		globex + `{what: "*", by: audit}`:                                      everything,

		globex + `{what: "acme/*", by: acme}`:                                  nothing + of + "workspace=acme",
		globex + `{what: "acme/*"}`:                                            nothing + of + "workspace=acme",
		globex + `{what: "acme/pay.*", by: acme}`:                              nothing + of + "workspace=acme kind=pay",
		globex + `{what: "acme/pay.*", by: acme}, {what: "acme/*", by: audit}`: nothing + of + "workspace=acme",
		globex + `{what: "acme/pay.*", by: acme}, {what: "pay.*", by: audit}`:  nothing + of + "kind=pay",
		globex + `{what: "acme/*", by: acme}, {what: app.deploy, by: audit}`:   nothing + of + "workspace=acme" + of + "kind=app.deploy",

		globex + `{what: app.deploy}`:                                   nothing,
		globex + `{what: chain.redact, by: acme}`:                       nothing,
		globex + `{what: "acme/*", deny: never}`:                        nothing,
		`{what: app.deploy, if: "event.workspace == 'acme'", by: acme}`: nothing,

		`{what: app.deploy, if: "event['workspace'] == 'acme'", by: acme}`:        nothing,
		globex + `{what: app.deploy, if: "event.source == 'acme-app'", by: acme}`: nothing,
		globex + `{what: "acme/*", if: amount > 1, by: acme}`:                     nothing + of + "workspace=acme",

		`{what: a.b, if: tenant == 1, by: acme}, {what: a.b, if: tenant == 2, by: globex}`: nothing,
		`{what: a.b, if: tenant == 1, by: acme}, {what: a.b, if: tenant == 2, by: acme}`:   everything,
		`{what: a.b, if: "note == 'event.workspace'", by: acme}`:                           everything,
		`{what: pay.send}, {what: prod/pay.x, deny: never}`:                                everything,
	} {
		policy := compile(t, teams+"protect: ["+items+"]")
		all := For(policy, false, nil)
		ann := all[slices.Index(names(all), "ann")]
		if got := RolesOf(ann); got != want {
			t.Errorf("%s: got %q, want %q", items, got, want)
		}
		g := fsm.Genesis{
			Format: fsm.GenesisFormat, ChainID: chain.ID{1}, ClusterName: "test", Created: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC),
			Environment: string(policy.Environment), Policy: policy.Encode(),
		}
		if _, err := AddToGenesis(&g, all); err != nil {
			t.Fatal(err)
		}
		if _, err := g.Encode(); err != nil {
			t.Errorf("%s: %v", items, err)
		}
	}
}
