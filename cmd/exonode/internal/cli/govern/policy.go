package govern

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/founders"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/internal/text/plural"
)

func policyCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "policy",
		Short: "Manage the policy that gates enforce",
		Long: `Manage the policy: the cluster's rules for approvals and access. A policy is a YAML file.
It names an environment, such as production, whose built-in rules are the starting point.
The rest of the file adds to those rules, or changes them. See docs/govern/APPROVALS.md.`,
	}
	cmd.AddCommand(policyNewCommand(a), policyShowCommand(a), policyDiffCommand(a), policyCheckCommand(a), policyExplainCommand(a), policySchemaCommand(a), policyTryCommand(a), policyAmendCommand(a))
	return cmd
}

// policyView is the JSON output for a policy in the chain.
type policyView struct {
	Revision uint64          `json:"revision,omitempty"`
	Sequence uint64          `json:"sequence,omitempty"`
	Hash     chain.Hash      `json:"hash"`
	Policy   json.RawMessage `json:"policy"`
}

func policyShowCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "show",
		Short: "Show the policy in force, or an earlier one",
		Example: `  exonode policy show > policy.yaml
  exonode policy show --at 1042`,
		Args: cli.NoArgs,
	}
	at := atFlag(cmd)
	full := cmd.Flags().Bool("full", false, "also show the built-in values, which are normally omitted if the policy has a protect list")
	cmd.RunE = a.Online(func(ctx context.Context, c *client.Client, _ []string) error {
		p, policy, err := cli.PolicyAt(ctx, c, at())
		if err != nil {
			return err
		}
		document, err := policyfile.Show(policy, policyfile.Origin{Revision: p.Revision, Sequence: p.Sequence, Hash: p.Hash}, at() != nil, *full)
		if err != nil {
			return err
		}
		return a.Say(policyView{p.Revision, p.Sequence, p.Hash, json.RawMessage(p.Document)}, "%s", document)
	})
	return cmd
}

func policyDiffCommand(a *cli.App) *cobra.Command {
	var at []uint
	cmd := &cobra.Command{
		Use:   "diff [FILE]",
		Short: "Compare the policy in force with a file or an earlier one",
		Long: `Compare the policy in force with FILE, or with an earlier policy (--at). To compare two
earlier policies, use --at twice. To compare an earlier policy with a file, give both --at
and FILE.`,
		Example: `  exonode policy diff policy.yaml
  exonode policy diff --at 100 --at 2000`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(at)+len(args) == 0 || len(at)+len(args) > 2 {
				return cli.Usagef("give what to compare: a file, an entry (--at), or two of them")
			}
			var to *gates.Policy
			var document []byte
			if len(args) == 1 {
				var err error
				if to, document, err = a.ReadPolicyText(args[0]); err != nil {
					return err
				}
			}
			return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
				var entries []*uint64
				for _, seq := range at {
					entries = append(entries, new(uint64(seq)))
				}
				if len(at)+len(args) == 1 {
					entries = append(entries, nil) // the policy in force
				}
				var policies []*gates.Policy
				for _, seq := range entries {
					_, p, err := cli.PolicyAt(ctx, c, seq)
					if err != nil {
						return err
					}
					policies = append(policies, p)
				}
				if to != nil {
					next, err := amended(ctx, &a.Printer, c, policies[0], to, document)
					if err != nil {
						return err
					}
					policies = append(policies, next)
				}
				differences := policyfile.Compare(policies[0], policies[1])
				if differences == nil {
					differences = []policyfile.Difference{}
				}
				return a.Say(differences, "%s", cli.DifferenceText(differences))
			})
		},
	}
	cmd.Flags().UintSliceVar(&at, "at", nil, "use the policy that was in force after the entry with this `sequence`; give it at most twice")
	return cmd
}

// checkPolicy prints possible mistakes in a policy file, given the cluster's kinds. It returns an error if
// the policy can't work with them.
func checkPolicy(ctx context.Context, pr *cli.Printer, c *client.Client, path string, document []byte) error {
	kinds, err := c.Kinds(ctx, "")
	if err != nil {
		return err
	}
	known := make(map[string]string)
	for _, k := range kinds {
		if k.SchemaVersion > 0 { // otherwise only the policy in force declares it
			known[k.Name] = k.Gate
		}
	}
	_, doubts, err := policyfile.Check(document, known)
	for _, d := range doubts {
		pr.Note("note: %s: %s", path, d)
	}
	if err != nil {
		return cli.Usagef("policy %s: %w", path, err)
	}
	return nil
}

// noteRivals warns about pending amendments, since only one amendment of a policy can take effect.
func noteRivals(ctx context.Context, pr *cli.Printer, c *client.Client) error {
	requests, err := c.Requests(ctx)
	for _, r := range requests {
		if r.Workspace == catalog.SystemWorkspace && r.Gate == catalog.GateGovernanceAmend && r.State != "over" {
			pr.Note("warning: request %d also amends the policy, and whichever takes effect first ends the other. To keep both changes, put them in one file, and withdraw or reject request %[1]d", r.Sequence)
		}
	}
	return err
}

