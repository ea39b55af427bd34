package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/receipt"
	"github.com/exonode/exonode/chain/view"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/plural"
	"github.com/exonode/exonode/node/checkpoints"
)

// checkpointView is the JSON output for a checkpoint.
type checkpointView struct {
	Origin string     `json:"origin"`
	Size   uint64     `json:"size"`
	Root   chain.Hash `json:"root"`
	Note   string     `json:"note"`
}

func (a *app) checkpointCommand() *cobra.Command {
	var size uint64
	cmd := &cobra.Command{
		Use:   "checkpoint",
		Short: "Print the newest final checkpoint",
		Long: `Print the newest final checkpoint: the log's signed statement about its Merkle tree,
with the cosignatures of a quorum of voters (C2SP tlog-checkpoint and tlog-cosignature).`,
		Example: "  exonode checkpoint --size 1000 > checkpoint.txt",
		Args:    noArgs,
		RunE: a.online(func(ctx context.Context, c *client.Client, _ []string) error {
			n, err := c.Checkpoint(ctx, size)
			if err != nil {
				return err
			}
			p := &n.Checkpoint
			return a.say(checkpointView{p.Origin, p.Size, p.Root, string(n.Bytes())}, "%s", n.Bytes())
		}),
	}
	cmd.Flags().Uint64Var(&size, "size", 0, "wait for a checkpoint with at least this many entries")
	return cmd
}

func (a *app) receiptCommand() *cobra.Command {
	var file, wait string
	var envelope bool
	cmd := &cobra.Command{
		Use:   "receipt SEQUENCE",
		Short: "Create an offline proof that an entry is in the chain",
		Long: `Create a receipt: a file that proves offline that an entry is in the chain (C2SP
tlog-proof). It contains the entry's header, and with --envelope also the payload.
Recipients check it with "exonode receipt verify" and a policy from "exonode trust
export".

If no checkpoint covers the entry yet, the command waits for one. If the recipient's
policy requires outside witnesses, use --wait witnessed.`,
		Example: "  exonode receipt 42\n  exonode receipt 42 --envelope --file payment.tlog-proof",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			seq, err := sequence(args[0])
			if err != nil {
				return err
			}
			if wait != waitFinal && wait != waitWitnessed {
				return usagef("--wait is %q: want %s or %s", wait, waitFinal, waitWitnessed)
			}
			return a.withClient(cmd, func(ctx context.Context, c *client.Client) error {
				r, err := waiting(c, wait).Receipt(ctx, seq, envelope)
				if err != nil {
					return err
				}
				if envelope && r.Envelope == nil {
					a.note("entry %d is redacted: the receipt has no envelope", seq)
				}
				if file == "-" {
					_, err := a.stdout.Write(r.Bytes())
					return err
				}
				if file == "" {
					file = strconv.FormatUint(seq, 10) + receipt.Suffix
				}
				if err := writeBytes(ctx, file, 0o644, r.Bytes()); err != nil {
					return misuse(codeFile, "", fmt.Errorf("write the receipt: %w", err))
				}
				out := map[string]any{"file": file, "bytes": len(r.Bytes()), "sequence": seq, "size": r.Note.Checkpoint.Size}
				return a.say(out, "%s proves entry %d in the tree of %d entries (%d bytes)\n", file, seq, r.Note.Checkpoint.Size, len(r.Bytes()))
			})
		},
	}
	cmd.Flags().StringVar(&file, "file", "", "`file` to write, - for standard output (default: SEQUENCE"+receipt.Suffix+")")
	cmd.Flags().BoolVar(&envelope, "envelope", false, "include the payload")
	cmd.Flags().StringVar(&wait, "wait", waitFinal, "`state` of the checkpoint to wait for: final, or witnessed (also cosigned by a quorum of outside witnesses)")
	_ = cmd.RegisterFlagCompletionFunc("wait", cobra.FixedCompletions([]string{waitFinal, waitWitnessed}, cobra.ShellCompDirectiveNoFileComp))
	cmd.AddCommand(a.receiptVerifyCommand())
	return cmd
}

