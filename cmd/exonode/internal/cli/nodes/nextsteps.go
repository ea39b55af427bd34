package nodes

import (
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/founders"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
)

// printNextSteps shows how to submit an event that a policy protects, and how to approve it. Without a
// protect list, it shows how to register a kind instead. dir has the founders' credentials.
func printNextSteps(p *cli.Page, policy *gates.Policy, dir string, principals []founders.Founder) {
	file := func(name, extension string) string { return filepath.Join(dir, name+extension) }
	i := slices.IndexFunc(principals, func(f founders.Founder) bool { return f.Name == "submitter" && f.Has(gates.Submitter) })
	if i < 0 {
		i = slices.IndexFunc(principals, func(f founders.Founder) bool { return f.Has(gates.Submitter) && !f.SignsIn })
	}
	items := slices.DeleteFunc(slices.Clone(policy.Asking()), func(x gates.Protection) bool {
		_, kind := x.Selects()
		return isOperation(kind)
	})
	if i < 0 || founders.NeedsPeople(policy) && len(items) == 0 {
		return
	}
	first := "Register your kinds of events, which needs approval once"
	command := []string{"exonode", "catalog", "register", "order.*"}
	item := gates.Protection{Approvals: 1}
	if len(items) > 0 {
		item, command = sampleEvent(policy, items)
		first = "Submit an event that needs approval"
		command = append([]string{"exonode", "submit"}, command...)
	}
	p.Printf("\n%s. The response names its request:\n\n  %s\n", first, cli.Quoted(append(command, "--token-file", file(principals[i].Name, ".token"))))
	p.Printf("\nApprove it, with the request's number in place of REQUEST:\n\n")
	missing := item.Approvals
	for _, f := range slices.Concat(principals[i+1:], principals[:i]) {
		if missing == 0 || !f.Approves(item) {
			continue
		}
		missing--
		if f.SignsIn {
			p.Printf("  exonode login && exonode key new %s.key && exonode key register %[1]s.key\n", f.Name)
			p.Printf("  exonode request approve REQUEST --key-file %s.key\n", f.Name)
		} else {
			p.Printf("  exonode request approve REQUEST %s\n", cli.Quoted([]string{"--token-file", file(f.Name, ".token"), "--key-file", file(f.Name, ".key")}))
		}
	}
	if len(items) == 0 {
		p.Printf("\nYour application can then submit events, and they don't wait:\n\n  exonode submit --kind order.placed %s\n",
			cli.Quoted([]string{"--data", `{"total":59}`, "--token-file", file(founders.Application, ".token")}))
	}
}

// threshold matches a condition such as "amount > 1000", also before "||".
var threshold = regexp.MustCompile(`^(\w+) *>=? *(\d{1,9})( *\|\||$)`)

// isOperation reports whether a kind names an operation of the cluster. An event of that kind would only imitate it.
func isOperation(kind string) bool { return operations.Named(kind).Name != "" }

// sampleEvent returns one of a policy's items, and the flags of submit for an event that it selects.
// Built-in kinds require certain fields, so the flags have placeholders unless the policy has a kind of its own.
func sampleEvent(policy *gates.Policy, items []gates.Protection) (gates.Protection, []string) {
	for _, item := range items {
		workspace, _ := item.Selects()
		for _, kind := range policy.Declared() {
			if _, builtIn := catalog.Lookup(kind); builtIn || isOperation(kind) || kind == operations.MarkKind || !item.Matches(workspace, kind) {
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
	if workspace, _ := items[0].Selects(); workspace != "" {
		flags = append(flags, "--workspace", workspace)
	}
	return items[0], flags
}
