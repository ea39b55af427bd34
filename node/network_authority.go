package node

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/node/cluster/authority"
	"github.com/exonode/exonode/node/datadir"
)

// checkAuthority returns an error if a node would start with an authority that doesn't follow the one it has used before.
// A stale copy of the cluster file would lock clients out, or bring back a stolen key.
func checkAuthority(issuer *authority.Issuer, d *datadir.Dir, fsys atomicfile.FS, now time.Time) error {
	if issuer == nil {
		return nil
	}
	path := d.Path(datadir.AuthorityFile)
	text, err := fsys.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return datadir.AccessError(d.DataDir, err)
	}
	used, err := authority.ParseCertificate(string(text))
	if err == nil && !issuer.Authority().Succeeds(used, now) {
		return fmt.Errorf("%w: the cluster file's authority doesn't follow the one that this node has used, so clients would be locked out: "+
			"use the newest cluster file, or delete %s to switch anyway", ErrConfig, path)
	}
	return nil // a damaged file is replaced
}

// rememberAuthority stores the certificate of the authority in use, unless that is done. Not safe for concurrent use.
func (n *network) rememberAuthority() error {
	issuer := n.cfg.API.Issuer
	if issuer == nil {
		return nil
	}
	current := issuer.Authority()
	if current == n.own.authority {
		return nil
	}
	if err := n.store.dir.Replace(datadir.AuthorityFile, current.PEM()); err != nil {
		return err
	}
	n.own.authority = current
	return nil
}
