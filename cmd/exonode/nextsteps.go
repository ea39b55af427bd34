package main

import (
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
)

// printNextSteps shows how to submit an event that a policy protects, and how to approve it. dir has
// the founders' credentials.
func printNextSteps(p *page, policy *gates.Policy, dir string, founders []founder) {
	file := func(name, extension string) string { return filepath.Join(dir, name+extension) }
	i := slices.IndexFunc(founders, func(f founder) bool { return f.name == "submitter" && f.has(gates.Submitter) })
	if i < 0 {
		i = slices.IndexFunc(founders, func(f founder) bool { return f.has(gates.Submitter) && !f.signsIn })
	}
	if i < 0 || len(policy.Protect) == 0 {
		return
	}
	requester := founders[i].name
	item, event := sampleEvent(policy)
	p.printf("\nSubmit an event that needs approval. The response names its request:\n\n  %s\n",
		quoted(slices.Concat([]string{"exonode", "submit"}, event, []string{"--token-file", file(requester, ".token")})))
	p.printf("\nApprove it, with the request's number in place of REQUEST:\n\n")
	missing := item.Approvals
	for _, f := range slices.Concat(founders[i+1:], founders[:i]) {
		if missing == 0 || !f.approves(item) {
			continue
		}
		missing--
		if f.signsIn {
			p.printf("  exonode login && exonode key new %s.key && exonode key register %[1]s.key\n", f.name)
			p.printf("  exonode request approve REQUEST --key-file %s.key\n", f.name)
		} else {
			p.printf("  exonode request approve REQUEST %s\n", quoted([]string{"--token-file", file(f.name, ".token"), "--key-file", file(f.name, ".key")}))
		}
	}
}

// threshold matches a condition such as "amount > 1000", also before "||".
var threshold = regexp.MustCompile(`^(\w+) *>=? *(\d{1,9})( *\|\||$)`)

// sampleEvent returns an item of the protect list, and the flags of submit for an event that it selects.
// Built-in kinds require certain fields, so the flags have placeholders unless the policy has a kind of its own.
func sampleEvent(policy *gates.Policy) (gates.Protection, []string) {
	for _, item := range policy.Protect {
		workspace, _ := item.Selects()
		for _, kind := range policy.Declared() {
			if _, builtIn := catalog.Lookup(kind); builtIn || !item.Matches(workspace, kind) {
				continue
			}
			flags := []string{"--kind", strings.Replace(kind, "*", "example", 1)}
			if workspace != "" {
				flags = append(flags, "--workspace", workspace)
			}
			if m := threshold.FindStringSubmatch(item.If); m != nil { // otherwise, the missing facts require approval
				limit, _ := strconv.Atoi(m[2]) // at most nine digits
				flags = append(flags, "--data", `{"`+m[1]+`":`+strconv.Itoa(limit+1)+`}`)
			}
			return item, flags
		}
	}
	flags := []string{"--kind", "KIND", "--data", "JSON"}
	if workspace, _ := policy.Protect[0].Selects(); workspace != "" {
		flags = append(flags, "--workspace", workspace)
	}
	return policy.Protect[0], flags
}
