package audit

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/evidence"
	"github.com/exonode/exonode/client/monitor"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/text/plural"
)

// monitorCodes gives a monitor's errors their codes and hints.
var monitorCodes = cli.ErrorCodes{
	{monitor.ErrFalseTally, cli.CodeEquivocation, "keep that checkpoint and a copy of the log as proof: `exonode verify` names the same entry"},
	{monitor.ErrRefused, cli.Code(api.Unauthorized), "use an auditor's token with --token-file, or start the log's nodes with `exonode serve --public-log`"},
	{monitor.ErrThrottled, cli.Code(api.QueueFull), "a node limits a host that it has often refused: check the tokens of all programs on this host; for another log, raise --interval"},
	{monitor.ErrUnreachable, cli.CodeUnreachable, "use the URL of a node or web server that serves /checkpoint and /tile/, or a directory with these files"},
	{monitor.ErrCheckpoint, cli.CodeNoCheckpoint, "check the URL: a log serves its checkpoint at /checkpoint below it"},
	{monitor.ErrUnsigned, cli.CodeUnsigned, "the trust file may be outdated, or for another log: " + renewPolicy},
	{checkpoint.ErrQuorum, cli.CodeNoQuorum, "the trust file may be outdated: " + renewPolicy},
	{checkpoint.ErrSignature, cli.CodeFalseSignature, "the checkpoint was altered, by the log or in transit: inspect it, and retry from another network"},
	{monitor.ErrOtherLog, cli.CodeOtherLog, "use another directory with --state: each log needs its own"},
	{monitor.ErrStale, cli.CodeStale, "the log, or a cache in front of it, served an old copy: use another node; if this persists, newer entries are being withheld"},
	{monitor.ErrTiles, cli.CodeTiles, "use another node or copy of the log"},
	{monitor.ErrInUse, cli.CodeDataInUse, "stop the other monitor, or use another directory with --state"},
	{monitor.ErrState, cli.CodeMonitorState, "free disk space or correct the permissions; if the directory is damaged, keep it as evidence, and use a new one with --state"},
}

// renewPolicy is the hint for verifiers whose policy may be outdated.
const renewPolicy = "update it with `exonode trust follow`, or export it again from a node that you trust"

// addLogLine is the hint for verifiers whose policy lacks an older key of the log.
const addLogLine = "add the old key's `log` line, from a trust file of that time, to a copy of yours"

func misbehaviour(m *monitor.MisbehaviourError, dir string) error {
	file := filepath.Join(dir, m.File)
	hint := fmt.Sprintf("keep this file as proof: anyone can check it with `exonode evidence verify %s --trust FILE`", file)
	switch {
	case m.Policy != "":
		hint = fmt.Sprintf("keep this file and its trust file, which has the log's keys from before and after a rotation; check them with `exonode evidence verify %s --trust %s`",
			file, filepath.Join(dir, m.Policy))
	case m.Finding.Second == nil:
		hint += ". The trust file needs an older key of the log: " + addLogLine
	}
	return cli.Failf(cli.CodeEquivocation, hint, "%w; the evidence is in %s", m, file)
}

func monitorFailure(err error, dir string) error {
	if m, ok := errors.AsType[*monitor.MisbehaviourError](err); ok {
		return misbehaviour(m, dir)
	}
	return monitorCodes.Wrap(err, "")
}

// readFailure is monitorFailure for a monitor's round that found no misbehaviour. It has the remedies for credentials.
func readFailure(a *cli.App, err error) error {
	const role = "it needs the auditor role (`exonode grant add`)"
	switch refused := errors.Is(err, monitor.ErrRefused); {
	case refused && a.TokenFile != "":
		hint := fmt.Sprintf("put a valid token in %s (`exonode token issue`); %s; a running monitor needs no restart", a.TokenFile, role)
		return cli.Failf(cli.Code(api.Unauthorized), hint, "%w", err)
	case refused && a.ClientCert != "":
		hint := fmt.Sprintf("put a valid certificate in %s (`exonode token register`); %s; a running monitor needs no restart", a.ClientCert, role)
		return cli.Failf(cli.Code(api.Unauthorized), hint, "%w", err)
	case cli.Is[*tls.CertificateVerificationError](err):
		return cli.Failf(cli.CodeUnreachable, "if the log's certificate has expired, ask its operators to renew it; otherwise, check the URL and --tls-ca", "%w", err)
	}
	return monitorFailure(err, "")
}

