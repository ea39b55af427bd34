package nodes

import (
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/founders"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
)

// steps prints commands for a new cluster, which work in the directory in which init or dev ran.
type steps struct {
	*cli.Page
	policy     *gates.Policy
	dir        string // has the founders' credentials
	principals []founders.Founder
	// remote is the API address of a node on another host, which has a certificate from the cluster's authority. It is ""
	// if the node runs on this machine.
	remote string
}

// printFirstEvent shows the way from the files of init to the first event.
func printFirstEvent(p *cli.Page, policy *gates.Policy, f *initFlags, principals []founders.Founder) {
	s := steps{Page: p, policy: policy, dir: f.dir, principals: principals}
	if len(principals) > 0 && policy.Environment != gates.Development {
		s.remote = s.startOnHosts(f.out, f.authority.Hosts()) + ":7482"
	} else {
		s.startHere(f.out)
	}
	s.Printf("\n  %s\n", s.command(s.first(gates.Operator), "status"))
	sender := s.sender()
	kind := s.freeKind(sender)
	if kind != "" {
		s.Printf("\nRecord your first event:\n\n  %s\n", s.curl(sender, kind))
	}
	switch {
	case founders.NeedsPeople(policy):
		s.protectedEvent()
	case kind == "":
		s.register(sender)
	}
}

// printNextSteps shows how to submit an event that a policy protects, and how to approve it, in a shell that knows the
// cluster's address.
func printNextSteps(p *cli.Page, policy *gates.Policy, dir string, principals []founders.Founder) {
	steps{Page: p, policy: policy, dir: dir, principals: principals}.protectedEvent()
}

// startOnHosts shows how to start three nodes, and returns the first one's host. hosts are those of the authority. Its
// certificates cover no others, except for private addresses.
func (s steps) startOnHosts(clusterFile string, hosts []string) string {
	// A wildcard or a network names no host, and an IPv6 address would need brackets.
	hosts = slices.DeleteFunc(hosts, func(host string) bool { return strings.ContainsAny(host, "*/:") })
	discovery := "--mdns"
	unlessMulticast := ""
	if len(hosts) == 3 { // among more, any one may be a load balancer
		discovery = "--seeds " + strings.Join(hosts, ",")
	} else {
		hosts = []string{"HOST1", "HOST2", "HOST3"}
		unlessMulticast = ". If your network has no multicast, replace --mdns with\n--seeds HOST1,HOST2,HOST3"
		s.Printf(`
Below, HOST1, HOST2 and HOST3 stand for three hosts. Their certificates cover private IP
addresses. They cover names only if init has them, as in --hosts a,b,c.
`)
	}
	s.Printf(`
Copy the cluster file to the hosts, and keep it secret:

  for host in %s; do scp %s "$host:"; done

Start a node on each host%s:

  exonode serve --cluster %s --data-dir /var/lib/exonode --bootstrap-expect 3 %s --api-listen :7482

Back on this machine, check the cluster:
`, cli.Quoted(hosts), operand(clusterFile), unlessMulticast, operand(filepath.Base(clusterFile)), discovery)
	return hosts[0]
}

func (s steps) startHere(clusterFile string) {
	s.Printf(`
Keep the cluster file secret. Start a node on this machine, or see docs/run/deploy.md for
several hosts:

  exonode serve --cluster %s --data-dir exonode-data --bootstrap-expect 1

In another terminal, check the cluster:
`, operand(clusterFile))
}

// operand quotes a path, so that no program takes it for a flag or a host.
func operand(path string) string {
	if !filepath.IsAbs(path) && (strings.HasPrefix(path, "-") || strings.Contains(path, ":")) {
		path = "./" + path
	}
	return cli.Quoted([]string{path})
}

// file returns the quoted path of a file among the credentials.
func (s steps) file(name string) string { return operand(filepath.Join(s.dir, name)) }

// command returns a command of exonode that reaches the cluster, with the token of a principal unless that is "".
func (s steps) command(principal string, args ...string) string {
	text := "exonode " + cli.Quoted(args)
	if s.remote != "" {
		text += " --addr " + s.remote + " --tls-ca " + s.file(cli.AuthorityFile)
	}
	if principal != "" {
		text += " --token-file " + s.file(principal+".token")
	}
	return text
}

const sampleData = `{"total":59}`

// curl returns the command that posts an event.
func (s steps) curl(principal, kind string) string {
	text := "curl"
	url := "http://127.0.0.1:7482"
	if s.remote != "" {
		text += " --cacert " + s.file(cli.AuthorityFile)
		url = "https://" + s.remote
	}
	if principal != "" {
		text += ` -H "Authorization: Bearer $(cat ` + s.file(principal+".token") + `)"`
	}
	return text + " " + url + "/v1/events -d " + cli.Quoted([]string{`{"kind":"` + kind + `","id":"1","data":` + sampleData + `}`})
}

