package nodes

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/founders"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/cluster/authority"
	"github.com/exonode/exonode/transport"
)

// initFlags are the flags of init.
type initFlags struct {
	name, environment, policy, out, dir string
	people, services, kinds, protect    []string
	principals, memberFiles             bool
	erasableNames, namesChosen          bool
	named, hosts                        []string
	// authority is made from name and hosts.
	authority *authority.Authority
}

func initCommand(a *cli.App) *cobra.Command {
	var f initFlags
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Create the cluster file for a new cluster",
		Long: `Create the cluster file, which contains the cluster's secret and its first policy. A node
needs only this file to join. Anyone who has it can join the cluster, so keep it secret.

Name the people who run the cluster with --people, and your application's kinds of events
with --kinds. On a terminal, "exonode init" without flags asks for them. It writes
policy.yaml, and a token and a key for each person and service. It then prints the commands
that lead to your first event.

Name three people or more. Two can run a cluster, but if one of them leaves, the other
needs "exonode cluster recover" to lock them out. Each gets every role except emergency.
For a person with fewer roles, write them after the name, as in eve=auditor+reader.

Applications use the token of the service ci, which may submit and read events. --services
gives them other names, and takes roles in the same way.

No event needs approval, unless --protect names it. Erasures, releases of legal holds, new
kinds, tokens and roles, and changes to the policy always wait for a second person.

An erasure or expiry removes an event's actor and subject with its payload. To keep those for
ever, pass --erasable-names=false, or write erasable_names: false in the policy file.

With --policy, your file says which kinds there are, and what needs approval. If it has
"protect" or "teams", each member of a team gets a token and a key too. These members may
submit and read events. If "protect" keeps customers apart, as an item for "acme/*" does,
they may submit and read at most the events that their teams approve. If nobody has one of
the roles, init creates a further principal with that role, except for the role emergency.

Members who can sign in with "exonode login" get no files. If an item of "sign_in" names a
principal, such as ci, that principal gets no files either. It may submit events.

A cluster that is created without people stays open for ever: anyone who reaches its API
may do everything. Its nodes therefore accept calls only from their own machine, unless you
start them with --api-open.`,
		Example: `  exonode init
  exonode init --people ann,bob,cho --kinds 'order.*' --hosts host1,host2,host3
  exonode init --people ann,bob,cho,eve=auditor --services shop,billing --protect 'refund.issue if amount > 1000'
  exonode init --people ann,bob,cho --policy policy.yaml
  exonode init --environment development`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if f.authority, err = a.NewAuthority(f.name, f.hosts); err != nil {
				return err
			}
			given := cmd.Flags().Changed
			f.namesChosen = given("erasable-names")
			if err := f.checkCombination(given); err != nil {
				return err
			}
			plan, people, err := f.answers()
			if err != nil {
				return err
			}
			decided := slices.ContainsFunc([]string{"environment", "policy", "principals", "principal"}, given)
			switch {
			case people != nil && f.writesPolicy():
				return initByAnswers(&a.Printer, &f, plan, people)
			case people != nil:
				return initByFlags(a, &f, plan.Kinds, slices.Concat(people, plan.Services))
			case !decided && isInteractive(a):
				return initByInterview(cmd.Context(), a, &f, plan)
			}
			return initByFlags(a, &f, plan.Kinds, nil)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.name, "name", "exonode", "`name` of the cluster")
	flags.StringVar(&f.environment, "environment", string(gates.Production), "built-in policy: production, staging or development")
	flags.StringVar(&f.policy, "policy", "", "policy `file` (YAML) instead of a built-in policy")
	flags.StringArrayVar(&f.people, "people", nil, "`names` of the people who run the cluster, such as ann,bob,cho")
	flags.StringArrayVar(&f.services, "services", nil, "`names` of the applications that submit events, separated by commas, or none (default: ci)")
	flags.StringArrayVar(&f.kinds, "kinds", nil, "your application's `kinds` of events, separated by commas, such as 'order.*,invoice.sent'")
	flags.StringArrayVar(&f.protect, "protect", nil, "`kinds` of events that need approval, separated by commas (default: none)")
	flags.BoolVar(&f.erasableNames, "erasable-names", true, "erase the actor and the subject of an event with its payload")
	flags.StringSliceVar(&f.hosts, "hosts", nil, "`names` or public addresses by which clients reach the nodes, for their certificates; separated by commas")
	flags.StringVar(&f.out, "out", "cluster.json", "output `file`")
	flags.BoolVar(&f.principals, "principals", false, "create a principal for every role")
	flags.StringArrayVar(&f.named, "principal", nil, "create this principal: `NAME=role,role`; repeatable")
	_ = flags.MarkHidden("principals") // for the chaos lab, and for scripts that follow the manual of 0.5.0
	_ = flags.MarkHidden("principal")
	flags.StringVar(&f.dir, "credentials", "credentials", "new `directory` for tokens and signing keys")
	flags.BoolVar(&f.memberFiles, "member-files", false, "create tokens and keys even for members who can sign in")
	cli.MarkSettings(flags)
	return cmd
}