func monitorCommand(a *cli.App) *cobra.Command {
	var policyFile, dir, listen string
	var interval time.Duration
	var once bool
	cmd := &cobra.Command{
		Use:   "monitor URL|DIRECTORY",
		Short: "Monitor a log and detect misbehaviour",
		Long: `Keep verifying a log from outside, without trusting it. The log is an Exonode cluster, or
any other log in the format C2SP tlog-tiles. Give it as a URL, or as a directory with its
files. The monitor checks the signatures of each checkpoint, reads every new entry, and
computes the Merkle tree again.

The monitor remembers what it has verified in --state, which takes 32 bytes per entry. So
it notices if the log later shows a different history.

The log misbehaves if it signs a different history, or starts an epoch that its chain
doesn't declare. In that case, the monitor writes an evidence file to --state, prints its
path, and exits with status 1. After any other problem, it continues, and repeats the error
until it verifies again. With --once, every problem ends it with status 1.

To check that a running monitor verifies, pass --metrics-listen. Its /readyz fails if a
verification is more than a minute overdue, and /metrics has the same for Prometheus.

The monitor also recomputes each tally, on which complete extracts rest. If one is false, it
saves the signed checkpoint in --state, and exits with status 1.

You can replace the token and the trust file while the monitor runs. If it may read a node's
entries, it also accepts new keys and voters by itself, as long as the chain proves the
change. See docs/audit/TRANSPARENCY.md.`,
		Example: `  exonode trust export > trust.txt
  exonode monitor http://127.0.0.1:7482 --trust trust.txt --state monitor
  exonode monitor https://log.example/2026 --trust log.txt --state example --once`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := given("trust", policyFile, "state", dir); err != nil {
				return err
			}
			if interval <= 0 {
				return cli.Usagef("--interval is %v: want more than 0", interval)
			}
			policy, err := a.PolicyFile(policyFile, true, nil)
			if err != nil {
				return err
			}
			token := reread.Fixed("")
			if a.TokenFile != "" { // the one in the environment may be for another cluster
				if token, err = a.Bearer(); err != nil {
					return err
				}
			}
			log, err := openLog(a, args[0], token)
			if err != nil {
				return err
			}
			watch := newWatch(a, log, interval)
			defer watch.job.Stop()
			defer watch.end()
			m, err := monitor.Open(monitor.Config{
				Source: log, Policy: policy.Value(), Renew: newSuccession(a, policy, log).policy,
				Dir: dir, Tiles: log.url == "", Progress: watch.progress,
			})
			if err != nil {
				return monitorFailure(err, dir)
			}
			defer m.Close()
			if found, err := filepath.Glob(filepath.Join(dir, "evidence-*.txt")); err == nil && len(found) > 0 {
				a.Note("evidence of an earlier run is in %s", strings.Join(found, ", "))
			}
			if once {
				r, err := m.Round(cmd.Context())
				watch.end()
				if cli.Is[*monitor.MisbehaviourError](err) {
					return monitorFailure(err, dir)
				}
				if err != nil {
					return readFailure(a, err)
				}
				return watch.verified(r)
			}
			stopServing, err := watch.health.serve(&a.Printer, listen)
			if err != nil {
				return err
			}
			defer stopServing()
			err = m.Run(cmd.Context(), interval, watch.report)
			switch {
			case watch.failed != nil:
				return watch.failed
			case errors.Is(err, context.Canceled) && cmd.Context().Err() != nil:
				return nil // interrupted, as intended
			}
			watch.end()
			return monitorFailure(err, dir)
		},
	}
	cli.TrustFlag(cmd, &policyFile)
	cmd.Flags().StringVar(&dir, "state", "", "`directory` for verified state and evidence, created if missing")
	cmd.Flags().DurationVar(&interval, "interval", 10*time.Second, "time between requests for the log's checkpoint")
	cmd.Flags().BoolVar(&once, "once", false, "process the current checkpoint, then exit")
	cmd.Flags().StringVar(&listen, "metrics-listen", "", "`address` on which to serve /metrics and /readyz, without TLS or a token")
	cli.Exclusive(cmd, "once", "metrics-listen")
	return cmd
}

// given returns an error if a flag is missing. The arguments are pairs of a name and a value.
func given(flags ...string) error {
	for i := 0; i < len(flags); i += 2 {
		if flags[i+1] == "" {
			return cli.Usagef("--%s is missing", flags[i])
		}
	}
	return nil
}

func evidenceCommand(a *cli.App) *cobra.Command {
	return cli.Parent("evidence", "Verify evidence of a log's misbehaviour", evidenceVerifyCommand(a))
}

// evidenceView is genuine evidence as it is printed.
type evidenceView struct {
	OK    bool          `json:"ok"`
	Kind  evidence.Kind `json:"kind"`
	What  string        `json:"what"`
	Notes []signedView  `json:"checkpoints"`
}

