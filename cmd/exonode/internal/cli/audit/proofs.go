package audit

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/chain/origins"
	"github.com/exonode/exonode/chain/receipt"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/outfile"
)

// checkpointView is the JSON output for a checkpoint.
type checkpointView struct {
	Origin string     `json:"origin"`
	Size   uint64     `json:"size"`
	Root   chain.Hash `json:"root"`
	Note   string     `json:"note"`
}

// findCurrentNode moves the client to a node that is up to date. If it finds none soon, it warns.
func findCurrentNode(ctx context.Context, a *cli.App, c *client.Client, what string) {
	ctx, cancel := context.WithTimeout(ctx, min(a.Timeout/2, 3*time.Second))
	defer cancel()
	_, err := c.At(client.Linearizable).Head(ctx)
	timedOut := err != nil && ctx.Err() != nil
	if timedOut || api.CodeOf(err).Retryable() {
		a.Note("warning: the %s may be outdated, since no node could confirm that it is up to date: %v", what, err)
	}
}

func checkpointCommand(a *cli.App) *cobra.Command {
	var size uint64
	cmd := &cobra.Command{
		Use:   "checkpoint",
		Short: "Print the newest final checkpoint",
		Long: `Print the newest final checkpoint. A checkpoint is a signed statement of the chain's size
and of its Merkle tree's root. It is final once a quorum of the voters has cosigned it.
The formats are C2SP tlog-checkpoint and tlog-cosignature.`,
		Example: "  exonode checkpoint --size 1000 > checkpoint.txt",
		Args:    cli.NoArgs,
		RunE: a.Online(func(ctx context.Context, c *client.Client, _ []string) error {
			if size == 0 {
				findCurrentNode(ctx, a, c, "checkpoint")
			}
			n, err := a.WarnOfOutages(c.Reader).Checkpoint(ctx, size)
			if err != nil {
				return err
			}
			p := &n.Checkpoint
			return a.Say(checkpointView{p.Origin, p.Size, p.Root, string(n.Bytes())}, "%s", n.Bytes())
		}),
	}
	cmd.Flags().Uint64Var(&size, "size", 0, "wait for a checkpoint with at least this many entries")
	return cmd
}

func receiptCommand(a *cli.App) *cobra.Command {
	var file, wait string
	var envelope bool
	cmd := &cobra.Command{
		Use:   "receipt SEQUENCE",
		Short: "Create an offline proof that an entry is in the chain",
		Long: `Create a receipt: a file that proves offline that an entry is in the chain. The receipt
contains the entry's header. With --envelope, it also contains the payload. Its format is
C2SP tlog-proof. If the policy has made the subject and the actor erasable, only a receipt
with --envelope proves them. Since a header can name people too, only you can read the file.

The recipient checks it with "exonode receipt verify", and needs a trust file from
"exonode trust export" for that.

If no checkpoint covers the entry yet, the command waits for one. If the recipient's trust
file requires outside witnesses, use --wait witnessed.`,
		Example: "  exonode receipt 42\n  exonode receipt 42 --envelope --out payment.tlog-proof",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			seq, err := cli.ParseSequence(args[0])
			if err != nil {
				return err
			}
			if wait != cli.WaitFinal && wait != cli.WaitWitnessed {
				return cli.Usagef("--wait is %q: want %s or %s", wait, cli.WaitFinal, cli.WaitWitnessed)
			}
			return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
				r, err := a.WarnOfOutages(cli.CheckpointReader(c, wait)).Receipt(ctx, seq, true)
				if err != nil {
					return err
				}
				if envelope && r.Envelope == nil {
					a.Note("entry %d is redacted or has expired: the receipt has no envelope", seq)
				}
				if !envelope {
					dropEnvelopes(&a.Printer, r)
				}
				if file == "-" {
					_, err := a.Stdout.Write(r.Bytes())
					return err
				}
				if file == "" {
					file = strconv.FormatUint(seq, 10) + receipt.Suffix
				}
				if err := outfile.WriteBytes(ctx, file, 0o600, r.Bytes()); err != nil {
					return cli.Misuse(cli.CodeFile, "", fmt.Errorf("write the receipt: %w", err))
				}
				out := map[string]any{"file": file, "bytes": len(r.Bytes()), "sequence": seq, "size": r.Note.Checkpoint.Size}
				return a.Say(out, "%s proves entry %d in the tree of %d entries (%d bytes)\n", file, seq, r.Note.Checkpoint.Size, len(r.Bytes()))
			})
		},
	}
	cmd.Flags().StringVar(&file, "out", "", "`file` to write, - for standard output (default: SEQUENCE"+receipt.Suffix+")")
	cmd.Flags().BoolVar(&envelope, "envelope", false, "include the payload")
	cmd.Flags().StringVar(&wait, "wait", cli.WaitFinal, "wait until the checkpoint has this `state`: final, or witnessed (also cosigned by a quorum of outside witnesses)")
	_ = cmd.RegisterFlagCompletionFunc("wait", cobra.FixedCompletions([]string{cli.WaitFinal, cli.WaitWitnessed}, cobra.ShellCompDirectiveNoFileComp))
	cmd.AddCommand(receiptVerifyCommand(a))
	return cmd
}

