package govern

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/credential"
	"github.com/exonode/exonode/gates"
)

func tokenCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Manage API tokens and client certificates",
		Long: `Manage API tokens and client certificates. These commands treat a registered certificate
as a token whose ID starts with "cert". Some changes need approval: see
docs/run/tokens.md.`,
	}
	cmd.AddCommand(issueCommand(a), registerCertificateCommand(a), tokensCommand(a), replaceTokenCommand(a), revokeTokenCommand(a))
	return cmd
}

func issueCommand(a *cli.App) *cobra.Command {
	var name, out string
	var roles tokenRoles
	var ttl time.Duration
	cmd := &cobra.Command{
		Use:   "issue PRINCIPAL",
		Short: "Issue an API token",
		Long: `Create a token for a principal, and print it. You can't see the token again later, because
the cluster stores only its hash.

For a new service, add --role. If approval is needed, the token's request includes the one
for the role, so an approver sees and decides both at once.

A judge can replace a stolen token of someone in another branch, such as an operator. If a
judge issues such a token, all of that person's earlier tokens stop working.

If the command is interrupted, repeat it with the same --out: it continues with the same
token.`,
		Example: `  exonode token issue ci --name 'build farm' --ttl 30d --out ci.token
  exonode token issue shop --role submitter --scope kind=order --out shop.token`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkTTL(cmd, ttl); err != nil {
				return err
			}
			if err := roles.parse(cmd); err != nil {
				return err
			}
			return a.WithClient(cmd, func(ctx context.Context, c *client.Client) (err error) {
				if len(roles.roles) == 0 {
					doubtPrincipal(ctx, &a.Printer, c, args[0])
				}
				i := issuing{app: a, client: c, want: client.NewToken{Principal: args[0], Name: name, TTL: ttl}, token: credential.NewToken(), roles: &roles}
				if out != "" {
					err = i.toFile(ctx, out)
				} else {
					err = i.send(ctx)
				}
				if err == nil {
					err = i.grant(ctx) // an interrupted run may have issued the token
				}
				if err != nil {
					if waiting := roles.requests(); len(waiting) > 0 {
						a.Note("request %d for the role is still pending: repeat the command, or withdraw it", waiting[0])
					}
					return err
				}
				i.tellRoles(ctx)
				// Show it even if it waits: nobody can do so once it is approved.
				return cli.WaitingIf(len(i.requests()) > 0, i.show(out))
			})
		},
	}
	cmd.Flags().StringVar(&name, "name", "", "purpose of the token or certificate"+cli.Permanent)
	roles.addFlags(cmd)
	cmd.Flags().StringVar(&out, "out", "", "new `file` for the token, readable only by you (default: standard output)")
	cmd.Flags().DurationVar(&ttl, "ttl", 0, "how long the token or certificate is valid (default: until it is revoked)")
	return cmd
}

// doubtPrincipal prints a note if the principal of a new credential has no role. It may get one later.
func doubtPrincipal(ctx context.Context, pr *cli.Printer, c *client.Client, name string) {
	all, err := c.Principals(ctx, nil)
	if err != nil {
		return // if it matters, the change itself fails
	}
	var names []string
	for _, p := range all {
		if len(p.Grants)+len(p.Teams) > 0 {
			names = append(names, p.Name)
		}
	}
	if len(names) == 0 || slices.Contains(names, name) {
		return
	}
	if meant := gates.Similar(name, names); meant != "" {
		pr.Note("%s has no role: the nearest name that has one is %s", name, meant)
	} else {
		pr.Note("%s has no role or team yet: `exonode grant add` gives one, once it is approved", name)
	}
}

func checkTTL(cmd *cobra.Command, ttl time.Duration) error {
	if cmd.Flags().Changed("ttl") && ttl < time.Second {
		return cli.Usagef("--ttl is %v: want at least 1s; without it, the credential is valid until it is revoked", ttl)
	}
	return nil
}

func registerCertificateCommand(a *cli.App) *cobra.Command {
	var name string
	var ttl time.Duration
	cmd := &cobra.Command{
		Use:     "register PRINCIPAL FILE",
		Short:   "Register a client certificate (PEM) for a principal",
		Example: "  exonode token register ci ci.pem --name 'build farm'",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkTTL(cmd, ttl); err != nil {
				return err
			}
			cert, err := cli.ReadCertificate(args[1])
			if err != nil {
				return err
			}
			id, _ := gates.CertificateToken(cert.RawSubjectPublicKeyInfo)
			return changePeople(a, cmd, "registered "+id+" of "+args[0], func(ctx context.Context, c *client.Client) (uint64, error) {
				doubtPrincipal(ctx, &a.Printer, c, args[0])
				return c.RegisterCertificate(ctx, args[0], name, cert, ttl)
			})
		},
	}
	cmd.Flags().StringVar(&name, "name", "", "purpose of the token or certificate"+cli.Permanent)
	cmd.Flags().DurationVar(&ttl, "ttl", 0, "how long the token or certificate is valid (default: until it is revoked)")
	return cmd
}

