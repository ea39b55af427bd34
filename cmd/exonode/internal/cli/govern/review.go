package govern

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

func permitCommand(a *cli.App) *cobra.Command {
	return cli.Parent("permit", "Show permits whose outcome is not recorded yet", &cobra.Command{
		Use:   "list",
		Short: "List permits whose outcome is not recorded yet",
		Args:  cli.NoArgs,
		RunE: a.Online(func(ctx context.Context, c *client.Client, _ []string) error {
			all, err := a.Narrowed(c.Reader, "permits").Permits(ctx)
			if err != nil {
				return err
			}
			return cli.ShowTable(&a.Printer, all, []string{"PERMIT", "WORKSPACE", "KIND", "SUBJECT", "PRINCIPAL", "EXPIRES", "STATE"}, func(p client.Permit) []string {
				state := "open"
				if p.Dangling {
					state = "dangling"
				}
				if p.Emergency {
					state += ", emergency"
				}
				return []string{fmt.Sprint(p.Sequence), p.Workspace, p.Kind, cli.OrDash(p.Subject), p.Principal, p.Expires.Format(time.RFC3339), state}
			})
		}),
	})
}

func reviewCommand(a *cli.App) *cobra.Command {
	return cli.Parent("review", "Review emergency operations",
		listReviewsCommand(a), closeReviewCommand(a))
}

func listReviewsCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List open reviews",
		Args:  cli.NoArgs,
		RunE: a.Online(func(ctx context.Context, c *client.Client, _ []string) error {
			all, err := a.Narrowed(c.Reader, "reviews").Reviews(ctx)
			if err != nil {
				return err
			}
			return cli.ShowTable(&a.Printer, all, []string{"REVIEW", "EMERGENCY", "OPERATION", "BY", "DEADLINE", "STATE"}, func(r client.Review) []string {
				state := "open"
				if r.Overdue {
					state = "overdue"
				}
				return []string{r.ID, fmt.Sprint(r.Sequence), r.Operation, r.Principal, r.Deadline.Format(time.RFC3339), state}
			})
		}),
	}
}

func closeReviewCommand(a *cli.App) *cobra.Command {
	var verdict, reason string
	cmd := &cobra.Command{
		Use:   "close REVIEW --verdict TEXT --reason TEXT",
		Short: "Close the review of an emergency (requires the judge role)",
		Long: `Close the review of an emergency, and record your verdict. You must have been a judge
before the emergency. You can't review an emergency that you declared yourself.
docs/govern/APPROVALS.md has the exceptions.`,
		Example: "  exonode review close emergency-5f0c2a9b1e773d42 --verdict justified --reason 'the site was down'",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if verdict == "" || reason == "" {
				return cli.Usagef("--verdict and --reason are required: the chain records them")
			}
			return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
				seq, err := c.CloseReview(ctx, args[0], verdict, reason)
				if err != nil {
					return err
				}
				return a.Say(map[string]any{"done": "closed", "review": args[0], "verdict": verdict, "sequence": seq}, "closed review %s as %s by entry %d\n", args[0], verdict, seq)
			})
		},
	}
	cmd.Flags().StringVar(&verdict, "verdict", "", "verdict, such as justified or abuse"+cli.Permanent)
	cli.ReasonFlag(cmd, &reason)
	return cmd
}
