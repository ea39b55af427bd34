package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/checkpoints"
)

// followView is the JSON output of trust follow.
type followView struct {
	OK      bool   `json:"ok"`
	Origin  string `json:"origin"`
	Entries uint64 `json:"entries"`
	Last    uint64 `json:"last"`
	Policy  string `json:"policy"`
	// Changes lead from the old policy to this one.
	Changes []checkpoints.Change `json:"changes"`
	// BySteps is set if no entry was read. Entries and Last are then 0, and each change has its step's size as its entry.
	BySteps bool `json:"by_steps,omitempty"`
}

func trustFollowCommand(a *cli.App) *cobra.Command {
	var t cli.TargetFlags
	var policyFile, out string
	var steps, noMemory bool
	cmd := &cobra.Command{
		Use:   "follow",
		Short: "Update a trust file to the cluster's current keys",
		Long: `Update your trust file after the cluster's keys or voters have changed. The command accepts
only changes that the previous keys have signed, so you needn't trust the source.

If you may read the whole chain, the command verifies it, and follows the changes in it.
Otherwise it follows steps: short statements in which the previous keys name the next ones.
Any role can get them from a node, and an extract has them too.
If you keep extracts, follow the newest one that has verified, before any other source.

The new file keeps the retired keys in comments. It still verifies earlier receipts, extracts
and backups, but no later entry that only retired keys have signed. So replace your old file.

If you have added outside witnesses to the file, or raised the threshold of its group
"cluster", the new file keeps those edits. Outside witnesses don't confirm a change.

The command never goes back to older keys. It also can't follow a restore, a recovery or a
takeover, which start a new log. After those, get a new trust file from someone you trust.`,
		Example: `  exonode trust follow --trust trust.txt --out trust.txt
  exonode trust follow --trust trust.txt --file june.jsonl --out trust.txt`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := t.Check(); err != nil {
				return err
			}
			if steps && !t.Live() {
				return cli.Usagef("--steps asks a running node: omit it with --file or --data-dir")
			}
			if err := cli.SpareEvidence(out); err != nil {
				return err
			}
			policy, err := a.ReadTrustPolicy(policyFile)
			if err != nil {
				return err
			}
			earlier, err := recall(policyFile, policy, noMemory)
			if err != nil {
				return err
			}
			// Retired keys must not name another successor than the one that an earlier check has seen.
			known, err := followedBy(policy, "", extract.Recall(policy, earlier.marks))
			if err != nil {
				return err
			}
			f, bySteps, err := followTrust(cmd, a, &t, known.Policy, steps, earlier.marks)
			if err != nil {
				return err
			}
			v := followView{OK: true, Origin: f.Origin, Entries: f.Entries, Last: f.Last, Policy: f.Policy.String(), BySteps: bySteps}
			v.Changes = append([]checkpoints.Change{}, slices.Concat(known.Changes, f.Changes)...)
			if len(v.Policy) > checkpoint.MaxPolicy {
				return cli.Failf(cli.CodePolicy, "keep the file for old proofs, and follow a copy without its lines \"# exonode retired\"",
					"the new trust file would have more than %d bytes", checkpoint.MaxPolicy)
			}
			if out != "" {
				if err := writePolicy(cmd.Context(), out, f.Policy); err != nil {
					return err
				}
			}
			v.note(a, policy, f.Unconfirmed)
			return a.Show(v, func(p *cli.Page) {
				if out == "" {
					p.WriteString(v.Policy)
				}
			})
		},
	}
	t.Register(cmd, a, true)
	cmd.Flags().Lookup("file").Usage = "export or extract `file`"
	cli.TrustFlag(cmd, &policyFile)
	cmd.Flags().StringVar(&out, "out", "", "output `file` (default: standard output)")
	cmd.Flags().BoolVar(&steps, "steps", false, "follow a node's steps even if you may read the whole chain, which is much faster")
	noMemoryFlag(cmd, &noMemory)
	return cmd
}

