package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// markedArguments has the arguments with which a customer runs the commands that call a node. SEQ stands for each entry,
// and $NAME for a file or address of the test. Most commands that change something are refused, and must not say too much.
// None may add an event of acme's, or its next complete extract would wait a minute for a tally.
var markedArguments = map[string][]string{
	"anchor":                  {"$URL --trust $TRUST --once --workspace private-workspace"},
	"anchor verify":           {"$URL --trust $TRUST --workspace private-workspace"},
	"audit report":            {"--from 2020-01-01 --to 2100-01-01 --out report"},
	"backup":                  {"--out full.backup"},
	"backup confirm":          {""},
	"backup deleted":          {"--yes"},
	"backup unfollow":         {"store"},
	"catalog list":            {"", "--all"},
	"catalog register":        {"acme.note"},
	"catalog retire":          {"shop.note --reason unused --yes"},
	"catalog show":            {"shop.pay", "private-kind.note"},
	"checkpoint":              {""},
	"cluster leave":           {"--yes"},
	"cluster log-level":       {"info"},
	"cluster members":         {""},
	"cluster promote":         {"n2 --yes"},
	"cluster record-loss":     {"1-1 --reason lost --yes"},
	"cluster refill-archive":  {""},
	"cluster remove":          {"n2 --yes"},
	"cluster rotate-log-key":  {""},
	"cluster rotate-node-key": {"--all"},
	"cluster scrub":           {""},
	"cluster take-archive":    {"archive --yes"},
	"cluster transfer":        {""},
	"debug":                   {"--out debug.tar.gz"},
	"exec":                    {"--workspace private-workspace -- true"},
	"expiry resume":           {"--dry-run"},
	"export": {
		"--out all.jsonl", "--extract --steps --out extract.jsonl", "--workspace acme --complete --out acme.jsonl",
		"--workspace system --out system.jsonl", "--tiles tiles --trust $TRUST",
	},
	"get":                {"SEQ"},
	"grant add":          {"eve reader --scope workspace=private-workspace"},
	"grant list":         {"", "private-person"},
	"grant revoke":       {"private-person reader --scope workspace=private-workspace"},
	"head":               {""},
	"hold add":           {"--person " + sharedPerson + " --dry-run"},
	"hold entries":       {"private-list"},
	"hold list":          {""},
	"hold release":       {"private-hold --dry-run"},
	"key list":           {"", "private-member"},
	"key register":       {"$KEY --principal private-member"},
	"key revoke":         {"0123456789abcdef --reason lost"},
	"list":               {"--limit 0", "--limit 0 -o json", "--workspace system --limit 0", "--subject private-subjekt", "--person " + sharedPerson},
	"lookup":             {"private-workspace private-source private-id"},
	"monitor":            {"$URL --trust $TRUST --state monitor --once"},
	"permit list":        {""},
	"policy amend":       {"$POLICY --reason simpler --yes"},
	"policy diff":        {"$POLICY"},
	"policy explain":     {"shop.pay", "private-workspace/shop.pay"},
	"policy show":        {"", "--full"},
	"policy try":         {"", "$POLICY"},
	"principal list":     {""},
	"principal lock-out": {"private-person --yes"},
	"principal restore":  {"private-person"},
	"principal show":     {"", "private-person"},
	"principal suspend":  {"private-person"},
	"ready":              {""},
	"receipt":            {"SEQ --envelope"},
	"redact":             {"--person " + sharedPerson + " --dry-run", "--erasure SEQ --confirmation page.html"},
	"request approve":    {"$REQUEST --yes --key-file $KEY"},
	"request list":       {""},
	"request reject":     {"$REQUEST --reason no --yes --key-file $KEY"},
	"request show":       {"SEQ"},
	"request watch":      {""},
	"request withdraw":   {"$REQUEST"},
	"review close":       {"none --verdict justified --reason fine"},
	"review list":        {""},
	"status":             {"--details", "-o json"},
	"submit":             {"--workspace private-workspace --source private-source --id private-id --kind shop.note"},
	"tail":               {"--after 0"},
	"token issue":        {"private-person --out person.token"},
	"token list":         {"", "private-person"},
	"token replace":      {"0123456789abcdef --out replaced.token"},
	"token revoke":       {"0123456789abcdef"},
	"trust export":       {""},
	"trust follow":       {"--trust $TRUST --out newer.txt"},
	"ui":                 {"--print"},
	"verify":             {""},
	"veto":               {"$REQUEST --reason no --yes"},
}