// first returns the first principal that has a role and a token, or "".
func (s steps) first(role gates.Role) string {
	for _, f := range s.principals {
		if f.Has(role) && !f.SignsIn {
			return f.Name
		}
	}
	return ""
}

// sender returns the principal whose token an application would use, or "".
func (s steps) sender() string {
	isOfPeople := func(r gates.Role) bool { return r != gates.Submitter && r != gates.Reader }
	for _, f := range s.principals {
		if f.Has(gates.Submitter) && !f.SignsIn && !slices.ContainsFunc(f.Roles, isOfPeople) {
			return f.Name
		}
	}
	return s.first(gates.Submitter)
}

// freeKind returns a kind of the application that the policy permits to a sender at once, or "".
func (s steps) freeKind(sender string) string {
	if sender == "" && len(s.principals) > 0 {
		return ""
	}
	var grants []gates.Grant
	for _, f := range s.principals {
		for _, role := range f.Roles {
			grants = append(grants, gates.Grant{Principal: f.Name, Role: role})
		}
	}
	state := gates.Sketch(s.policy, catalog.Set{}, grants)
	for _, declared := range slices.Concat([]string{"order.placed"}, s.policy.Declared()) {
		e := gates.Event{Workspace: api.DefaultWorkspace, Kind: strings.Replace(declared, "*", "example", 1), Principal: sender}
		e.Facts = state.FactsOf(&e, []byte(sampleData))
		outlook := state.Foresee(e)
		if isOwn(e.Kind) && outlook.Refused == "" && outlook.Verdict.Decision == chain.Permit {
			return e.Kind
		}
	}
	return ""
}

// register shows how to register a kind, and then how to submit an event.
func (s steps) register(sender string) {
	if sender == "" && len(s.principals) > 0 {
		return
	}
	operator := s.first(gates.Operator)
	s.Printf("\nRegister your kinds of events. Without --kinds, that needs approval once. The response names\nits request:\n\n  %s\n",
		s.command(operator, "catalog", "register", "order.*"))
	s.approvals(operator, gates.Protection{Approvals: 1})
	s.Printf("\nRecord your first event:\n\n  %s\n", s.curl(sender, "order.placed"))
}

// protectedEvent shows how to submit an event that the policy protects, and how to approve it.
func (s steps) protectedEvent() {
	submitter := s.first(gates.Submitter)
	if i := founders.Find(s.principals, "submitter"); i >= 0 && s.principals[i].Has(gates.Submitter) {
		submitter = "submitter"
	}
	items := slices.DeleteFunc(slices.Clone(s.policy.Asking()), func(x gates.Protection) bool {
		_, kind := x.Selects()
		return isOperation(kind)
	})
	if submitter == "" || len(items) == 0 {
		return
	}
	item, flags := sampleEvent(s.policy, items)
	s.Printf("\nSubmit an event that needs approval. The response names its request:\n\n  %s\n", s.command(submitter, append([]string{"submit"}, flags...)...))
	s.approvals(submitter, item)
}

// approvals shows how to approve a principal's request under an item of the protect list.
func (s steps) approvals(requester string, item gates.Protection) {
	s.Printf("\nApprove it, with the request's number in place of REQUEST:\n\n")
	i := founders.Find(s.principals, requester)
	if i < 0 { // the cluster is open
		s.Printf("  %s\n", s.command("", "request", "approve", "REQUEST"))
		return
	}
	missing := item.Approvals
	for _, f := range slices.Concat(s.principals[i+1:], s.principals[:i]) {
		if missing == 0 || !f.Approves(item) {
			continue
		}
		missing--
		if f.SignsIn {
			key := f.Name + ".key"
			s.Printf("  %s && exonode key new %s && %s\n", s.command("", "login"), key, s.command("", "key", "register", key))
			s.Printf("  %s --key-file %s\n", s.command("", "request", "approve", "REQUEST"), key)
		} else {
			s.Printf("  %s --key-file %s\n", s.command(f.Name, "request", "approve", "REQUEST"), s.file(f.Name+".key"))
		}
	}
}

// isOwn reports whether a kind can be an application's. Built-in kinds require certain fields.
func isOwn(kind string) bool {
	_, builtIn := catalog.Lookup(kind)
	return !builtIn && !isOperation(kind) && kind != operations.MarkKind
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
			if !isOwn(kind) || !item.Matches(workspace, kind) {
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
