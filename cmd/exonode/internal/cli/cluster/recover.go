package cluster

import (
	"crypto/ed25519"
	"errors"
	"path/filepath"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/credential"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/founders"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/datadir"
)

// maxReason is the maximum size of a recovery's reason in bytes. That is enough for a sentence or
// two.
const maxReason = 1000

func recoverCommand(a *cli.App) *cobra.Command {
	var cfg node.RecoverConfig
	var seen, dir string
	var grants []string
	var yes bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Rebuild a cluster from one node after permanent quorum loss",
		Long: `Rebuild the cluster from one stopped node, after at least half of the voters were lost
for good. docs/repair/recover.md has the steps.

Without --yes, the command only reports what it would do. Run it that way on every
surviving node, and compare where their Raft logs end. Choose the node with the highest
term and, among those, the highest index. If no surviving node has an event, that event is
lost, even if it was acknowledged.

With --yes, the node becomes the cluster's only member, and begins a new epoch of the
chain. Start the node as usual. Other nodes then join it with empty data directories.
Never start a former member with its old data: a quorum of such nodes would continue the
old chain.

The new epoch's number depends on the member and on the time, so a second takeover doesn't
repeat the first one's. An old copy may have missed several recoveries. If you recover
from one, pass a recent checkpoint with --checkpoint, or choose the number with --epoch.

If a wrong clock has moved the chain's time into the future, the new epoch returns to this
machine's time.

Use --grant if you are locked out of the cluster. It gives a principal roles, a new token
and a new key. The principal's suspensions end, and its earlier tokens and keys stop
working. Auditors can see this in the chain.

If the command is interrupted, run it again. A node can't start on the directory until the
command has finished.`,
		Example: "  exonode cluster recover --data-dir exonode-data --reason \"site B burnt\" --yes\n" +
			"  exonode cluster recover --data-dir restored --checkpoint newest.txt --reason \"restored from a backup\" --yes\n" +
			"  exonode cluster recover --data-dir exonode-data --grant olga=operator --reason \"token lost\" --yes",
		Args: cli.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if cfg.DataDir == "" {
				return cli.Usagef("--data-dir is missing: set it to the stopped node's data directory")
			}
			if n := len(cfg.Reason); n > maxReason || !utf8.ValidString(cfg.Reason) {
				return cli.Usagef("--reason: want text of at most %d bytes", maxReason)
			}
			if seen != "" {
				note, err := a.KnownCheckpoint(seen)
				if err != nil {
					return err
				}
				cfg.Seen = note.Checkpoint.Origin
			}
			secrets, err := regrant(&cfg, grants)
			if err != nil {
				return err
			}
			v := recoveryView{Done: yes}
			if err := v.run(cfg, dir, secrets); err != nil {
				return err
			}
			return a.Show(v, func(p *cli.Page) {
				v.print(p)
				v.advise(p, &cfg, seen)
			})
		},
	}
	flags := cmd.Flags()
	cli.DataDirFlag(flags, &cfg.DataDir, "", "data `directory` of a stopped node")
	flags.StringVar(&cfg.Reason, "reason", "quorum lost", "what happened"+cli.Permanent)
	flags.Uint64Var(&cfg.Epoch, "epoch", 0, "`number` of the new epoch (default: one that no other survivor chooses)")
	flags.StringVar(&seen, "checkpoint", "", "`file` with the newest checkpoint that you have, which may be a receipt or a monitor's state.json; the new epoch gets a higher number than that checkpoint's")
	flags.StringArrayVar(&grants, "grant", nil, "give a principal these roles, and new credentials: `NAME=role,role`; repeatable")
	flags.StringVar(&dir, "credentials", "recovered-credentials", "new `directory` for the tokens and signing keys of --grant")
	flags.BoolVar(&yes, "yes", false, "recover, instead of only reporting")
	cli.Exclusive(cmd, "epoch", "checkpoint")
	return cmd
}

