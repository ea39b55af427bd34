package main

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/internal/conns"
	"github.com/exonode/exonode/internal/plural"
	"github.com/exonode/exonode/node"
)

// finding is the result of one check before a node's start.
type finding struct {
	Check   string `json:"check"`
	Result  string `json:"result"`
	Message string `json:"message"`
	// Remedy is set unless the result is resultOK.
	Remedy string `json:"remedy,omitempty"`
}

// The results of a check.
const (
	resultOK      = "ok"
	resultWarning = "warning" // the node starts, but needs attention
	resultFailed  = "failed"  // the node won't start or won't work
)

func fine(check, format string, args ...any) finding {
	return finding{check, resultOK, fmt.Sprintf(format, args...), ""}
}

func risky(check, remedy, format string, args ...any) finding {
	return finding{check, resultWarning, fmt.Sprintf(format, args...), remedy}
}

func broken(check, remedy, format string, args ...any) finding {
	return finding{check, resultFailed, fmt.Sprintf(format, args...), remedy}
}

// brokenBy returns the finding for an error. remedy applies if the error has no hint.
func brokenBy(check, remedy string, err error) finding {
	text, hint := problem(err)
	return broken(check, cmp.Or(hint, remedy), "%s", text)
}

func (a *app) checkCommand() *cobra.Command {
	var f serveFlags
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Check this machine before a node starts",
		Long: `Check the settings, certificate, ports, data directory, disk space and speed, seeds, their
versions, and the clock. Pass the flags and settings of "exonode serve", and run it as the
same user. Each problem comes with a remedy. Nothing is changed: the disk is timed with a
temporary file. Nodes that only --mdns finds, and firewalls for gossip, are not checked;
a running node warns if gossip fails. To check the stores, run "exonode verify --data".

The exit status is 0 if all checks pass, 4 if there are only warnings, and 1 if the node
would not start or not work.`,
		Example: "  exonode check --cluster cluster.json --data /var/lib/exonode --seeds nodes.example.org:7480",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := a.request(cmd)
			defer cancel()
			findings := f.preflight(ctx, a, openSecrets(cmd))
			if err := cmd.Context().Err(); err != nil {
				return err
			}
			return a.showFindings(findings)
		},
	}
	f.register(cmd)
	return cmd
}

// preflight runs all checks. exposed has the warnings of openSecrets.
func (f *serveFlags) preflight(ctx context.Context, a *app, exposed []string) (found []finding) {
	cfg, err := f.config(a, slog.New(slog.DiscardHandler))
	if err == nil {
		_, err = newLogger(a.stderr, f.logLevel, f.logFormat)
		err = cmp.Or(err, f.check(), cfg.Check())
	}
	if err != nil {
		found = append(found, brokenBy("settings", "correct the setting; see `exonode serve --help`", err))
	} else {
		found = append(found, fine("settings", "valid, for cluster %s", cfg.Cluster.Genesis.ClusterName))
	}
	if err == nil && cfg.Exposed() {
		found = append(found, risky("settings", "restrict access to the API, or create a cluster with `exonode init --principals`",
			"the cluster is open: anyone who reaches %s may do everything", f.api))
	}
	for _, text := range exposed {
		found = append(found, risky("secrets", "let only the node's user access the file", "%s", text))
	}
	if f.pair != nil {
		found = append(found, judgeCertificate(f.pair.Certificate().Leaf, f.advertise, time.Now()))
	}
	found = append(found, f.checkPorts()...)
	found = append(found, judgeFileLimit(conns.FileLimit()))
	if f.data != "" {
		found = append(found, checkDisk(ctx, f.data, f.writeTimeout)...)
	}
	if cfg.Cluster == nil || f.data == "" { // the finding about the settings says why
		return found
	}
	data, err := cfg.CheckData()
	found = append(found, judgeData(f.data, data, err))
	if !data.Secret.Equal(cfg.Cluster.Secret) {
		cfg.Cluster.Secret = data.Secret
		found = append(found, risky("secrets", "replace it with the file that `exonode cluster rotate-secret` wrote", "%s has a retired secret", f.cluster))
	}
	seeds := askSeeds(ctx, cfg.Cluster, data.Identity, f.seeds)
	found = append(found, judgeSeeds(seeds, cfg.Discovery, data.Used || err != nil)...)
	found = append(found, judgeVersions(seeds, cfg.Version))
	return append(found, judgeClock(seeds, time.Now(), cfg.Cluster.Genesis.Created, data.Applied))
}

func judgeData(dir string, data node.DataState, err error) finding {
	switch {
	case err != nil:
		return brokenBy("data", "correct this, or choose another directory with --data", err)
	case data.Used:
		return fine("data", "%s belongs to a node of this cluster", dir)
	}
	return fine("data", "%s is new", dir)
}

// showFindings prints findings, and returns the error for the exit status.
func (a *app) showFindings(findings []finding) error {
	count := func(result string) int {
		return len(slices.DeleteFunc(slices.Clone(findings), func(f finding) bool { return f.Result != result }))
	}
	result, summary, status := resultOK, "The node can start.", error(nil)
	if n := count(resultFailed); n > 0 {
		result, summary, status = resultFailed, plural.Of(n, "check")+" failed.", errSilent
	} else if n := count(resultWarning); n > 0 {
		result, summary, status = resultWarning, "The node can start, with "+plural.Of(n, "warning")+".", &statusError{exitPending, errSilent}
	}
	return cmp.Or(a.show(map[string]any{"result": result, "findings": findings}, func(p *page) {
		for _, f := range findings {
			p.printf("%-8s %-12s %s\n", f.Result, f.Check, visible(f.Message))
			if f.Remedy != "" {
				p.printf("%21s remedy: %s\n", "", visible(f.Remedy))
			}
		}
		p.printf("\n%s\n", summary)
	}), status)
}
