package main

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/transport"
)

func (a *app) initCommand() *cobra.Command {
	var name, environment, policyPath, out, dir string
	var principals bool
	var named []string
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Create the cluster file for a new cluster",
		Long: `Create the cluster file: the cluster's secret and its first policy. Every node needs
this file and nothing else. Anyone who has it can join the cluster, so keep it secret.

With --principals or --principal, the cluster authenticates callers. The command writes
each principal's token and signing key to the directory --credentials; the cluster file
contains only hashes and public keys.

Without principals, the cluster is open permanently: anyone who reaches its API may do
everything. Its nodes serve only this machine, unless they are started with --api-open.`,
		Example: `  exonode init --name audit --out cluster.json --principals
  exonode init --principal alice=operator,approver --principal ci=submitter --environment development
  exonode serve --cluster cluster.json --data /var/lib/exonode --bootstrap-expect 3 --mdns`,
		Args: noArgs,
		RunE: func(*cobra.Command, []string) error {
			founders, err := parseFounders("--principal", named)
			if err != nil {
				return err
			}
			policy, err := a.firstPolicy(environment, policyPath)
			if err != nil {
				return err
			}
			c, credentials, err := newClusterFile(name, policy, principals, founders)
			if err != nil {
				return err
			}
			if len(credentials) > 0 {
				if err := writeCredentials(dir, credentials); err != nil {
					return err
				}
			}
			if err := node.CreateClusterFile(out, c); err != nil {
				if len(credentials) > 0 {
					err = errors.Join(err, os.RemoveAll(dir)) // the credentials are useless without the cluster file
				}
				if errors.Is(err, fs.ErrExist) {
					return failf(codeFile, "use another file with --out: cluster files are never overwritten", "%s exists already", out)
				}
				return err
			}
			result := struct {
				File        string `json:"file"`
				Chain       string `json:"chain"`
				Genesis     string `json:"genesis"`
				Environment string `json:"environment"`
				Open        bool   `json:"open"`
				Credentials string `json:"credentials,omitempty"`
			}{out, c.Genesis.ChainID.String(), c.Hash.String(), c.Genesis.Environment, len(credentials) == 0, dir}
			if result.Open {
				result.Credentials = ""
				if c.Genesis.Environment == string(gates.Production) {
					a.note("warning: this cluster is open permanently: anyone who reaches its API may do everything. For production, create it with --principals")
				}
			}
			return a.show(result, func(p *page) {
				printFounders(p, dir, credentials)
				p.printf(`wrote %s
  chain    %s
  genesis  %s
  policy   %s

Copy this file to every node, keep it secret, and start each node with
  exonode serve --cluster %s --data DIR --bootstrap-expect 3 --seeds HOST:PORT,…
`, out, result.Chain, result.Genesis, result.Environment, out)
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&name, "name", "exonode", "`name` of the cluster")
	flags.StringVar(&environment, "environment", string(gates.Production), "built-in policy: production, staging or development")
	flags.StringVar(&policyPath, "policy", "", "policy `file` (YAML) instead of a built-in policy")
	flags.StringVar(&out, "out", "cluster.json", "output `file`")
	flags.BoolVar(&principals, "principals", false, "create a principal for every role")
	flags.StringArrayVar(&named, "principal", nil, "create this principal: `NAME=role,role`; repeatable")
	flags.StringVar(&dir, "credentials", "credentials", "new `directory` for tokens and signing keys")
	settings(flags)
	return cmd
}

// printFounders lists the first principals, with the files of their credentials.
func printFounders(p *page, dir string, all []credentials) {
	if len(all) == 0 {
		return
	}
	var operators []string
	rows := [][]string{{"PRINCIPAL", "TOKEN", "KEY", "ROLES"}}
	for _, c := range all {
		rows = append(rows, []string{c.name, filepath.Join(dir, c.name+".token"), filepath.Join(dir, c.name+".key"), rolesOf(c.founder)})
		if slices.Contains(c.roles, gates.Operator) {
			operators = append(operators, c.name)
		}
	}
	p.table(rows)
	alone := ""
	if len(operators) == 1 {
		alone = fmt.Sprintf(`Only %s can issue tokens and grant roles. Appoint a second operator in case
that token is lost: exonode grant add NAME operator
`, operators[0])
	}
	p.printf(`
Give each principal its two files, and keep no copy. Commands read the token from
--token-file FILE.
%s
`, alone)
}

// newClusterFile generates a secret, a chain ID and the first principals' credentials.
func newClusterFile(name string, policy *gates.Policy, principals bool, founders []founder) (*node.ClusterFile, []credentials, error) {
	if principals {
		founders = append(defaultFounders(policy.Separation), founders...)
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
	credentials, err := found(&genesis, founders)
	if err != nil {
		return nil, nil, err
	}
	document, err := genesis.Encode()
	if errors.Is(err, gates.ErrOpen) {
		return nil, nil, misuse(codeUsage, "create the cluster with --principals, or remove `signed` from the policy", err)
	}
	if err != nil {
		return nil, nil, misuse("", "", err)
	}
	c, err := node.NewClusterFile(secret, document)
	return c, credentials, err
}

// firstPolicy returns the policy of a file, or a built-in one if path is "". It prints possible
// mistakes.
func (a *app) firstPolicy(environment, path string) (*gates.Policy, error) {
	if path == "" {
		p, err := gates.BuiltIn(gates.Environment(environment))
		if err != nil {
			return nil, misuse("", "", err)
		}
		return &p, nil
	}
	p, document, err := a.readPolicyText(path)
	if err != nil {
		return nil, err
	}
	_, doubts, err := policyfile.Check(document, nil)
	for _, d := range doubts {
		a.note("note: %s: %s", path, d)
	}
	return p, err
}