// provedView is the output for a verified receipt.
type provedView struct {
	OK       bool       `json:"ok"`
	Origin   string     `json:"origin"`
	Size     uint64     `json:"size"`
	Sequence uint64     `json:"sequence"`
	Hash     chain.Hash `json:"hash"`
	Time     string     `json:"time"`
	Source   string     `json:"source"`
	ID       string     `json:"id"`
	Kind     string     `json:"kind"`
	// Workspace, Subject, Principal and Verdict are as in an entry.
	Workspace string        `json:"workspace"`
	Subject   string        `json:"subject,omitempty"`
	Principal string        `json:"principal"`
	Verdict   *view.Verdict `json:"verdict,omitempty"`
	Envelope  bool          `json:"envelope"`
	Cosigned  []cosignView  `json:"cosigned"`
	// Payload is nil if the receipt has no envelope.
	Payload *view.Payload `json:"payload,omitempty"`
}

type cosignView struct {
	Witness string `json:"witness"`
	Time    string `json:"time"`
}

func cosignViews(j *checkpoint.Judgement) []cosignView {
	views := []cosignView{}
	for _, by := range j.Cosigned {
		views = append(views, cosignView{by.Witness, time.Unix(int64(by.Time), 0).UTC().Format(time.RFC3339)})
	}
	return views
}

// errorCodes gives errors their codes and hints in one command. The first match counts.
type errorCodes []struct {
	err  error
	code code
	hint string
}

// wrap returns err with its code and hint, and a prefix for its text. It returns other errors unchanged.
func (codes errorCodes) wrap(err error, prefix string) error {
	for _, c := range codes {
		if errors.Is(err, c.err) {
			return failf(c.code, c.hint, "%s%w", prefix, err)
		}
	}
	return err
}

// receiptCodes are the codes and hints for receipts that don't verify.
var receiptCodes = errorCodes{
	{receipt.ErrFormat, codeReceipt, "use a file that `exonode receipt` wrote"},
	{receipt.ErrNoEntry, codeReceipt, "the file is a proof without its entry: use a file that `exonode receipt` wrote, or check it with scripts/verify.py and an export"},
	{checkpoint.ErrQuorum, codeNoQuorum, "use the policy from the time of the receipt, or ask for a new receipt; if the policy is older than the receipt, update it with `exonode trust follow`; also check that both are from the same cluster"},
	{checkpoint.ErrSignature, codeBadReceipt, "a signature was forged or altered: keep the file as evidence"},
	{chain.ErrProof, codeBadReceipt, "the entry isn't in the signed tree: the file was altered or forged"},
	{receipt.ErrEntry, codeBadReceipt, "the header or the payload isn't the proven one: the file was altered"},
}

func (a *app) receiptVerifyCommand() *cobra.Command {
	var policyFile string
	cmd := &cobra.Command{
		Use:   "verify FILE",
		Short: "Verify a receipt offline",
		Long: `Verify a receipt offline, and show its entry and payload. The exit status is 1 unless
the policy accepts the checkpoint, the Merkle proof leads from the entry to the
checkpoint's root, and the header and payload are those of the proven entry.

Use the policy from the time of the receipt, since the log's key and the voters change.
Keep old policies, or ask for a new receipt of the same entry.`,
		Example: "  exonode trust export > policy.txt\n  exonode receipt verify 42.tlog-proof --policy policy.txt\n  exonode receipt 42 --file - | exonode receipt verify - --policy policy.txt",
		Args:    cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			policy, err := a.readTrustPolicy(policyFile)
			if err != nil {
				return err
			}
			b, err := a.readLimited(args[0], receipt.MaxSize)
			if err != nil {
				return misuse(codeFile, "", fmt.Errorf("read the receipt: %w", err))
			}
			v, err := verifyReceipt(b, policy)
			if err != nil {
				return receiptCodes.wrap(err, fileName(args[0])+" does not verify: ")
			}
			return a.show(v, func(p *page) { v.print(p, fileName(args[0])) })
		},
	}
	policyFlag(cmd, &policyFile)
	return cmd
}

