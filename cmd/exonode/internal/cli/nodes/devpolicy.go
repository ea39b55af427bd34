package nodes

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/founders"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

// devPolicy reads the policy file of a lab into cfg. It returns nil if path is "". A new lab that guards
// an agent is a trial.
func devPolicy(a *cli.App, cfg *lab.Config, path string) (*gates.Policy, error) {
	if path == "" {
		return nil, nil
	}
	policy, document, err := firstPolicy(a, "", path)
	if err != nil {
		return nil, err
	}
	cfg.Policy = document
	cfg.PolicyPrincipals = founders.NeedsPeople(policy)
	if cfg.Dir == "" || !lab.Exists(cfg.Dir) {
		if err := cli.RefuseFutile(path, nil, policy); err != nil {
			return nil, err
		}
		if slices.Contains(policy.Declared(), "agent.tool") {
			if trial := founders.Trial(policy, document); trial != policy {
				if cfg.Policy, err = policyfile.Format(trial); err != nil {
					return nil, err
				}
				policy = trial
			}
		}
		// The lab would report the same problems, but without their codes and hints.
		_, _, err = newClusterFile("lab", policy, founders.For(policy, !cfg.PolicyPrincipals, nil))
	}
	return policy, err
}

// labPolicy returns the policy in force in a running lab, and an error if it differs from wanted. If
// wanted is nil, the policy only serves to print advice, and is nil if it can't be read.
func labPolicy(ctx context.Context, a *cli.App, l *lab.Lab, wanted *gates.Policy, document []byte) (*gates.Policy, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	c, err := client.New(l.OwnConfig()) // the user's token may be for another cluster
	if err != nil {
		return nil, err
	}
	defer c.Close()
	_, policy, err := cli.PolicyAt(ctx, c, nil)
	if wanted == nil {
		return policy, nil
	} else if err != nil {
		return nil, fmt.Errorf("read the cluster's policy: %w", err)
	}
	wanted = founders.Successor(policy, wanted, document)
	if len(policyfile.UnguardedIn(policy)) == 0 { // init has added what the file lacked
		wanted = policyfile.UnguardedIn(wanted).Guard(wanted)
	}
	if differences := policyfile.Compare(policy, wanted); len(differences) > 0 {
		fmt.Fprint(a.Stderr, cli.DifferenceText(differences))
		return nil, cli.Misuse(cli.CodeUsage, "to start a new cluster with the file, omit --data-dir or use another directory; to change this one, omit --policy and run `exonode policy amend`",
			fmt.Errorf("%s already has a cluster, and the file differs from its policy", l.Dir()))
	}
	return policy, nil
}

// labFounders returns the principals whose files a lab has. Members who joined later have theirs elsewhere.
func labFounders(l *lab.Lab, policy *gates.Policy) []founders.Founder {
	return slices.DeleteFunc(founders.WithMemberFiles(founders.For(policy, false, nil)), func(f founders.Founder) bool {
		return !exists(filepath.Join(l.Credentials(), f.Name+".token"))
	})
}

func printLabPeople(p *cli.Page, l *lab.Lab, policy *gates.Policy) {
	rows := [][]string{{"PRINCIPAL", "ROLES"}}
	for _, f := range labFounders(l, policy) {
		rows = append(rows, []string{f.Name, founders.RolesOf(f)})
	}
	p.Printf("\n")
	p.Table(rows)
	p.Printf("\nEach has the files NAME.token and NAME.key in %s.\n%s\n", l.Credentials(), whoActs(l))
	if founders.IsTrial(policy) {
		p.Printf("\nThis is a trial for one person. To change a rule at once, edit the policy's file, and run:\n\n  %s\n",
			cli.Quoted([]string{"exonode", "policy", "amend", "FILE", "--reason", "TEXT", "--token-file", filepath.Join(l.Credentials(), "legislator.token")}))
	}
}

// whoActs says who the user is in a lab with principals.
func whoActs(l *lab.Lab) string {
	if l.Access().TokenFile != "" {
		return "Every request needs a token."
	}
	return "Without a token, you act as the operator."
}
