package nodes

import (
	"context"
	"slices"
	"strings"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// noteOtherCluster says so if commands such as submit would reach another cluster than the lab. A write that succeeds
// there during a fault would seem to prove something.
func noteOtherCluster(ctx context.Context, a *cli.App, s *chaos.LabStatus, dir string) {
	var own []string
	for _, n := range s.Nodes {
		own = append(own, n.API)
	}
	if other := otherCluster(a.Addrs, own, func(addr string) bool { return cli.MayListen(ctx, addr) }); other != "" {
		a.Note("note: in this shell, commands such as submit reach another cluster, at %s. To use the lab, run: eval \"$(%s env)\"",
			cli.Visible(other), labCommand(dir))
	}
}

// otherCluster returns an address at which the shell reaches a cluster, unless it uses the lab. Only addresses on this
// machine are tried: any other is taken for a cluster.
func otherCluster(shell, lab []string, listens func(addr string) bool) string {
	other := ""
	for _, addr := range shell {
		plain := strings.TrimPrefix(addr, "http://")
		plain = strings.TrimPrefix(plain, "https://")
		plain = strings.TrimSuffix(plain, "/")
		plain = strings.Replace(plain, "localhost:", "127.0.0.1:", 1)
		if slices.Contains(lab, plain) {
			return ""
		}
		local := strings.HasPrefix(plain, "127.")
		if other == "" && (!local || listens(plain)) {
			other = addr
		}
	}
	return other
}