func verifyReceipt(b []byte, policy *checkpoint.Policy) (*provedView, error) {
	r, err := receipt.Parse(b)
	if err != nil {
		return nil, err
	}
	p, err := r.Verify(policy)
	if err != nil {
		return nil, err
	}
	c, e := &r.Note.Checkpoint, view.New(&chain.Entry{Header: p.Header, Hash: p.Hash, Envelope: p.Envelope})
	v := &provedView{
		OK: true, Origin: c.Origin, Size: c.Size, Sequence: e.Sequence, Hash: e.Hash, Time: e.Time,
		Source: e.Source, ID: e.ID, Kind: e.Kind, Workspace: e.Workspace, Subject: e.Subject, Principal: e.Principal,
		Verdict: e.Verdict, Envelope: p.Envelope != nil, Cosigned: cosignViews(&p.By),
	}
	if p.Envelope != nil {
		v.Payload = &e.Payload
	}
	return v, nil
}

func (v *provedView) print(p *page, file string) {
	line := func(name, format string, args ...any) {
		p.printf("  %-9s %s\n", name, visible(fmt.Sprintf(format, args...)))
	}
	p.printf("%s is genuine\n", file)
	line("log", "%s", v.Origin)
	line("entry", "%d of %d", v.Sequence, v.Size)
	line("hash", "%s", v.Hash)
	line("time", "%s", v.Time)
	line("event", "%s %s of %s", v.Kind, v.ID, v.Source)
	line("workspace", "%s", v.Workspace)
	if v.Subject != "" {
		line("subject", "%s", v.Subject)
	}
	line("principal", "%s", v.Principal)
	if v.Verdict != nil {
		line("verdict", "%s", verdictText(v.Verdict.Decision, v.Verdict.Gate, v.Verdict.Reasons))
	}
	for _, c := range v.Cosigned {
		line("cosigned", "%s at %s", c.Witness, c.Time)
	}
	if v.Payload == nil {
		line("payload", "not in the receipt; the header has its hash")
	} else {
		line("payload", "%s", strings.TrimSuffix(fmt.Sprintf("%d bytes, %s", v.Payload.Size, v.Payload.ContentType), ", "))
		var data page
		printData(&data, v.Payload.Data)
		for text := range strings.Lines(data.String()) {
			p.WriteString("  " + text) // deeper than the receipt's own lines, which a payload could imitate
		}
	}
}

func (a *app) trustCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "trust",
		Short: "Export and update the keys to verify against",
		Args:  noArgs,
	}
	var file string
	export := &cobra.Command{
		Use:   "export",
		Short: "Export the public keys needed to verify this cluster",
		Long: `Export the policy that this cluster's final checkpoints satisfy (C2SP tlog-policy): the
log's key, the voters' cosigning keys, and their quorum.

Get this file once, from a node and over a connection that you trust: all later
verification relies on it.`,
		Example: "  exonode trust export > policy.txt",
		Args:    noArgs,
		RunE: a.online(func(ctx context.Context, c *client.Client, _ []string) error {
			p, err := c.TrustPolicy(ctx)
			if err != nil {
				return err
			}
			if file != "" {
				return writePolicy(ctx, file, p)
			}
			return a.say(map[string]string{"policy": p.String()}, "%s", p.String())
		}),
	}
	export.Flags().StringVar(&file, "file", "", "output `file` (default: standard output)")
	cmd.AddCommand(export, a.trustFollowCommand())
	return cmd
}

func writePolicy(ctx context.Context, file string, p *checkpoint.Policy) error {
	if err := writeBytes(ctx, file, 0o644, []byte(p.String())); err != nil {
		return misuse(codeFile, "", fmt.Errorf("write the policy: %w", err))
	}
	return nil
}

// followView is the JSON output of trust follow.
type followView struct {
	OK      bool   `json:"ok"`
	Origin  string `json:"origin"`
	Entries uint64 `json:"entries"`
	Last    uint64 `json:"last"`
	Policy  string `json:"policy"`
	// Changes lead from the old policy to this one.
	Changes []checkpoints.Change `json:"changes"`
}

