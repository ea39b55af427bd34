package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/node"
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

// create writes the file if it is missing. Call it after the restore: a data directory must be empty before.
func (f *restoredFile) create() error {
	if !f.missing {
		return nil
	}
	c, err := node.RenewClusterFile(f.heritage.Document)
	if err == nil {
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
	if f.Unchecked {
		p.Printf("\nWarning: an earlier release rotated the secret, and did not record which one it retired.\nNodes can't refuse that one. If in doubt, use a cluster file with a new secret.\n")
	}
}
