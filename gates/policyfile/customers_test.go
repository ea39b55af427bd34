package policyfile_test

import (
	"testing"

	"github.com/exonode/exonode/gates/policyfile"
)

func TestCustomersMustNotApproveEachOther(t *testing.T) {
	const (
		teams       = "environment: development\nteams: {acme: [ann, amy], globex: [gus, gil], staff: [sam, sue]}\n"
		byWorkspace = `{what: acme/pay.send, by: acme}, {what: globex/pay.send, by: globex}, `
		byCondition = `{what: pay.send, if: "tenant == 'acme'", by: acme}, {what: pay.send, if: "tenant == 'globex'", by: globex}, `
	)
	for items, refused := range map[string]bool{
		byWorkspace + `{what: chain.redact}`:             true,
		byWorkspace + `{what: system/chain.redact}`:      true,
		byWorkspace + `{what: cluster.promote}`:          true,
		byWorkspace + `{what: app.deploy}`:               true,
		byWorkspace + `{what: "pay.*", if: amount > 10}`: true,
		byCondition + `{what: chain.redact}`:             true,

		byWorkspace + `{what: chain.redact, by: staff}`:     false,
		byWorkspace + `{what: prod/app.deploy}`:             false,
		byWorkspace + `{what: app.deploy, deny: never}`:     false,
		`{what: "prod/*"}, {what: chain.redact}`:            false,
		`{what: pay.send, by: staff}, {what: chain.redact}`: false,
		`{what: prod/pay.x, deny: never}, {what: pay.send}`: false,
	} {
		policy, err := policyfile.Parse([]byte(teams + "protect: [" + items + "]"))
		if err != nil {
			t.Fatalf("%s: %v", items, err)
		}
		if err := policyfile.CheckCustomers(&policy); (err != nil) != refused {
			t.Errorf("%s: got %v, want refused = %t", items, err, refused)
		}
	}
}