// note says what has changed since a policy. unconfirmed is as in checkpoints.Followed.
func (v *followView) note(a *cli.App, policy *checkpoint.Policy, unconfirmed uint64) {
	a.Note("followed %s from entry %d: %s", cli.Visible(v.Origin), policy.Size, plural.Of(len(v.Changes), "change"))
	format := "  entry %d changed the %s"
	if v.BySteps {
		format = "  the step at %d entries changed the %s"
	}
	voters := false
	for _, c := range v.Changes {
		what := c.What
		if what == "voters" {
			voters = true
			what = "voters or their keys"
		}
		a.Note(format, c.Entry, what)
	}
	if unconfirmed != 0 {
		a.Note("entry %d has a new log key that no checkpoint confirms yet: run the command again in a moment", unconfirmed)
	}
	if voters && policy.Quorum != checkpoint.VotersGroup {
		a.Note("only the voters confirmed the changes, not the outside witnesses in your trust file: checkpoints in the chain don't have their signatures")
	}
}

// followTrust follows a policy along a target's chain if the caller has that, and otherwise along its steps.
func followTrust(cmd *cobra.Command, a *cli.App, t *cli.TargetFlags, policy *checkpoint.Policy, steps bool,
	marks []extract.Mark,
) (f *checkpoints.Followed, bySteps bool, err error) {
	ctx := cmd.Context()
	if !policy.FollowsSteps() {
		return nil, false, cli.ErrNoPlace()
	}
	if steps {
		f, err = followNode(cmd, a, t.Node, policy)
		return f, true, err
	}
	target, err := a.OpenTarget(ctx, t)
	if file, ok := errors.AsType[*cli.ExtractError](err); ok {
		defer file.Close()
		f, err = followExtract(a, file, policy, marks)
		return f, true, cmp.Or(ctx.Err(), err)
	}
	if t.Live() && api.CodeOf(err) == api.Unauthorized {
		f, err = followNode(cmd, a, t.Node, policy)
		return f, true, err
	}
	if err != nil {
		return nil, false, cmp.Or(t.Again(), err)
	}
	target.Close()
	if err := t.Again(); err != nil {
		return nil, false, err
	}
	f, err = a.FollowFrom(ctx, checkpoints.NewHistory(targetOpener(ctx, a, t)), policy)
	return f, false, err
}

// stepCodes are the codes and hints for steps that don't continue from a policy.
var stepCodes = cli.ErrorCodes{
	{checkpoint.ErrSignature, cli.CodeNotVerified, "a signature was forged or altered: keep your trust file"},
	{checkpoint.ErrStep, cli.CodeNotVerified, "keep your trust file, and ask the cluster's operators why its keys did not sign the change"},
	{checkpoint.ErrQuorum, cli.CodeNoQuorum, ""},
}

func followNode(cmd *cobra.Command, a *cli.App, node string, policy *checkpoint.Policy) (*checkpoints.Followed, error) {
	ctx, cancel := a.WithTimeout(cmd)
	defer cancel()
	c, err := a.NodeClient(ctx, node)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	s, err := c.FollowTrust(ctx, policy)
	if errors.Is(err, client.ErrNoSteps) {
		return nil, explainNoSteps(s)
	}
	if err != nil {
		return nil, stepCodes.Wrap(err, "")
	}
	if len(s.Claimed.Logs) == 0 {
		return nil, cli.Failf(cli.CodeNotVerified, "ask another node, with --node", "the node's trust file names no log")
	}
	if slices.ContainsFunc(s.Steps, func(step *checkpoint.Step) bool { return extract.IsAhead(step, a.Now()) }) {
		return nil, errStepAhead()
	}
	return followedBy(policy, s.Claimed.Logs[0].Key.Name, s.Steps)
}

