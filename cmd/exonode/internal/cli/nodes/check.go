package nodes

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/preflight"
	"github.com/exonode/exonode/internal/network/conns"
	"github.com/exonode/exonode/internal/text/plural"
)

func checkCommand(a *cli.App) *cobra.Command {
	var f serveFlags
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Check this machine before a node starts",
		Long: `Check that a node can run on this machine. Give this command the same flags and settings
as "exonode serve", and run it as the same user. For each problem, it suggests a remedy.

It checks the settings, the certificate, the ports, the memory limit, the data directory,
the disk's space and speed, discovery, the other nodes' versions, the clock, and the archive
that --archive names. It writes a temporary file to time the disk, and a scratch object to
try the archive, and deletes both. It doesn't check the stored data: use "exonode verify
--data-dir" for that.

It warns if the data directory is in memory or in a container's own layer, and if the node
would listen only on loopback while its seeds are elsewhere.

It warns if the node would wait for "exonode cluster form", because the cluster file is old.

It warns if no redaction could complete in the archive, if a lifecycle rule would delete
the archive or make it unreadable, and if --local-window relies on an archive that keeps
no old versions.

It names the destinations of --forward that get all workspaces, and warns if a headers
file is missing or invalid.

The command lists the nodes that it finds through --seeds and --mdns, and connects to
each. If it finds none, it names the likely cause. With --mdns and --bootstrap-expect,
finding none is fine, because this may be the cluster's first node. That check then fails
only if this host blocks multicast.

The command can't tell whether a firewall blocks gossip, the protocol by which nodes keep
track of each other. A running node logs a warning if gossip fails.

Exit status:
- 0: All checks passed.
- 1: The node would not start, or would not work.
- 4: There are only warnings.`,
		Example: "  exonode check --cluster cluster.json --data-dir /var/lib/exonode --seeds nodes.example.org:7480",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := a.WithTimeout(cmd)
			defer cancel()
			findings := f.preflight(ctx, a, cli.OpenSecrets(cmd))
			if err := cmd.Context().Err(); err != nil {
				return err
			}
			return showFindings(&a.Printer, findings)
		},
	}
	f.register(cmd)
	return cmd
}

// preflight runs all checks. exposed has the warnings of cli.OpenSecrets.
func (f *serveFlags) preflight(ctx context.Context, a *cli.App, exposed []string) (found []preflight.Finding) {
	cfg, err := f.config(a, slog.New(slog.DiscardHandler))
	if err == nil {
		_, err = NewLogger(a.Stderr, f.logLevel, f.logFormat)
		err = cmp.Or(err, f.check(), cfg.Check())
	}
	err = cmp.Or(a.Locations.Refusal, err)
	if err != nil {
		found = append(found, preflight.FailedWith("settings", "correct the setting; see `exonode serve --help`", err))
	} else {
		found = append(found, preflight.Passed("settings", "valid, for cluster %s", cfg.Cluster.Genesis.ClusterName))
	}
	if err == nil && cfg.Exposed() {
		found = append(found, preflight.Warning("settings", "restrict access to the API, or create a cluster with `exonode init --people ann,bob,cho`",
			"the cluster is open: anyone who reaches %s may do everything", f.api))
	}
	for _, text := range a.Locations.Warnings {
		found = append(found, preflight.Warning("settings", "", "%s", text))
	}
	for _, text := range exposed {
		found = append(found, preflight.Warning("secrets", "let only the node's user access the file", "%s", text))
	}
	found = append(found, preflight.Destinations(cfg.Forward)...)
	if f.pair != nil {
		found = append(found, preflight.Certificate(f.pair.Certificate().Leaf, f.advertise, time.Now()))
	}
	if cfg.API.Issuer != nil {
		found = append(found, checkIssuer(cfg.API.Issuer, f.advertise))
	}
	found = append(found, preflight.Ports(f.peer, f.gossip, f.api, f.pprof)...)
	found = append(found, preflight.FileLimit(conns.FileLimit()), preflight.Memory(cfg.MemoryLimit))
	if f.data != "" {
		found = append(found, preflight.Disk(ctx, f.data, cfg.Ephemeral, f.writeTimeout)...)
	}
	if cfg.Cluster == nil || f.data == "" { // the finding about the settings says why
		return found
	}
	found = append(found, preflight.Cluster(ctx, cfg, f.cluster)...)
	if err == nil {
		found = append(found, preflight.Archive(ctx, cfg)...) // last, since it can use up the timeout
	}
	return found
}

// showFindings prints findings, and returns the error for the exit status.
func showFindings(pr *cli.Printer, findings []preflight.Finding) error {
	for i, f := range findings {
		if f.Cause != nil {
			text, hint := pr.Describe(f.Cause)
			findings[i].Message = text
			findings[i].Remedy = cmp.Or(hint, f.Remedy)
		}
	}
	count := func(result string) int {
		return len(slices.DeleteFunc(slices.Clone(findings), func(f preflight.Finding) bool { return f.Result != result }))
	}
	result := preflight.ResultOK
	summary := "The node can start."
	status := error(nil)
	if n := count(preflight.ResultFailed); n > 0 {
		result = preflight.ResultFailed
		summary = plural.Of(n, "check") + " failed."
		status = cli.ErrSilent
	} else if n := count(preflight.ResultWarning); n > 0 {
		result = preflight.ResultWarning
		summary = "The node can start, with " + plural.Of(n, "warning") + "."
		status = cli.WithStatus(cli.ExitPending, cli.ErrSilent)
	}
	return cmp.Or(pr.Show(map[string]any{"result": result, "findings": findings}, func(p *cli.Page) {
		for _, f := range findings {
			p.Printf("%-8s %-12s %s\n", f.Result, f.Check, cli.Visible(f.Message))
			if f.Remedy != "" {
				p.Printf("%21s remedy: %s\n", "", cli.Visible(f.Remedy))
			}
		}
		p.Printf("\n%s\n", summary)
	}), status)
}