// isInteractive reports whether a person can answer questions.
func isInteractive(a *cli.App) bool {
	return a.Output == "text" && cli.IsTerminal(a.Stdin) && cli.IsTerminal(a.Stdout)
}

// initByFlags creates a cluster with a built-in policy or the user's own. people includes the services.
func initByFlags(a *cli.App, f *initFlags, kinds []string, people []founders.Founder) error {
	named, err := founders.Parse("--principal", f.named)
	if err != nil {
		return cli.Usagef("%w", err)
	}
	policy, document, err := firstPolicy(a, f.environment, f.policy)
	if err == nil {
		err = cli.RefuseFutile(f.policy, nil, policy)
	}
	if err != nil {
		return err
	}
	switch erasable, set := founders.NamesSetting(document); {
	case !set:
		policy.ErasableNames = f.erasableNames
	case f.namesChosen && erasable != f.erasableNames:
		return cli.Usagef("--erasable-names is %t, but %s has erasable_names: %t: omit one of them", f.erasableNames, f.policy, erasable)
	}
	for _, kind := range kinds { // only a built-in policy gets any, and it has none of its own
		policy.Kinds = append(policy.Kinds, gates.DeclaredKind{Name: kind})
	}
	if people != nil {
		if named, err = fitPeople(&a.Printer, f.policy, policy, document, people); err != nil {
			return err
		}
	}
	principals := founders.For(policy, f.principals, named)
	if f.memberFiles {
		principals = founders.WithMemberFiles(principals)
	}
	guarded, note, err := founders.WithSecondPerson(policy, principals)
	switch {
	case err != nil && f.policy != "":
		return cli.Usagef("%s: %w", f.policy, err)
	case err == nil: // otherwise the policy is built in, and has no line to opt out with
		policy = guarded
	}
	if note != "" && f.policy != "" {
		a.Note("note: %s: %s", f.policy, note)
	}
	if len(principals) > 1 && policy.Environment == gates.Production {
		for _, gap := range policyfile.DeletionGaps(policy) {
			a.Note("note: %s: %s", f.policy, gap)
		}
	}
	if isInteractive(a) && len(policyfile.MinutesWarnings(nil, policy, document)) > 0 {
		if err := a.Confirm(false, "Delete these payloads after minutes, not months?"); err != nil {
			return err
		}
	}
	if err := createCluster(&a.Printer, f, policy, principals, nil); err != nil {
		return err
	}
	if f.principals && a.Output == "text" {
		a.Note("\nnote: --principals writes two secret files for every role. For fewer files, name your people instead, as in --people ann,bob,cho.")
	}
	return nil
}

// initByInterview asks for what a plan lacks. It writes nothing before the last answer.
func initByInterview(ctx context.Context, a *cli.App, f *initFlags, plan *founders.TeamPlan) error {
	g, err := beginInit(f)
	if err != nil {
		return err
	}
	g.Close()
	v := interview{bufio.NewReader(a.Stdin), a.Stdout}
	if err := v.askPeople(ctx, plan); err != nil {
		return err
	}
	if plan.People == nil {
		return initByFlags(a, f, plan.Kinds, nil)
	}
	if err := f.placeTeamFiles(); err != nil {
		return err
	}
	if f.kinds == nil {
		if err := v.askKinds(ctx, plan); err != nil {
			return err
		}
	}
	if err := v.askRules(ctx, plan); err != nil {
		return err
	}
	if f.hosts == nil {
		if err := v.askHosts(ctx, a, f); err != nil {
			return err
		}
	}
	return createTeam(&a.Printer, f, plan)
}

// initByAnswers is initByInterview with the answers in flags.
func initByAnswers(pr *cli.Printer, f *initFlags, plan *founders.TeamPlan, people []founders.Founder) error {
	if err := setPeople(plan, people); err != nil {
		return cli.Usagef("--people: %w", err)
	}
	plan.SharedToken = true
	doubts, err := readProtect(plan, cmp.Or(joined(f.protect), "none"))
	if err != nil {
		return cli.Usagef("--protect: %w", err)
	}
	for _, d := range doubts {
		pr.Note("note: --protect: %s", d.Text)
	}
	if err := f.placeTeamFiles(); err != nil {
		return err
	}
	return createTeam(pr, f, plan)
}