// explainNoSteps returns the error for a node whose keys the steps don't lead to.
func explainNoSteps(s *client.TrustSteps) error {
	origin := ""
	if len(s.Claimed.Logs) > 0 {
		origin = s.Claimed.Logs[0].Key.Name
	}
	sameLog := func(l checkpoint.PolicyLog) bool { return l.Key.Name == origin }
	sameLedger := func(l checkpoint.PolicyLog) bool { return path.Dir(l.Key.Name) == path.Dir(origin) }
	switch {
	case !slices.ContainsFunc(s.Policy.Logs, sameLedger):
		return cli.Failf(cli.CodeNoQuorum, "check the address; if it is right, ask the provider what became of your ledger",
			"the node has another ledger than the trust file: %q", origin)
	case !slices.ContainsFunc(s.Policy.Logs, sameLog):
		return cli.Failf(cli.CodeOlderEpoch, "ask the provider what happened; then get a new trust file from someone you trust, and keep this one for earlier proofs",
			"the log is now %q: it was restored, recovered or taken over, and no earlier keys can sign that", origin)
	case s.Claimed.Size < s.Policy.Size:
		return cli.Failf(cli.CodeStale, "keep your trust file, and try again later",
			"the node has %d entries, but the trust file knows of %d", s.Claimed.Size, s.Policy.Size)
	}
	return cli.Failf(cli.CodeNotVerified, "the node may be an impostor with retired keys: keep your trust file, and tell the provider", "%w", client.ErrNoSteps)
}

func followExtract(a *cli.App, file *cli.ExtractError, policy *checkpoint.Policy, marks []extract.Mark) (*checkpoints.Followed, error) {
	r, err := extract.Verify(file.Text, extract.Options{Trust: policy, Memory: marks, Now: a.Now()})
	if err != nil {
		err = stepCodes.Wrap(err, file.Name+" does not verify: ")
		if !cli.Is[*cli.Failure](err) {
			err = cli.Failf(cli.CodeNotVerified, "get the extract again", "%s does not verify: %w", file.Name, err)
		}
		return nil, err
	}
	if slices.Contains(r.Inconclusive, extract.Future) {
		return nil, errStepAhead()
	}
	if !r.WithSteps {
		return nil, cli.Failf(cli.CodeFile, "ask for a new one", "%s is an extract without steps", file.Name)
	}
	if r.By.Retired != nil {
		a.Note("warning: %s: %s", file.Name, r.By.Retired.Warning())
	}
	return followedBy(policy, r.Origin, r.Taken)
}

func errStepAhead() error {
	return cli.Failf(cli.CodeNotVerified, "check this computer's clock; if it is right, the source may be forged, so keep your trust file",
		"a change of keys or the log's end lies in the future, or beyond the log")
}

// followedBy returns the result of steps that are already verified.
func followedBy(policy *checkpoint.Policy, origin string, steps []*checkpoint.Step) (*checkpoints.Followed, error) {
	f := &checkpoints.Followed{Policy: policy, Origin: origin}
	for _, step := range steps {
		next, err := f.Policy.Apply(step)
		if err != nil {
			return nil, fmt.Errorf("take a verified step: %w", err)
		}
		if !slices.ContainsFunc(f.Policy.Logs, func(l checkpoint.PolicyLog) bool { return l.Key.Equal(&step.Log) }) {
			f.Changes = append(f.Changes, checkpoints.Change{Entry: step.Size, What: "log key"})
		}
		f.Changes = append(f.Changes, checkpoints.VotersChange(step.Size, f.Policy, next)...)
		f.Policy = next
	}
	return f, nil
}

// targetOpener opens a target for each pass of a checkpoints.History.
func targetOpener(ctx context.Context, a *cli.App, t *cli.TargetFlags) func() (chain.Source, func(), error) {
	return func() (chain.Source, func(), error) {
		s, err := a.OpenTarget(ctx, t)
		if err != nil {
			return nil, nil, err
		}
		return s.Source, s.Close, nil
	}
}
