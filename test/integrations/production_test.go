package integrations_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/processes"
)

// receiver is a production cluster as the README makes it, with TLS. The commands of recipes act as its operator.
type receiver struct {
	*lab.Lab
	t      *testing.T
	r      *recipes
	client *client.Client
}

// startReceiver starts three nodes with the recipes' hooks.yaml, and their policy.yaml if there is one. It gives
// the recipes credentials/ and ca.pem.
func startReceiver(r *recipes, args ...string) *receiver {
	t, binary := r.t, processes.Binary(r.t)
	n := &receiver{t: t, r: r}
	r.write("hooks.yaml", r.read("hooks.yaml"))
	var policy []byte
	if text := r.read("policy.yaml"); text != "" {
		policy = []byte("environment: production\n" + text)
	}
	n.Lab = processes.Start(t, lab.Config{
		Environment: "production", Principals: true, Tokens: true, TLS: true,
		Policy: policy, Args: append(args, "--hooks", filepath.Join(r.dir, "hooks.yaml")),
	})
	n.client = processes.Client(t, n.OwnConfig())
	must(t, os.Symlink(n.Credentials(), filepath.Join(r.dir, "credentials")))
	must(t, os.Symlink(n.Access().CA, filepath.Join(r.dir, "ca.pem")))
	r.use(binary, n.Addrs()...)
	r.env = append(r.env, "EXONODE_TLS_CA="+n.Access().CA, "EXONODE_TOKEN_FILE="+n.Access().TokenFile)
	return n
}

// govern runs commands that need approval, one per line, and approves as their output says. It returns that output.
func (n *receiver) govern(script string) (all string) {
	n.t.Helper()
	approve := regexp.MustCompile(`exonode request (?:approve|show)((?: \d+)+)`)
	for line := range strings.Lines(script) {
		out, err := n.r.shell(line).CombinedOutput()
		all += string(out)
		if approve.Match(out) {
			n.r.run("exonode request approve" + string(approve.FindSubmatch(out)[1]) + " --yes --token-file credentials/approver.token --key-file credentials/approver.key")
		} else if err != nil {
			n.t.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
	if !approve.MatchString(all) {
		n.t.Fatalf("%s needed no approval:\n%s", script, all)
	}
	return all
}

// entries describes the entries outside workspace system, in sorted order.
func (n *receiver) entries(describe func(client.Entry) string) (all []string) {
	for e, err := range n.client.List(n.t.Context(), client.ListQuery{}) {
		must(n.t, err)
		if e.Header.Workspace != "system" {
			all = append(all, describe(e))
		}
	}
	slices.Sort(all)
	return all
}

func (n *receiver) want(describe func(client.Entry) string, want ...string) {
	n.t.Helper()
	await(n.t, "the entries", func() bool { return len(n.entries(describe)) >= len(want) })
	if got := n.entries(describe); !slices.Equal(got, want) {
		n.t.Errorf("the chain has\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