// regrant adds the values of --grant to cfg, each with a new token and key. It returns their secrets.
func regrant(cfg *node.RecoverConfig, texts []string) ([]founders.Credentials, error) {
	principals, err := founders.Parse("--grant", texts)
	if err != nil {
		return nil, cli.Usagef("%w", err)
	}
	var all []founders.Credentials
	for _, p := range principals {
		_, key, err := ed25519.GenerateKey(nil)
		if err != nil {
			return nil, err
		}
		c := founders.Credentials{Founder: p, Token: credential.NewToken(), Key: key}
		cfg.Grants = append(cfg.Grants, gates.Regrant{
			Principal: p.Name, Roles: p.Roles, TokenID: c.Token.ID, TokenHash: credential.Hex(c.Token.Hash()), PublicKey: credential.Hex(credential.PublicKey(key)),
		})
		all = append(all, c)
	}
	return all, nil
}

// recoveryView is the output for a recovery, planned or done.
type recoveryView struct {
	datadir.RecoveryPlan
	// Credentials is the directory for the secrets of the grants. It is unknown if an earlier
	// attempt wrote them.
	Credentials string `json:"credentials,omitempty"`
	Done        bool   `json:"done"`
}

// run plans a recovery, and performs it if v.Done is set. It writes the secrets of the grants to
// dir before the chain names them.
func (v *recoveryView) run(cfg node.RecoverConfig, dir string, secrets []founders.Credentials) (err error) {
	if v.RecoveryPlan, err = node.PlanRecovery(cfg); err != nil {
		return err
	}
	if len(secrets) > 0 && !v.Resumed {
		v.Credentials = dir
	}
	if !v.Done {
		for i, g := range v.Grants { // the tokens and keys are not final yet
			v.Grants[i] = gates.Regrant{Principal: g.Principal, Roles: g.Roles}
		}
		return nil
	}
	// The journal is in the data directory, so that any later attempt finds it.
	g, err := outfile.Begin(filepath.Join(cfg.DataDir, "credentials"))
	if err != nil {
		return err
	}
	defer g.Close()
	if v.Resumed {
		err = g.Commit()
	} else {
		err = g.Undo()
	}
	if err == nil && v.Credentials != "" {
		if err = cli.CreateCredentials(g, dir, secrets, nil); err != nil {
			err = errors.Join(err, g.Undo())
		}
	}
	if err != nil {
		return err
	}
	cfg.Decided = g.Commit
	v.RecoveryPlan, err = node.Recover(cfg)
	return err
}

// print lists what the recovery does.
func (v *recoveryView) print(p *cli.Page) {
	p.Printf("node      %s\nledger    %d entries, head hash %s\n", v.NodeID, v.Entries, v.Hash)
	if !v.Newest.IsZero() {
		p.Printf("newest    entry of %s\n", v.Newest.Format(time.RFC3339))
	}
	if v.Archived > 0 {
		p.Printf("archived  %s only in the archive, not on this disk\n", plural.Of(v.Archived, "entry"))
	}
	p.Printf("log       ends at term %d, index %d\n", v.LastTerm, v.LastIndex)
	if v.Replay == 0 {
		p.Printf("to apply  nothing\n")
	} else {
		p.Printf("to apply  %s after index %d; %d of them with events that may or may not have been acknowledged, which move to the new epoch\n",
			plural.Of(v.Replay, "log entry"), v.Applied, v.Commands)
	}
	if v.Staged > 0 {
		p.Printf("not kept  %s that it had fetched but not yet adopted when it stopped\n", plural.Of(v.Staged, "entry"))
	}
	lost := make([]string, len(v.Lost))
	for i, n := range v.Lost {
		lost[i] = n.NodeID
		if !strings.HasPrefix(n.NodeID, n.Name) { // an unknown name is the beginning of the id
			lost[i] = n.Name + " " + n.NodeID
		}
	}
	p.Printf("given up  %s\nepoch     %d\n", cli.OrDash(strings.Join(lost, ", ")), v.Epoch)
	if v.Ahead != 0 {
		p.Printf("time      goes back by %v, to %s\n", v.Ahead.Round(time.Second), v.Begins.Format(time.RFC3339))
	}
	if v.NewLogKey {
		p.Printf("log key   a new one: this node never received the log's key\n")
	}
	if v.Barred {
		p.Printf("barred    a peer has seen more of this node than its disk has, so that peer's log may end later\n")
	}
	for _, d := range v.Damage {
		p.Printf("damaged   %s\n", d)
	}
	for _, g := range v.Grants {
		p.Printf("grant     %s, with a new token and key\n", cli.GrantText(g))
	}
	if v.Credentials != "" {
		p.Printf("secrets   NAME.token and NAME.key in %s\n", v.Credentials)
	}
}