func (a *app) trustFollowCommand() *cobra.Command {
	var t targetFlags
	var policyFile, out string
	cmd := &cobra.Command{
		Use:   "follow",
		Short: "Update a trusted policy to the cluster's current keys",
		Long: `Update a policy that you trust to the newest one in the chain. The chain must have a
checkpoint that satisfies your policy, and the previous voters must have confirmed each
change. The command verifies the whole chain on the way.

Your own changes to the file stay: outside witnesses, and a higher threshold of the
group "cluster". But the voters alone confirm changes, since checkpoints in the chain
lack signatures of outside witnesses.

The command never goes back to an older chain. A recovery from quorum loss starts a new
log, which it cannot follow: get a new policy from someone you trust.`,
		Example: "  exonode trust follow --policy policy.txt --file chain.bin --out newer.txt",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cmp.Or(t.check(), t.again()); err != nil {
				return err
			}
			policy, err := a.readTrustPolicy(policyFile)
			if err != nil {
				return err
			}
			f, err := a.followFrom(cmd.Context(), a.opener(cmd.Context(), &t), policy, nil)
			if err != nil {
				return err
			}
			v := followView{OK: true, Origin: f.Origin, Entries: f.Entries, Last: f.Last, Policy: f.Policy.String(), Changes: append([]checkpoints.Change{}, f.Changes...)}
			if out != "" {
				if err := writePolicy(cmd.Context(), out, f.Policy); err != nil {
					return err
				}
			}
			a.note("followed %s from entry %d: %s", v.Origin, policy.Size, plural.Of(len(v.Changes), "change"))
			voters := false
			for _, c := range v.Changes {
				a.note("  entry %d changed the %s", c.Entry, c.What)
				voters = voters || c.What == "voters"
			}
			if f.Unconfirmed != 0 {
				a.note("entry %d has a new log key that no checkpoint confirms yet: run the command again in a moment", f.Unconfirmed)
			}
			if voters && policy.Quorum != "cluster" {
				a.note("only the voters confirmed the changes, not the outside witnesses in your policy: checkpoints in the chain don't have their signatures")
			}
			return a.show(v, func(p *page) {
				if out == "" {
					p.WriteString(v.Policy)
				}
			})
		},
	}
	t.register(cmd, a, true)
	policyFlag(cmd, &policyFile)
	cmd.Flags().StringVar(&out, "out", "", "output `file` (default: standard output)")
	return cmd
}

// opener opens a target once for each pass of followFrom.
func (a *app) opener(ctx context.Context, t *targetFlags) func() (chain.Source, func(), error) {
	return func() (chain.Source, func(), error) {
		s, err := a.openTarget(ctx, t)
		if err != nil {
			return nil, nil, err
		}
		return s.source, s.close, nil
	}
}

// followFrom verifies a chain against a policy and returns the newest policy. beside are checkpoints that came with the
// chain.
func (a *app) followFrom(ctx context.Context, open func() (chain.Source, func(), error), policy *checkpoint.Policy, beside []*checkpoint.Note) (*checkpoints.Followed, error) {
	bar := a.progress("following", 0, false)
	f, err := checkpoints.Follow(ctx, open, policy, beside, func(p chain.Progress) { bar.set(p.Done) })
	bar.done()
	if err = followCodes.wrap(err, ""); is[*failure](err) {
		return nil, err
	}
	if is[*chain.BadEntryError](err) {
		return nil, failf(codeNotVerified, "run `exonode verify` for details, and get the chain from another source", "%w", err)
	}
	return f, err
}

// followCodes are the codes and hints for a chain that doesn't continue from a policy.
var followCodes = errorCodes{
	{checkpoints.ErrNoAnchor, codeNoQuorum, "the policy is from another cluster: run `exonode trust export` against a node that you trust"},
	{checkpoints.ErrUnsigned, codeNoQuorum, "the chain may be forged. A cluster records a checkpoint seconds after a change of voters or of the log's key: use a newer export, or get a newer policy from someone you trust"},
	{checkpoints.ErrPlace, codePolicy, "start from a file that `exonode trust export` wrote, and keep its first line and its group \"cluster\""},
	{checkpoints.ErrOlder, codeStale, "keep your policy, or use a newer export of the chain"},
	{checkpoints.ErrBroken, codeNotVerified, "too few of the voters that you trust confirmed a change of voters: get a new policy from a node that you trust; if two roots have the same size, keep both as evidence"},
	{checkpoints.ErrNewEpoch, codeOlderEpoch, "ask the cluster's operators for the recovery report and a new policy"},
}