// dropEnvelopes removes a receipt's envelopes, and says if it thereby loses the subject or the actor.
func dropEnvelopes(pr *cli.Printer, r *receipt.Receipt) {
	record := chain.Record{Envelope: r.Envelope, Beside: r.Beside}
	if record.HasNames() {
		pr.Note("the receipt lacks the subject and the actor of entry %d, which are erasable: --envelope adds them, with the payload", r.Index)
	}
	r.Envelope = nil
	r.Beside = nil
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
	// Workspace, Subject, Actor, Principal and Verdict are as in an entry.
	Workspace string             `json:"workspace"`
	Subject   string             `json:"subject,omitempty"`
	Actor     string             `json:"actor,omitempty"`
	Principal string             `json:"principal"`
	Verdict   *entryjson.Verdict `json:"verdict,omitempty"`
	Envelope  bool               `json:"envelope"`
	Cosigned  []cosignView       `json:"cosigned"`
	// Payload is nil if the receipt has no envelope.
	Payload *entryjson.Payload `json:"payload,omitempty"`
	// NamesUnknown is set if the entry may have a subject or an actor in an envelope that the receipt lacks.
	NamesUnknown bool `json:"names_unknown,omitempty"`
	// KeysRetired is when the keys were retired, if only retired keys have signed.
	KeysRetired string `json:"keys_retired,omitempty"`

	retired *checkpoint.Retired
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

// receiptCodes are the codes and hints for receipts that don't verify.
var receiptCodes = cli.ErrorCodes{
	{receipt.ErrFormat, cli.CodeReceipt, "use a file that `exonode receipt` wrote"},
	{receipt.ErrNoEntry, cli.CodeReceipt, "the file is a proof without its entry: use a file that `exonode receipt` wrote, or check it with scripts/verify.py and an export"},
	{checkpoint.ErrRetired, cli.CodeNoQuorum, "keep the file as evidence, and tell the provider"},
	{checkpoint.ErrQuorum, cli.CodeNoQuorum, "if the trust file is older than the receipt, update it with `exonode trust follow`; if it is newer, use an earlier file, or ask for a new receipt; also check that both are from the same cluster"},
	{checkpoint.ErrSignature, cli.CodeBadReceipt, "a signature was forged or altered: keep the file as evidence"},
	{chain.ErrProof, cli.CodeBadReceipt, "the entry isn't in the signed tree: the file was altered or forged"},
	{receipt.ErrEntry, cli.CodeBadReceipt, "the header or the payload isn't the proven one: the file was altered"},
}

func receiptVerifyCommand(a *cli.App) *cobra.Command {
	var policyFile string
	cmd := &cobra.Command{
		Use:   "verify FILE",
		Short: "Verify a receipt offline",
		Long: `Verify a receipt offline, and show its entry and payload. The command checks three things,
and exits with status 1 if any of them fails:
- The checkpoint has the signatures that the trust file requires.
- The Merkle proof leads from the entry to the checkpoint's root.
- The header and the payload in the receipt belong to that entry.

If the keys have changed since your trust file, update it with "exonode trust follow". The
updated file still verifies earlier receipts, and says if only retired keys have signed one.`,
		Example: "  exonode trust export > trust.txt\n  exonode receipt verify 42.tlog-proof --trust trust.txt\n  exonode receipt 42 --out - | exonode receipt verify - --trust trust.txt",
		Args:    cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			policy, err := a.ReadTrustPolicy(policyFile)
			if err != nil {
				return err
			}
			b, err := a.ReadLimited(args[0], receipt.MaxSize)
			if err != nil {
				return cli.Misuse(cli.CodeFile, "", fmt.Errorf("read the receipt: %w", err))
			}
			v, err := verifyReceipt(b, policy)
			if err != nil {
				return receiptCodes.Wrap(err, cli.FileName(args[0])+" does not verify: ")
			}
			return a.Show(v, func(p *cli.Page) { v.print(p, cli.FileName(args[0])) })
		},
	}
	cli.TrustFlag(cmd, &policyFile)
	cli.AcceptPolicyForTrust(cmd)
	return cmd
}