type signedView struct {
	Origin   string       `json:"origin"`
	Size     uint64       `json:"size"`
	Root     chain.Hash   `json:"root"`
	LogKey   string       `json:"log_key"`
	Cosigned []cosignView `json:"cosigned"`
	// Cosigners counts the witnesses in the policy. If none of them cosigned, only the log's key
	// vouches for the checkpoint, and every voter has that.
	Cosigners int `json:"cosigners"`
}

func newSignedView(n *checkpoint.Note, j *checkpoint.Judgement, policy *checkpoint.Policy) signedView {
	c := &n.Checkpoint
	return signedView{
		Origin: c.Origin, Size: c.Size, Root: c.Root, LogKey: j.Log.Key.String(), Cosigned: cosignViews(j), Cosigners: len(policy.Witnesses),
	}
}

// evidenceCodes gives the errors of false evidence their codes and hints.
var evidenceCodes = cli.ErrorCodes{
	{evidence.ErrFormat, cli.CodeEvidence, "use a file from `exonode monitor`, `anchor` or `export --tiles`"},
	{evidence.ErrNotEvidence, cli.CodeFalseEvidence, "the log's statements in it do not contradict each other, so it proves nothing against the log"},
	{checkpoint.ErrQuorum, cli.CodeUnsigned, "the trust file is for another log, or lacks an older key of this one: " + addLogLine + ". Otherwise, the log did not sign this, and the file proves nothing"},
	{checkpoint.ErrSignature, cli.CodeFalseEvidence, "the file was altered, or its signature was forged: it proves nothing"},
}

func evidenceVerifyCommand(a *cli.App) *cobra.Command {
	var policyFile string
	cmd := &cobra.Command{
		Use:   "verify FILE",
		Short: "Verify an evidence file offline",
		Long: `Check an evidence file from "exonode monitor" or "exonode anchor". The evidence is genuine
if the log really signed the statements in it, and those statements cannot be true. The
exit status is 0 if the evidence is genuine, and 1 if it proves nothing.

The trust file must contain the log's key. The command ignores the quorum that the trust
file requires. Note that every voter has the log's key, and so does every removed voter. A
checkpoint without cosignatures may therefore come from someone who stole a single disk.

If the log's key was rotated between two checkpoints, the trust file needs a "log" line
for each key. The monitor writes such a trust file next to the evidence. Before you use
it, compare its keys with those in your own trust files.`,
		Example: "  exonode evidence verify monitor/evidence-fork-0123456789abcdef.txt --trust trust.txt",
		Args:    cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := given("trust", policyFile); err != nil {
				return err
			}
			policy, err := a.ReadTrustPolicy(policyFile)
			if err != nil {
				return err
			}
			b, err := a.ReadLimited(args[0], evidence.MaxSize)
			if err != nil {
				return cli.Misuse(cli.CodeFile, "", fmt.Errorf("read the evidence: %w", err))
			}
			v, err := verifyEvidence(b, policy)
			if err != nil {
				return evidenceCodes.Wrap(err, cli.FileName(args[0])+" is not evidence: ")
			}
			return a.Show(v, func(p *cli.Page) { v.print(p, cli.FileName(args[0])) })
		},
	}
	cli.TrustFlag(cmd, &policyFile)
	return cmd
}

func verifyEvidence(b []byte, policy *checkpoint.Policy) (*evidenceView, error) {
	e, err := evidence.Parse(b)
	if err != nil {
		return nil, err
	}
	f, err := e.Verify(policy)
	if err != nil {
		return nil, err
	}
	v := &evidenceView{OK: true, Kind: f.Kind, What: f.What}
	if e.First != nil {
		v.Notes = append(v.Notes, newSignedView(e.First, f.First, policy))
	}
	v.Notes = append(v.Notes, newSignedView(e.Second, f.Second, policy))
	return v, nil
}

func (v *evidenceView) print(p *cli.Page, file string) {
	p.Printf("%s is genuine: the log signed something that cannot be true (%s)\n  %s\n", file, v.Kind, v.What)
	for _, n := range v.Notes {
		p.Printf("  checkpoint  %s of %s\n    root      %s\n    signed    %s\n", plural.Of(n.Size, "entry"), n.Origin, n.Root, n.LogKey)
		p.Printf("    cosigned  by %d of %d witnesses in the trust file", len(n.Cosigned), n.Cosigners)
		if len(n.Cosigned) == 0 {
			p.Printf(": anyone with the log's key could have made this checkpoint")
		}
		p.Printf("\n")
		for _, c := range n.Cosigned {
			p.Printf("      %s at %s\n", c.Witness, c.Time)
		}
	}
}
