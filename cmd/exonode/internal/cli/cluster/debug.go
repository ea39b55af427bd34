package cluster

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/outfile"
)

func debugCommand(a *cli.App) *cobra.Command {
	var out string
	var cpu time.Duration
	cmd := &cobra.Command{
		Use:   "debug",
		Short: "Collect diagnostics from all nodes in one archive",
		Long: `Collect diagnostics in a .tar.gz archive. The archive has the cluster's status. For each
node, it also has the last MiB of the log, metrics, profiles, settings, state and a list
of files. It contains no secrets and no payloads, but it does contain addresses, paths and
names.

You need the operator role. The command works without a quorum. It needs to reach only one
node, which passes its requests on to the others. If some nodes don't answer, the exit
status is 4.

The logs come from the nodes' memory, so the archive lacks what a node logged before a
crash. Add that log yourself.`,
		Example: "  exonode debug --out debug.tar.gz",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cpu < 0 || cpu > api.MaxCPUProfile || cpu >= a.Timeout {
				return cli.Usagef("--cpu-profile is %v: want 0s to %v, and less than --timeout", cpu, api.MaxCPUProfile)
			}
			return writeDebugArchive(a, cmd, cmp.Or(out, "exonode-debug-"+time.Now().UTC().Format("20060102T150405")+".tar.gz"), cpu)
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "`file` to write (default: exonode-debug-TIME.tar.gz)")
	cmd.Flags().DurationVar(&cpu, "cpu-profile", 2*time.Second, "duration of the CPU profile; 0 omits it")
	return cmd
}

func writeDebugArchive(a *cli.App, cmd *cobra.Command, out string, cpu time.Duration) error {
	ctx, cancel := a.WithTimeout(cmd)
	defer cancel()
	all, err := surveyNodes(ctx, a)
	if err != nil {
		return err
	}
	nodes := knownNodes(all)
	collected := make([]map[string][]byte, len(nodes))
	results := atNodes(ctx, a, all, nodes, func(c *client.Client, i int) (err error) {
		ctx, cancel := context.WithTimeout(ctx, cpu+patience)
		defer cancel()
		collected[i], err = c.Debug(ctx, nodes[i].NodeID, cpu)
		return err
	})
	if err := noNode(results); err != nil {
		return err
	}
	files := make(map[string][]byte)
	for name, v := range map[string]any{"status.json": newClusterView(all), "nodes.json": results} {
		if files[name], err = json.MarshalIndent(v, "", "  "); err != nil {
			return err
		}
	}
	for i, m := range nodes {
		for name, b := range collected[i] {
			files[pathElement(m.Name+"-"+m.NodeID)+"/"+pathElement(name)] = b
		}
	}
	// A node that used up --timeout must not cost the files of the others.
	if err := outfile.Write(cmd.Context(), out, 0o600, func(f *os.File) error { return writeArchive(f, files, time.Now()) }); err != nil {
		return err
	}
	return showNodes(&a.Printer, map[string]any{"file": out, "nodes": results}, results, "collected", "wrote "+out)
}

var unsafeInName = regexp.MustCompile(`^[.-]|[^\w.-]`)

// pathElement turns a name that a node chose into one element of a path.
func pathElement(name string) string { return unsafeInName.ReplaceAllString(name, "_") }

// writeArchive writes files as .tar.gz, in one directory.
func writeArchive(w io.Writer, files map[string][]byte, now time.Time) error {
	zipped := gzip.NewWriter(w)
	archive := tar.NewWriter(zipped)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		header := &tar.Header{Name: "exonode-debug/" + name, Mode: 0o600, Size: int64(len(files[name])), ModTime: now.Truncate(time.Second)}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := archive.Write(files[name]); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), zipped.Close())
}
