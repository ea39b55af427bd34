package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/cluster/authority"
	"github.com/exonode/exonode/node/cluster/rotation"
	"github.com/exonode/exonode/node/datadir"
)

// restoredFile is the cluster file for a restored cluster.
type restoredFile struct {
	// Path is "" for nodes that join, unless --cluster is set.
	Path string `json:"path,omitempty"`
	// Created is set if this run wrote the file, with a new secret.
	Created bool `json:"created"`
	// Unchecked is set if the backup records rotations, but not which secrets they retired.
	Unchecked bool `json:"retired_secrets_unknown,omitempty"`

	heritage *node.Heritage
	// spare is set if the user named no file, and may still have the cluster's own.
	spare   bool
	missing bool
	// authority is that of a new file. inherited is set if the clients of an old file keep working with it.
	authority *authority.Authority
	inherited bool
}

// chooseClusterFile checks the file that --cluster names, or else chooses one in the founder's directory. It
// changes nothing.
func chooseClusterFile(cfg *node.RestoreConfig, path, founder string) (*restoredFile, error) {
	f := &restoredFile{Path: path, heritage: cfg.Heritage, Unchecked: !cfg.Heritage.Secrets.Complete()}
	if path == "" {
		if !cfg.Join {
			f.Path = filepath.Join(founder, node.SpareClusterFile)
			f.spare = true
			_, err := os.Lstat(f.Path) // an earlier attempt may have written it
			f.missing = err != nil
		}
		return f, nil
	}
	c, err := node.LoadClusterFile(path)
	switch {
	case err == nil:
		if err := f.heritage.Check(c); err != nil {
			return nil, cli.Misuse(cli.CodeClusterFile, "set --cluster to the newest file of the backup's cluster; if that is lost, name a new file", fmt.Errorf("%s: %w", f.Path, err))
		}
		f.Unchecked = f.Unchecked && !rotation.Renewed(c.Secret)
	case !errors.Is(err, fs.ErrNotExist):
		return nil, cli.Misuse(cli.CodeClusterFile, "if the file is lost or damaged, name a new one with --cluster", err)
	case cfg.Join:
		return nil, cli.Misuse(cli.CodeClusterFile, "copy the founder's cluster file: all nodes need the same secret", err)
	default:
		f.missing = true
		f.Unchecked = false
		// A missing directory may be one that the restore creates.
		if err := outfile.CheckWritable(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, cli.Misuse(cli.CodeFile, "name another file with --cluster", err)
		}
	}
	return f, nil
}

// chooseAuthority makes the certificate authority of a new file. old is the value of --authority-from.
func (f *restoredFile) chooseAuthority(a *cli.App, old string) (err error) {
	switch {
	case !f.missing && old != "":
		return cli.Usagef("--authority-from is for a new cluster file: set --cluster to a file that doesn't exist yet")
	case !f.missing:
		return nil
	case old == "":
		f.authority, err = a.NewAuthority("restored cluster", nil)
		return err
	}
	c, err := node.LoadClusterFile(old)
	switch {
	case err != nil:
		return cli.Misuse(cli.CodeClusterFile, "", fmt.Errorf("--authority-from: %w", err))
	case !bytes.Equal(c.Document, f.heritage.Document):
		return cli.Misuse(cli.CodeClusterFile, "", fmt.Errorf("--authority-from: %s belongs to another cluster than the backup", old))
	case c.Authority == nil:
		return cli.Misuse(cli.CodeClusterFile, "omit --authority-from", fmt.Errorf("%s has no certificate authority", old))
	}
	f.inherited = true
	f.authority, err = c.Authority.Replace(nil, a.Files.Time())
	if errors.Is(err, authority.ErrTooManyEarlier) { // that must not stop a restore
		a.Note("warning: only the clients that have the ca.crt of %s keep working, and not those with earlier ones", old)
		f.authority, err = c.Authority.WithoutEarlier().Replace(nil, a.Files.Time())
	}
	return err
}

// create writes the file if it is missing. Call it after the restore: a data directory must be empty before.
func (f *restoredFile) create() error {
	if !f.missing {
		return nil
	}
	c, err := node.RenewClusterFile(f.heritage.Document)
	if err == nil {
		c.Authority = f.authority
		err = node.CreateClusterFile(f.Path, c)
	}
	if err != nil {
		return cli.Failf(cli.CodeFile, "repeat the command with another file for --cluster", "the data is restored, but there is no cluster file: %w", err)
	}
	f.Created = true
	return nil
}

// advise says with which file the nodes start.
func (f *restoredFile) advise(p *cli.Page, first datadir.Restored) {
	serve := cli.Quoted([]string{"exonode", "serve", "--cluster", f.Path, "--data-dir", first.DataDir})
	switch {
	case first.Epoch == 0:
		p.Printf("\nStart the nodes with the founder's cluster file, and with --seeds or --mdns.\n")
		return
	case f.spare:
		p.Printf("\nStart the founder with the newest cluster file. If that is lost, use the one with a new\nsecret in its directory, which retires all earlier ones:\n")
	case f.Created:
		p.Printf("\nWrote the cluster file %s, with a new secret. It retires all earlier ones once you\nstart the founder:\n", f.Path)
	default:
		p.Printf("\nStart the founder:\n")
	}
	p.Printf("  %s\nStart the other nodes with a copy of the same file, and with --seeds or --mdns. Keep it secret.\n", serve)
	if f.inherited {
		p.Printf("\n%s\n", afterNewAuthority(f.Path))
	} else if f.Created {
		p.Printf("\nThe new file also has a new certificate authority. If your nodes issue their own certificates from it,\n"+
			"clients need its %s:\n  %s\nIt covers private addresses. If clients use other names, use the file that this writes instead:\n  %s --hosts HOST,HOST\n",
			cli.AuthorityFile, printAuthority(f.Path), cli.Quoted([]string{"exonode", "cluster", "rotate-authority", "--cluster", f.Path}))
	}
	if f.Unchecked {
		p.Printf("\nWarning: an earlier release rotated the secret, and did not record which one it retired.\nNodes can't refuse that one. If in doubt, use a cluster file with a new secret.\n")
	}
}