// placeTeamFiles chooses the policy's file, and returns an error if createTeam would overwrite anything.
func (f *initFlags) placeTeamFiles() error {
	g, err := beginInit(f)
	if err != nil {
		return err
	}
	g.Close()
	f.policy = filepath.Join(filepath.Dir(f.out), "policy.yaml")
	if exists(f.policy) {
		return cli.Failf(cli.CodeFile, "move it away, or use it: "+cli.Quoted([]string{"exonode", "init", "--policy", f.policy, "--people", cmp.Or(joined(f.people), "NAMES")}), "%s exists already", f.policy)
	}
	if exists(f.dir) {
		return cli.ErrCredentialsExist(f.dir)
	}
	return nil
}

// limitOfTwo says what a cluster of two people can't do.
const limitOfTwo = "with only two people, if one leaves or loses their files, the other can't lock them out,\n" +
	"appoint a successor or get any approval. That then takes `exonode cluster recover`, with all nodes stopped."

// createTeam writes the policy, the credentials and the cluster file of a plan.
func createTeam(pr *cli.Printer, f *initFlags, plan *founders.TeamPlan) error {
	plan.ErasableNames = f.erasableNames
	document := plan.Document()
	policy, err := policyfile.Parse(document)
	if err != nil {
		return err
	}
	if err := createCluster(pr, f, &policy, founders.For(&policy, false, plan.Founders()), document); err != nil {
		return err
	}
	if len(plan.People) == 2 {
		pr.Note("\nwarning: %s\nTo start with three people, delete these new files, and run `exonode init` again.", limitOfTwo)
	}
	return nil
}

func errClusterFileExists(path string) error {
	return cli.Failf(cli.CodeFile, "use another file with --out: cluster files are never overwritten", "%s exists already", path)
}

// beginInit removes what an interrupted run has written, unless that got as far as the cluster file.
func beginInit(f *initFlags) (*outfile.Group, error) {
	g, err := outfile.Begin(f.out)
	switch {
	case exists(f.out) && err != nil:
		return nil, errClusterFileExists(f.out)
	case err != nil:
		return nil, fmt.Errorf("create cluster file: %w", err)
	case exists(f.out):
		return nil, cmp.Or(g.Commit(), errClusterFileExists(f.out))
	}
	if err := g.Undo(f.policy); err != nil {
		g.Close()
		return nil, err
	}
	return g, nil
}

// writeCluster writes the policy's document unless it is nil, the credentials and the cluster file. The latter
// is the commit point: without it, the others are useless.
func writeCluster(f *initFlags, c *node.ClusterFile, credentials []founders.Credentials, document []byte) error {
	g, err := beginInit(f)
	if err != nil {
		return err
	}
	defer g.Close()
	if document != nil {
		err = g.Create(f.policy, document, 0o666)
	}
	if err == nil && len(credentials) > 0 {
		err = cli.CreateCredentials(g, f.dir, credentials, c.Authority)
	}
	if err == nil {
		if err = node.CreateClusterFile(f.out, c); errors.Is(err, fs.ErrExist) {
			err = errClusterFileExists(f.out)
		}
	}
	if err != nil {
		return errors.Join(err, g.Undo())
	}
	return g.Commit()
}

