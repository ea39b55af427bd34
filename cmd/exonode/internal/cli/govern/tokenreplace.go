package govern

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/credential"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/replace"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/internal/timing/wait"
)

// The pauses of token replace between two looks at the cluster. They double while nothing changes.
const (
	shortestLook = 250 * time.Millisecond
	longestLook  = 5 * time.Second
)

func replaceTokenCommand(a *cli.App) *cobra.Command {
	var cfg replace.Config
	var waits bool
	cmd := &cobra.Command{
		Use:   "replace ID --out FILE",
		Short: "Replace a token without a gap",
		Long: `Replace a token while its program keeps running. The command takes three steps:

  1. It requests a new token for the same principal, with the same name and lifetime.
  2. Once that is approved, it writes the token to FILE, in place of the old one.
  3. It revokes the old token once the new one is in use, and the old one has been
     unused for the time in --idle.

If the program runs on another host, copy FILE there after step 2. The old token keeps
working until then.

On a terminal, the command waits for each step. Otherwise, it exits with status 6 while
approval is missing, and with 4 while the old token may be in use. You can interrupt it at
any time, and repeat it to continue. Until step 2, the new token is in a hidden file
beside FILE.

If a token was stolen, don't wait: run "exonode token revoke".`,
		Example: "  exonode token replace 3k5ma7qwzx --out /etc/shop/exonode.token",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			cfg.ID = args[0]
			if err := checkReplacement(cmd, &cfg); err != nil {
				return err
			}
			if !cmd.Flags().Changed("wait") {
				waits = cli.IsTerminal(a.Stdin)
			}
			return replaceToken(a, cmd, cfg, waits)
		},
	}
	cmd.Flags().StringVar(&cfg.File, "out", "", "`file` that has the old token, or a new file")
	cmd.Flags().DurationVar(&cfg.TTL, "ttl", 0, "how long the new token is valid (default: as long as the old one was)")
	cmd.Flags().DurationVar(&cfg.Idle, "idle", 5*time.Minute, "how long the old token must go unused; raise it if some of its users call less often")
	cmd.Flags().BoolVar(&waits, "wait", false, "wait for the approval, and for the program to switch (default: on a terminal)")
	return cmd
}

func checkReplacement(cmd *cobra.Command, cfg *replace.Config) error {
	_, isSecret := credential.ParseToken(cfg.ID)
	switch {
	case isSecret || !gates.ValidTokenID(cfg.ID) && !gates.ValidPrincipal(cfg.ID):
		return cli.Usagef("the argument is not a token's ID: `exonode token list` shows the IDs")
	case cfg.File == "" || cfg.File == "-":
		return cli.Usagef("--out needs a file: name the one that has the old token, or a new one")
	case cfg.Idle < 0:
		return cli.Usagef("--idle is %v: want 0s or more", cfg.Idle)
	}
	return checkTTL(cmd, cfg.TTL)
}

// replaceToken takes the steps that are possible now. If waits is set, it continues until all are done.
func replaceToken(a *cli.App, cmd *cobra.Command, cfg replace.Config, waits bool) error {
	cfg.Note = a.Note
	cfg.Wrote = func(ctx context.Context) {
		a.WarnOfGit(cfg.File)
		a.Files.Check(ctx) // the file may be this command's own
	}
	cfg.OwnToken = func(ctx context.Context) string {
		if a.Caller.Token == nil {
			return ""
		}
		text, _ := a.Caller.Token(ctx) // it never fails
		own, _ := credential.ParseToken(text)
		return own.ID
	}
	r, err := replace.Open(cfg)
	if err != nil {
		return cli.Misuse(cli.CodeFile, "", err)
	}
	defer r.Close()
	var last replace.Progress
	for pause := shortestLook; ; pause = min(2*pause, longestLook) {
		now, err := advance(a, cmd, r, last)
		switch {
		case cmd.Context().Err() != nil:
		case err != nil && last.State != "" && passes(err):
			a.Note("warning: the cluster doesn't answer; will retry: %s", cli.WhyNoAnswer(err))
		case err != nil:
			return replacementError(err)
		case now.State == replace.Done || now.State == replace.UsedByCaller || !waits:
			return showReplacement(a, &cfg, now)
		case now != last:
			a.Note("%s; waiting", progressText(&cfg, now))
			last = now
			pause = shortestLook
		}
		if !wait.For(cmd.Context(), pause) {
			a.Note("the replacement isn't finished: repeat the command to continue")
			return cmd.Context().Err()
		}
	}
}

// advance takes the next steps, and says who can approve a request that is new to the user.
func advance(a *cli.App, cmd *cobra.Command, r *replace.Replacement, last replace.Progress) (now replace.Progress, err error) {
	err = a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
		if now, err = r.Advance(ctx, c); err != nil || now.Request == 0 || now.Request == last.Request {
			return err
		}
		if request, err := c.Request(ctx, now.Request); err == nil { // otherwise, it has just been decided
			a.TellWaiting(request)
		}
		return nil
	})
	return now, err
}

// passes reports whether an error may end by itself, as during a restart or an election.
func passes(err error) bool {
	if cli.Is[*client.UnreachableError](err) || errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	e, ok := errors.AsType[*api.Error](err)
	return ok && slices.Contains([]api.Code{api.NoLeader, api.NotReady, api.DeadlineExceeded, api.UnknownOutcome}, e.Code)
}

func replacementError(err error) error {
	if errors.Is(err, replace.ErrOtherContent) {
		return cli.Failf(cli.CodeFile, "name the file that has the old token, or a new file", "%w", err)
	}
	return err
}

func progressText(cfg *replace.Config, p replace.Progress) string {
	switch p.State {
	case replace.AwaitsApproval:
		return fmt.Sprintf("the new token becomes valid once request %d is approved, and is then written to %s", p.Request, cfg.File)
	case replace.AwaitsUse:
		return fmt.Sprintf("%s has the new token %s, which nothing has used yet: if the program runs elsewhere, copy the file there", cfg.File, p.New)
	case replace.AwaitsIdle:
		return fmt.Sprintf("the new token %s is in use, but token %s hasn't been unused for %s yet", p.New, p.Old, policyfile.FormatDuration(p.Idle))
	case replace.UsedByCaller:
		return fmt.Sprintf("%s has the new token %s, but this command itself uses the old one: switch to the new one", cfg.File, p.New)
	case replace.AwaitsRevocation:
		return fmt.Sprintf("the new token %s is in use, and token %s is revoked once request %d is approved", p.New, p.Old, p.Request)
	}
	return fmt.Sprintf("%s has token %s of %s, and token %s no longer works", cfg.File, p.New, p.Principal, p.Old)
}

func showReplacement(a *cli.App, cfg *replace.Config, p replace.Progress) error {
	if err := a.Say(p, "%s\n", progressText(cfg, p)); err != nil || p.State == replace.Done {
		return err
	}
	a.Note("the replacement isn't finished: repeat the command to continue, or pass --wait")
	if p.Request != 0 {
		return cli.ErrWaiting
	}
	return cli.WithStatus(cli.ExitPending, cli.ErrSilent)
}