func verifyReceipt(b []byte, policy *checkpoint.Policy) (*provedView, error) {
	r, err := receipt.Parse(b)
	if err != nil {
		return nil, err
	}
	p, err := r.Verify(policy)
	if err != nil {
		return nil, origins.Explain(err, policy, r.Note.Checkpoint.Origin)
	}
	c := &r.Note.Checkpoint
	e := entryjson.New(&chain.Entry{Header: p.Header, Hash: p.Hash, Envelope: p.Envelope})
	v := &provedView{
		OK: true, Origin: c.Origin, Size: c.Size, Sequence: e.Sequence, Hash: e.Hash, Time: e.Time,
		Source: e.Source, ID: e.ID, Kind: e.Kind, Workspace: e.Workspace, Subject: e.Subject, Actor: e.Actor, Principal: e.Principal,
		Verdict: e.Verdict, Envelope: p.Envelope != nil, Cosigned: cosignViews(&p.By), NamesUnknown: p.NamesUnknown(),
	}
	if v.retired = p.By.Retired; v.retired != nil {
		v.KeysRetired = entryjson.Time(v.retired.Time)
	}
	if p.Envelope != nil {
		v.Payload = &e.Payload
	}
	return v, nil
}

func (v *provedView) print(p *cli.Page, file string) {
	line := func(name, format string, args ...any) {
		p.Printf("  %-9s %s\n", name, cli.Visible(fmt.Sprintf(format, args...)))
	}
	if v.retired != nil {
		p.Printf("%s\n\n%s is genuine, by those keys\n", v.retired.Warning(), file)
	} else {
		p.Printf("%s is genuine\n", file)
	}
	line("log", "%s", v.Origin)
	line("entry", "%d of %d", v.Sequence, v.Size)
	line("hash", "%s", v.Hash)
	line("time", "%s", v.Time)
	line("event", "%s %s of %s", v.Kind, v.ID, v.Source)
	line("workspace", "%s", v.Workspace)
	if v.Subject != "" {
		line("subject", "%s", v.Subject)
	}
	if v.Actor != "" {
		line("actor", "%s", cli.ActorText(v.Actor, v.Principal))
	}
	if v.NamesUnknown {
		line("names", "none in the receipt; an erasable subject or actor would be with the event's payload")
	}
	line("principal", "%s", v.Principal)
	if v.Verdict != nil {
		line("verdict", "%s", cli.VerdictText(v.Verdict.Decision, v.Verdict.Gate, v.Verdict.Reasons))
		// A denial names a request too, if its event was approved but couldn't take effect.
		if v.Verdict.Request != 0 && v.Verdict.Decision != chain.Deny.String() {
			line("approved", "the verdict names request %d, whose approval admitted this entry", v.Verdict.Request)
			line("", "The receipt doesn't say who approved. `exonode get %d` lists the approvals,", v.Sequence)
			line("", "and each is an entry with its own receipt.")
		}
	}
	for _, c := range v.Cosigned {
		line("cosigned", "%s at %s", c.Witness, c.Time)
	}
	if v.Payload == nil {
		line("payload", "not in the receipt; the header has its hash")
	} else {
		line("payload", "%s", strings.TrimSuffix(fmt.Sprintf("%d bytes, %s", v.Payload.Size, v.Payload.ContentType), ", "))
		var data cli.Page
		cli.PrintData(&data, v.Payload.Data)
		for text := range strings.Lines(data.String()) {
			p.WriteString("  " + text) // deeper than the receipt's own lines, which a payload could imitate
		}
	}
}

func trustCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "trust",
		Short: "Export and update the trust file, which has the keys that you verify against",
		Args:  cli.NoArgs,
	}
	cmd.AddCommand(trustExportCommand(a), trustFollowCommand(a), trustForgetCommand(a))
	return cmd
}

func writePolicy(ctx context.Context, file string, p *checkpoint.Policy) error {
	if err := outfile.WriteBytes(ctx, file, 0o644, []byte(p.String())); err != nil {
		return cli.Misuse(cli.CodeFile, "", fmt.Errorf("write the trust file: %w", err))
	}
	return nil
}