// unmarkedCommands lists, by reason, the other commands that call a node. The search of the routes covers their calls.
var unmarkedCommands = map[string][]string{
	"it only sends events":                     {"bench", "chaos run", "relay"},
	"it only sends the result for its files":   {"backup verify"},
	"it retries until it is stopped":           {"backup follow"},
	"it needs the cluster's secret":            {"cluster join", "cluster rotate-secret"},
	"it needs a sign-in provider":              {"login", "logout"},
	"it only sets up a credential or a sender": {"key vouch", "source add", "token register"},
}

// configuredArguments has the arguments for each command with filters, for a caller who may read everything, but has
// configured the workspace acme.
var configuredArguments = map[string][]string{
	"export":   {"--out all.jsonl", "--person " + sharedPerson + " --out person.jsonl", "--complete --steps --out acme.jsonl"},
	"hold add": {"--person " + sharedPerson + " --dry-run", "--workspace acme --person " + sharedPerson + " --dry-run"},
	"list": {
		"--limit 0 -o json", "--person " + sharedPerson, "--subject private-subjekt", "--actor private-aktor", "--kind shop.nothing",
		"--text private-payload", "--workspace EMPTY",
	},
	"redact": {"--person " + sharedPerson + " --dry-run", "--person " + sharedPerson + " --reason ticket --yes"},
	"tail":   {"--after 0 -o json"},
}

func isUnmarkedCommand(words string) bool {
	for _, list := range unmarkedCommands {
		if slices.Contains(list, words) {
			return true
		}
	}
	return isLocal(words)
}

// commandsOf returns a function that runs every command as a principal.
func commandsOf(principal string) func(*testing.T, *markedCluster, *haul) {
	return func(t *testing.T, c *markedCluster, h *haul) {
		names := c.commandNames(t)
		eachCommand(newApp(nil, nil, nil).Root(), func(_ *cobra.Command, words string) {
			if (markedArguments[words] == nil) != isUnmarkedCommand(words) {
				t.Errorf("exonode %s must be either in markedArguments, or in unmarkedCommands", words)
			}
			for _, arguments := range markedArguments[words] {
				for _, line := range c.forEachEntry(words + " " + names.Replace(arguments)) {
					if status, said := c.collect(t, h, principal, line); status == cli.ExitUsage {
						t.Errorf("exonode %s proves nothing: %s", line, said)
					}
				}
			}
		})
	}
}

// commandNames returns the values of the names in markedArguments. $REQUEST is the other customer's pending request.
func (c *markedCluster) commandNames(t *testing.T) *strings.Replacer {
	trust := filepath.Join(t.TempDir(), "trust.txt")
	c.must(t, "operator", "trust export --out "+trust)
	policy := filepath.Join(t.TempDir(), "policy.yaml")
	if err := os.WriteFile(policy, []byte("environment: development\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	request := c.node.View().Gates().Requests()[0].Sequence
	return strings.NewReplacer(
		"$URL", "http://"+c.node.APIAddr(), "$TRUST", trust, "$POLICY", policy,
		"$KEY", c.file(customersApprover, ".key"), "$REQUEST", fmt.Sprint(request),
	)
}

// forEachEntry returns a command line for each entry if it has SEQ, and otherwise the line itself.
func (c *markedCluster) forEachEntry(line string) (lines []string) {
	for _, seq := range c.sequences {
		lines = append(lines, strings.Replace(line, "SEQ", fmt.Sprint(seq), 1))
	}
	return slices.Compact(lines)
}

// collect runs a command in an empty directory, and searches its output and its files.
func (c *markedCluster) collect(t *testing.T, h *haul, principal, line string) (status int, said []byte) {
	dir := t.TempDir()
	t.Chdir(dir)
	status, said = c.run(t, principal, line)
	h.add("exonode "+line, said)
	h.addFiles("exonode "+line, dir)
	return status, said
}

func collectConfiguredCommands(t *testing.T, c *markedCluster, h *haul) {
	t.Setenv("EXONODE_WORKSPACE", "acme")
	eachCommand(newApp(nil, nil, nil).Root(), func(cmd *cobra.Command, words string) {
		if cmd.Flags().Lookup("person") != nil && configuredArguments[words] == nil {
			t.Errorf("exonode %s has filters, so it must be in configuredArguments", words)
		}
		for _, arguments := range configuredArguments[words] {
			c.collect(t, h, "operator", words+" "+arguments)
		}
	})
	t.Setenv("EXONODE_WORKSPACE", "")
	c.collect(t, h, "operator", "list --limit 0")
}