// advise explains the consequences, and the next step. seen is the file of --checkpoint.
func (v *recoveryView) advise(p *cli.Page, cfg *node.RecoverConfig, seen string) {
	if len(v.Grants) > 0 {
		p.Printf("\nThe earlier tokens, keys and suspensions of these principals end. Auditors see the grants.\n")
	}
	if v.GrantEpoch > v.Epoch {
		p.Printf("They follow the events that are still to apply, so they begin a further epoch, %d.\n", v.GrantEpoch)
	}
	if v.Resumed {
		p.Printf("\nThis completes an earlier attempt that was interrupted, with its epoch and reason.\nIf it has grants, use the credentials that it wrote.\n")
	}
	if len(v.Lost) == 0 && len(v.Grants) == 0 && !v.Resumed && !v.Done {
		p.Printf("\nNo node is given up: the cluster works without a recovery.\nStart the node. With --yes, this command would only begin another epoch.\n")
	}
	if !v.Resumed && !v.Done && cfg.Epoch == 0 && seen == "" {
		v.adviseOnEpoch(p)
	}
	if v.Ahead != 0 && !v.Done {
		p.Printf("\nA clock was ahead: entries have times in the future, and nothing becomes final until then.\nThe new epoch begins with this machine's time: make sure that it is right.\n")
	}
	if v.Staged > 0 && !v.Done {
		p.Printf("\nThis node was catching up, and would drop entries that others acknowledged. Prefer a\nsurvivor whose ledger has them. If another node can still run, start this one with it\nonce more, so that it catches up.\n")
	}
	if v.Archived > 0 {
		p.Printf("\nThis command hasn't checked the archive. If that is lost too, the archived entries can't\nbe read, and no node can join, until you refill it from a backup. Keep every other copy\nof them: see \"Missing or damaged objects\" in docs/run/archive.md.\n")
	}
	if v.NewLogKey && !v.Done {
		p.Printf("\nExisting trust files lack the new key, so verifiers will need a new file (exonode trust\nexport). If another survivor has the old key, prefer that one.\n")
	}
	if v.Done {
		v.printSteps(p)
		return
	}
	if v.Forked {
		p.Printf(`
Nothing was done. This node's chain has forked. To continue its history instead of the
other, follow "After a fork" in docs/repair/recover.md: stop all nodes, and save the other
history. Then run:
`)
	} else {
		p.Printf(`
Nothing was done. If the quorum is lost for good, and no survivor's log ends with a
greater (term, index), make sure that no other node runs. Then run:
`)
	}
	p.Printf("\n  exonode cluster recover --data-dir %s", cfg.DataDir)
	if cfg.Epoch != 0 {
		p.Printf(" --epoch %d", cfg.Epoch)
	}
	if seen != "" {
		p.Printf(" --checkpoint %s", cli.Quoted([]string{seen}))
	}
	for _, g := range v.Grants {
		p.Printf(" --grant %s", cli.GrantText(g))
	}
	if v.Credentials != "" {
		p.Printf(" --credentials %s", v.Credentials)
	}
	p.Printf(" --yes\n")
}

// adviseOnEpoch says when the default epoch isn't enough.
func (v *recoveryView) adviseOnEpoch(p *cli.Page) {
	if v.KeepsSignatures {
		p.Printf("\nThe epoch rises only a little, so that events that clients have signed stay valid.\nIf another survivor was recovered before,\n")
	} else {
		p.Printf("\nThe epoch's number rises with the time, so the recovery may choose a higher one.\nIf this is an old copy that has missed other recoveries,\n")
	}
	p.Printf("pass the newest checkpoint, receipt or monitor's state.json with --checkpoint.\n")
}