// checkView is the outcome of policy check.
type checkView struct {
	OK   bool        `json:"ok"`
	File string      `json:"file"`
	Hash *chain.Hash `json:"hash,omitempty"`
	// Canonical is a string, since the policy's hash depends on its exact bytes.
	Canonical string               `json:"canonical,omitempty"`
	Problems  []policyfile.Problem `json:"problems,omitempty"`
	// Doubts are possible mistakes: kinds that aren't built in, and rules that a cluster may refuse.
	Doubts []policyfile.Problem `json:"doubts,omitempty"`
	// Notes say what one person can do alone, and what leaves no entry.
	Notes []string `json:"notes,omitempty"`
}

func policyCheckCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "check FILE",
		Short: "Check a policy file offline",
		Long: `Check a policy file without a cluster. The command prints each problem with its line
number, and exits with status 1 if there are any. It only prints a note for a possible
mistake, such as an item that never applies, or a way for one person to delete payloads.
Further notes list the security operations that one person can do alone, and say whether
reading the ledger leaves an entry.

With -o json, the command prints a valid policy in the canonical form that the API
accepts. Some checks depend on the cluster, so only "exonode policy amend" can make them.`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			b, err := a.ReadLimited(args[0], policyfile.MaxSize)
			if err != nil {
				return cli.Misuse(cli.CodeFile, "", fmt.Errorf("read the policy: %w", err))
			}
			v := checkView{File: args[0]}
			p, doubts, err := policyfile.Check(b, nil)
			v.Doubts = doubts
			if err == nil {
				err = policyfile.Futile(nil, &p)
			}
			if bad, ok := errors.AsType[*policyfile.Error](err); ok {
				v.Problems = bad.Problems
			} else {
				canonical := p.Encode()
				hash := chain.PolicyHash(canonical)
				v.OK = true
				v.Canonical = string(canonical)
				v.Hash = &hash
				v.Doubts = append(v.Doubts, policyfile.DeletionGaps(&p)...)
				v.Notes = policyfile.Notes(&p)
				for i := range p.Rules {
					if r := &p.Rules[i]; r.Severity == gates.Critical && !r.Shadow {
						v.Doubts = append(v.Doubts, policyfile.Problem{Text: fmt.Sprintf("rule %s is critical: a cluster accepts it only after it has run there in shadow mode", r.ID)})
					}
				}
			}
			err = a.Show(v, func(out *cli.Page) {
				for _, d := range v.Doubts {
					a.Note("note: %s: %s", v.File, d)
				}
				if v.OK && len(p.Protect) > 0 {
					out.Printf("good  %s: %s, protects %s, %s\n", v.File, p.Environment, plural.Of(len(p.Protect), "item"), plural.Of(len(p.Teams), "team"))
				} else if v.OK {
					out.Printf("good  %s: %s, %s, %s, %s\n", v.File, p.Environment,
						plural.Of(len(p.Overrides), "override"), plural.Of(len(p.Rules), "rule"), plural.Of(len(p.Approvals), "approval"))
				}
				for _, note := range v.Notes { // not on stderr, which stays empty for a policy without mistakes
					out.Printf("note  %s\n", note)
				}
				for _, problem := range v.Problems {
					out.Printf("%s: %s\n", v.File, cli.Visible(problem.String()))
				}
			})
			if err == nil && !v.OK {
				err = cli.ErrSilent
			}
			return err
		},
	}
}

func policySchemaCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "schema",
		Short: "Print the JSON schema of policy files, for editors",
		Example: `  exonode policy schema > policy.schema.json
  # and as the first line of a policy file:
  # yaml-language-server: $schema=policy.schema.json`,
		Args: cli.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			schema, err := policyfile.Schema()
			if err != nil {
				return err
			}
			_, err = a.Stdout.Write(schema)
			return err
		},
	}
}

