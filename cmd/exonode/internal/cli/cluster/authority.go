package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/cluster/authority"
)

func authorityCommand(a *cli.App) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "authority",
		Short: "Print the certificate that clients trust",
		Long: `Print the certificate of the cluster's own authority, which clients need as --tls-ca.
It isn't secret. The command reads only the cluster file.`,
		Example: "  exonode cluster authority --cluster cluster.json > ca.crt",
		Args:    cli.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			c, err := loadCurrentFile(file)
			if err != nil {
				return err
			}
			if c.Authority == nil {
				return cli.ErrNoAuthority(file)
			}
			view := viewAuthority(c.Authority)
			return a.Show(view, func(p *cli.Page) { p.Printf("%s", view.Certificate) })
		},
	}
	cmd.Flags().StringVar(&file, "cluster", "cluster.json", "cluster `file`")
	cli.MarkSettings(cmd.Flags())
	return cmd
}

// authorityView is the public part of an authority.
type authorityView struct {
	Certificate string    `json:"certificate"`
	Expires     time.Time `json:"expires"`
	Hosts       []string  `json:"hosts,omitempty"`
}

func viewAuthority(a *authority.Authority) authorityView {
	return authorityView{string(a.PEM()), a.Certificate().NotAfter, a.Hosts()}
}

func loadCurrentFile(path string) (*node.ClusterFile, error) {
	c, err := node.LoadClusterFile(path)
	if err != nil {
		return nil, cli.Misuse(cli.CodeClusterFile, "set --cluster to the current cluster file", err)
	}
	return c, nil
}

func rotateAuthorityCommand(a *cli.App) *cobra.Command {
	var file, out string
	var hosts []string
	var switched bool
	cmd := &cobra.Command{
		Use:   "rotate-authority",
		Short: "Add or replace the cluster's certificate authority",
		Long: `Write a cluster file with a new certificate authority, from which nodes issue the
certificates of their API. Use it to give a cluster its first authority, to allow more
hosts, or before the authority expires. If the cluster file has leaked, run
"exonode cluster rotate-secret" instead, which replaces the authority too.

The command doesn't contact the cluster. Copy the new file to every host, and then give
clients the new certificate. Until they have it, their old one keeps working.`,
		Example: `  exonode cluster rotate-authority --cluster cluster.json --out cluster-new.json
  exonode cluster rotate-authority --hosts host4,ledger.example.com`,
		Args: cli.NoArgs,
		RunE: func(*cobra.Command, []string) error { return rotateAuthority(a, file, out, hosts, switched) },
	}
	flags := cmd.Flags()
	flags.StringVar(&file, "cluster", "cluster.json", "current cluster `file`")
	cli.MarkSettings(flags)
	flags.StringVar(&out, "out", "cluster-new.json", "new cluster `file`")
	flags.StringSliceVar(&hosts, "hosts", nil, "further `names` or public addresses by which clients reach the nodes, separated by commas")
	clientsSwitchedFlag(cmd, &switched)
	return cmd
}

func rotateAuthority(a *cli.App, file, out string, hosts []string, switched bool) error {
	if _, err := authority.CleanHosts(hosts); err != nil {
		return cli.Usagef("--hosts: %w", err)
	}
	current, err := loadCurrentFile(file)
	if err != nil {
		return err
	}
	next := *current
	if current.Authority == nil {
		next.Authority, err = a.NewAuthority(current.Genesis.ClusterName, hosts)
	} else {
		next.Authority, err = replaceAuthority(a, current.Authority, hosts, switched)
	}
	if err != nil {
		return err
	}
	err = node.CreateClusterFile(out, &next)
	if errors.Is(err, fs.ErrExist) {
		return cli.Failf(cli.CodeFile, "use another file with --out: cluster files are never overwritten", "%s exists already", out)
	}
	if err != nil {
		return err
	}
	a.WarnOfGit(out)
	result := struct {
		File string `json:"file"`
		authorityView
	}{out, viewAuthority(next.Authority)}
	return a.Show(result, func(p *cli.Page) {
		p.Printf("Wrote %s. Keep it secret.\n\n", out)
		if current.Authority != nil {
			p.Printf("Replace %s with it, here and on every host; no restart is needed.\n%s\n", file, afterNewAuthority(out))
			return
		}
		p.Printf("1. Add the authority's certificate to each client's file for --tls-ca, beside any that it has:\n     %s >> %s\n",
			cli.Quoted([]string{"exonode", "cluster", "authority", "--cluster", out}), cli.AuthorityFile)
		p.Printf("2. Replace %s with the new file, here and on every host. Upgrade the nodes first, since 0.5.0 can't read it.\n", file)
		p.Printf("3. Restart one node at a time, with --api-listen :7482, and without --tls-cert, --tls-key and --api-insecure.\n")
	})
}

// printAuthority returns the command line that saves the certificate of a cluster file's authority.
func printAuthority(file string) string {
	return cli.Quoted([]string{"exonode", "cluster", "authority", "--cluster", file}) + " > " + cli.AuthorityFile
}

// afterNewAuthority says what clients need, once the hosts have a cluster file that replaces an authority.
func afterNewAuthority(file string) string {
	return fmt.Sprintf("The file has a new certificate authority. If your nodes issue their own certificates, then give clients its\n"+
		"%s, in place of the old one. They keep working meanwhile, but trust anyone who has the old cluster file.\n  %s", cli.AuthorityFile, printAuthority(file))
}

// clientsSwitchedFlag adds the flag that replaceAuthority takes.
func clientsSwitchedFlag(cmd *cobra.Command, switched *bool) {
	cmd.Flags().BoolVar(switched, "clients-switched", false, "all clients have the current ca.crt, so earlier ones needn't work any more")
}

// replaceAuthority returns the successor of an authority. If switched is set, only the clients of current keep working.
func replaceAuthority(a *cli.App, current *authority.Authority, hosts []string, switched bool) (*authority.Authority, error) {
	if switched {
		current = current.WithoutEarlier()
	}
	next, err := current.Replace(hosts, a.Files.Time())
	if errors.Is(err, authority.ErrTooManyEarlier) {
		return nil, cli.Misuse(cli.CodeClusterFile, "if your nodes issue their own certificates, give every client the ca.crt that `exonode cluster authority` prints; then repeat this with --clients-switched", err)
	}
	return next, err
}
