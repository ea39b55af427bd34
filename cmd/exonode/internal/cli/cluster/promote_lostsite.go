package cluster

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

const takeoverHint = "a promotion needs a leader, so check `exonode status`; if the voters' site is lost, fence it, stop the standby, " +
	"and run `exonode cluster recover` on its machine: see \"When the site is lost\" in docs/run/lose-a-site.md"

// adviseTakeover makes a command point to the takeover if it finds no leader.
func adviseTakeover(run cli.RunFunc) cli.RunFunc {
	return func(cmd *cobra.Command, args []string) error {
		return withTakeoverHint(run(cmd, args))
	}
}

// withTakeoverHint changes the hint of the errors that a lost site causes, at the standby's address or at the voters'.
func withTakeoverHint(err error) error {
	code := api.CodeOf(err)
	noLeader := code == api.NoLeader || code == api.NotReady
	noAnswer := cli.Is[*client.UnreachableError](err) || errors.Is(err, context.DeadlineExceeded)
	if noLeader || noAnswer {
		return withHint(err, takeoverHint)
	}
	return err
}