func policyAmendCommand(a *cli.App) *cobra.Command {
	var reason string
	var supersede, yes bool
	cmd := &cobra.Command{
		Use:   "amend FILE --reason TEXT",
		Short: "Replace the policy in force",
		Long: `Replace the policy in force with the one in FILE. The command shows the changes first. The
new policy applies from the next entry on. If the change needs approval, it applies once
it is approved and its waiting period is over.

If a retention period changes, the command also shows which payloads would expire.
Approvers see the same. On a terminal, it asks whether a period in minutes is meant.

The command refuses a policy that requires approvals which nobody could give. It also
refuses a file that is out of date. For example, you save the output of "exonode policy
show", and a colleague then amends the policy. Your file would undo that amendment, so the
command fails. See docs/govern/change-policy.md.`,
		Example: "  exonode policy amend policy.yaml --reason 'payments need a second pair of eyes'",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			next, document, err := a.ReadPolicyText(args[0])
			if err != nil {
				return err
			}
			c, err := a.Connect(cmd.Context())
			if err != nil {
				return err
			}
			defer c.Close()
			ctx, cancel := a.WithTimeout(cmd)
			from, now, err := cli.PolicyAt(ctx, c, nil)
			if err == nil {
				next, err = amended(ctx, &a.Printer, c, now, next, document)
			}
			if err == nil {
				err = undoes(ctx, c, args[0], document, now, next)
			}
			if err == nil {
				err = cli.RefuseFutile(args[0], now, next)
			}
			if err == nil {
				err = checkPolicy(ctx, &a.Printer, c, args[0], document)
			}
			if err == nil {
				err = noteRivals(ctx, &a.Printer, c)
			}
			var split []policyfile.Difference
			if err == nil {
				split = splitCounts(ctx, c, next)
				warnOfGaps(ctx, &a.Printer, c, next)
			}
			cancel()
			if err != nil {
				return err
			}
			if !yes {
				fmt.Fprint(a.Stderr, cli.DifferenceText(policyfile.Compare(now, next)))
			}
			if now.ErasableNames && !next.ErasableNames {
				a.Note("warning: %s has `erasable_names: false`, so the chain will keep the actors and subjects of new events for ever", args[0])
			} else if _, set := founders.NamesSetting(document); !set && !next.ErasableNames && next.Environment == gates.Production {
				a.Note("note: erasures leave actors and subjects in the chain; to change that for new events, add `erasable_names: true` to %s", args[0])
			}
			for _, d := range split { // also with --yes, since the file doesn't show it
				a.Note("warning: counts change from %s to %s", d.From, d.To)
			}
			preview := previewAmendment(cmd.Context(), a, now, next)
			a.NoteDeletion(preview)
			if err := confirmMinutes(a, yes, preview, policyfile.MinutesWarnings(now, next, document)); err != nil {
				return err
			}
			// People may take longer to answer than a request may.
			if err := a.Confirm(yes, "Replace policy %d with this one?", from.Revision); err != nil {
				return err
			}
			ctx, cancel = a.WithTimeout(cmd)
			defer cancel()
			return amend(ctx, &a.Printer, c, now, preview, client.Amendment{
				ID: strings.ToLower(rand.Text()), Document: string(next.Encode()), From: from.Revision, Reason: reason, Supersede: supersede,
			})
		},
	}
	cli.RequireReason(cmd, &reason)
	cmd.Flags().BoolVar(&supersede, "supersede", false, "ask all three branches to approve the change, rather than a legislator (see docs/govern/GATES.md)")
	cli.YesFlag(cmd, &yes)
	return cmd
}

// undoes returns an error if a policy file was made from an older policy of the chain, and would undo
// what has changed since. now is the policy in force, and next the one in the file.
func undoes(ctx context.Context, c *client.Client, path string, document []byte, now, next *gates.Policy) error {
	origin, ok := policyfile.OriginOf(document)
	if !ok {
		return nil
	}
	from, base, err := cli.PolicyAt(ctx, c, &origin.Sequence)
	if api.CodeOf(err) != "" || err == nil && from.Hash != origin.Hash {
		return nil // the file is from another cluster
	} else if err != nil {
		return err
	}
	undone := policyfile.Undone(base, now, next)
	if len(undone) == 0 {
		return nil
	}
	return cli.Misuse(cli.CodeUsage, fmt.Sprintf("to keep the changes, make yours in the output of `exonode policy show`; to undo them, delete the comment \"# Policy %d …\" from the file", origin.Revision),
		fmt.Errorf("%s was made from policy %d, and would undo later changes of %s", path, origin.Revision, strings.Join(undone, ", ")))
}

// amend submits an amendment of the policy in force. If others must approve it first, it prints the request.
func amend(ctx context.Context, pr *cli.Printer, c *client.Client, now *gates.Policy, preview cli.DeletionPreview, amendment client.Amendment) error {
	seq, err := c.Amend(ctx, amendment)
	if request, waits := escalated(err); waits {
		kind := catalog.KindGovernanceAmend
		when := "once"
		if amendment.Supersede {
			kind = catalog.KindGovernanceSupersede
		}
		if wait := now.NeedsOf(catalog.GateGovernanceAmend, catalog.SystemWorkspace, kind).Wait; wait > 0 {
			when = policyfile.FormatDuration(wait) + " after"
		}
		result := preview.AddTo(map[string]any{"done": "requested", "request": request})
		return cli.WaitingIf(true, pr.Say(result, "requested by entry %d: the policy takes effect %s that is approved\n", request, when))
	}
	if err != nil {
		return err
	}
	return pr.Say(preview.AddTo(map[string]any{"done": "amended", "revision": amendment.From + 1, "sequence": seq}), "policy %d is in force from entry %d on\n", amendment.From+1, seq)
}