// show prints the result. out is the token's file, or "".
func (i *issuing) show(out string) error {
	pr := &i.app.Printer
	t := i.token
	principal := i.want.Principal
	shown := map[string]any{"id": t.ID, "principal": principal}
	if i.roles.plan != nil {
		shown["roles"] = i.roles.plan.Steps
	}
	for name, n := range map[string]uint64{"sequence": i.sequence, "request": i.request} {
		if n > 0 {
			shown[name] = n
		}
	}
	if out != "" {
		shown["file"] = out
		return pr.Say(shown, "wrote token %s of %s to %s\n", t.ID, principal, out)
	}
	shown["token"] = t.Text()
	return pr.Say(shown, "%s\n", t.Text())
}

func tokensCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list [PRINCIPAL]",
		Short: "List tokens and certificates that are not revoked",
		Long: `List the tokens and certificates that are not revoked. LAST USED is the time of the last
call with a token, on any node. It is accurate to within an hour.

"not since TIME" means that the token hasn't been used since the cluster began to record
use. It may have been used before then.

For a certificate, VALID has the date of the one that the cluster saw last. The cluster
clears expired tokens away after about 30 days, or sooner if they are in the way.`,
		Example: "  exonode token list ci",
		Args:    cobra.MaximumNArgs(1),
	}
	at := atFlag(cmd)
	cmd.RunE = a.Online(func(ctx context.Context, c *client.Client, args []string) (err error) {
		var all []client.Principal
		used := lastUse
		if at() == nil {
			all, err = a.Narrowed(c.Reader, "tokens").PrincipalsWithUse(ctx)
		} else {
			all, err = a.Narrowed(c.Reader, "tokens").Principals(ctx, at())
			used = func(client.Token) string { return "-" }
		}
		if err != nil {
			return err
		}
		pick := func(p client.Principal) client.Principal { return client.Principal{Name: p.Name, Tokens: p.Tokens} }
		return showPrincipals(&a.Printer, all, args, []string{"PRINCIPAL", "ID", "NAME", "VALID", "BY", "ENTRY", "LAST USED"}, pick, func(p client.Principal) (rows [][]string) {
			for _, t := range p.Tokens {
				rows = append(rows, []string{p.Name, t.ID, cli.OrDash(t.Name), validity(t), cli.OrDash(t.By), fmt.Sprint(t.Sequence), used(t)})
			}
			return rows
		})
	})
	return cmd
}

// validity says how long a token or certificate works.
func validity(t client.Token) string {
	end := t.Expires
	if !t.CertificateExpires.IsZero() && (end.IsZero() || t.CertificateExpires.Before(end)) {
		end = t.CertificateExpires
	}
	switch {
	case t.Expired:
		return "expired " + end.Format(time.RFC3339)
	case end.IsZero() && certificateID.MatchString(t.ID):
		return "while its certificate is"
	}
	return expiry(end)
}

// certificateID matches the ID of a registered certificate.
var certificateID = regexp.MustCompile(`^cert[0-9a-f]{16}$`)

func lastUse(t client.Token) string {
	switch {
	case !t.LastUsed.IsZero():
		return t.LastUsed.Format(time.RFC3339)
	case !t.UseUnknownBefore.IsZero():
		return "not since " + t.UseUnknownBefore.Format(time.RFC3339)
	}
	return "never"
}

func revokeTokenCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "revoke ID",
		Short: "Revoke one of your tokens or certificates (an operator or a judge can revoke anyone's)",
		Long: `Revoke a token or a certificate. If it was in use, the command says so afterwards, and
doesn't wait. To replace a token without a gap, use "exonode token replace".`,
		Example: "  exonode token revoke 3k5ma7qwzx",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return changePeople(a, cmd, "revoked token "+args[0], func(ctx context.Context, c *client.Client) (uint64, error) {
				seq, warning, err := c.RevokeTokenWithWarning(ctx, args[0])
				if warning != "" {
					a.Note("warning: %s", warning)
				}
				return seq, err
			})
		},
	}
}