// createCluster writes the cluster file and the founders' credentials, and says what to do with them. If
// document isn't nil, it becomes the policy file.
func createCluster(pr *cli.Printer, f *initFlags, policy *gates.Policy, principals []founders.Founder, document []byte) error {
	c, credentials, err := newClusterFile(f.name, policy, principals)
	if err != nil {
		return err
	}
	c.Authority = f.authority
	if err := writeCluster(f, c, credentials, document); err != nil {
		return err
	}
	pr.WarnOfGit(f.out)
	if document != nil {
		pr.Note("The policy is in %s. Its first lines say how to change it.", f.policy)
		pr.Note("A second person must approve erasures, releases of legal holds, recorded losses, new tokens and roles,\n" +
			"and changes to the policy, such as retention periods. One person can place a legal hold.\n")
	}
	if founders.IsTrial(policy) {
		pr.Note("warning: %s is a trial's policy, which one legislator can change at once. For production, remove its override for governance.amend", f.policy)
	}
	result := struct {
		File        string `json:"file"`
		Chain       string `json:"chain"`
		Genesis     string `json:"genesis"`
		Environment string `json:"environment"`
		Open        bool   `json:"open"`
		Credentials string `json:"credentials,omitempty"`
	}{f.out, c.Genesis.ChainID.String(), c.Hash.String(), c.Genesis.Environment, len(credentials) == 0, f.dir}
	if result.Open {
		result.Credentials = ""
		if c.Genesis.Environment == string(gates.Production) {
			pr.Note("warning: this cluster is open permanently: anyone who reaches its API may do everything. For production, name its people, as in `exonode init --people ann,bob,cho`")
		}
	}
	return pr.Show(result, func(p *cli.Page) {
		printFounders(p, f.dir, credentials)
		p.Printf(`wrote %s
  chain    %s
  genesis  %s
  policy   %s
`, f.out, result.Chain, result.Genesis, result.Environment)
		printFirstEvent(p, policy, f, principals)
	})
}

// printFounders lists the first principals, with the files of their credentials.
func printFounders(p *cli.Page, dir string, all []founders.Credentials) {
	if len(all) == 0 {
		return
	}
	var operators []string
	rows := [][]string{{"PRINCIPAL", "TOKEN", "KEY", "ROLES"}}
	for _, c := range all {
		token := filepath.Join(dir, c.Name+".token")
		key := filepath.Join(dir, c.Name+".key")
		if c.SignsIn {
			token = "exonode login"
			key = "-"
		}
		rows = append(rows, []string{c.Name, token, key, founders.RolesOf(c.Founder)})
		if c.Has(gates.Operator) {
			operators = append(operators, c.Name)
		}
	}
	p.Table(rows)
	alone := ""
	if len(operators) == 1 {
		alone = fmt.Sprintf(`Only %s can issue tokens and grant roles. Appoint a second operator in case
that token is lost: exonode grant add NAME operator
`, operators[0])
	}
	p.Printf(`
Once the cluster runs, give each principal its two files, and keep no copy: anyone with two
people's files can act as both. Commands read the token from --token-file FILE.
%s
`, alone)
}

// newClusterFile generates a secret, a chain ID and the first principals' credentials.
func newClusterFile(name string, policy *gates.Policy, principals []founders.Founder) (*node.ClusterFile, []founders.Credentials, error) {
	if err := policyfile.CheckCustomers(policy); err != nil {
		return nil, nil, cli.Misuse(cli.CodeUsage, "name your own team in that item, as in `by: staff`, and list its members, as in `teams: {staff: [sam, sue]}`", err)
	}
	secret, err := transport.NewSecret()
	if err != nil {
		return nil, nil, err
	}
	var id chain.ID
	rand.Read(id[:]) // never fails: crypto/rand ends the program instead
	genesis := fsm.Genesis{
		Format: fsm.GenesisFormat, ChainID: id, ClusterName: name, Created: time.Now().UTC().Truncate(time.Second),
		Environment: string(policy.Environment), Policy: json.RawMessage(policy.Encode()),
	}
	credentials, err := founders.AddToGenesis(&genesis, principals)
	if err != nil {
		return nil, nil, err
	}
	document, err := genesis.Encode()
	if errors.Is(err, gates.ErrOpen) {
		return nil, nil, cli.Misuse(cli.CodeUsage, "name the cluster's people with --people, or remove `signed` from the policy", err)
	}
	if errors.Is(err, gates.ErrHolders) && founders.NeedsPeople(policy) {
		return nil, nil, cli.Misuse(cli.CodeUsage, "name more people for that team or role, or require fewer approvals", err)
	}
	if err != nil {
		return nil, nil, cli.Misuse("", "", err)
	}
	c, err := node.NewClusterFile(secret, document)
	return c, credentials, err
}

// firstPolicy returns the policy and text of a file, or a built-in policy if path is "". It prints
// possible mistakes.
func firstPolicy(a *cli.App, environment, path string) (*gates.Policy, []byte, error) {
	if path == "" {
		p, err := gates.BuiltIn(gates.Environment(environment))
		if err != nil {
			return nil, nil, cli.Misuse("", "", err)
		}
		return &p, nil, nil
	}
	p, document, err := a.ReadPolicyText(path)
	if err != nil {
		return nil, nil, err
	}
	_, doubts, err := policyfile.Check(document, nil)
	for _, d := range doubts {
		a.Note("note: %s: %s", path, d)
	}
	return p, document, err
}
