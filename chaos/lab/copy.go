package lab

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// Copy copies the nodes' data directories into a new folder of the lab's directory, and returns the lab that runs on them.
// The nodes must be paused or down meanwhile. The caller must close the copy.
//
// The copy's nodes use the same archive, and the same ports for their peers, so only one of the two labs can run at a time.
// Their APIs have ports of their own, and they have no faults.
func (l *Lab) Copy() (_ *Lab, err error) {
	c := &Lab{cfg: l.cfg, access: l.access, nodes: slices.Clone(l.Nodes()), procs: make(map[string]*process)}
	for n := 1; n == 1 || errors.Is(err, fs.ErrExist); n++ {
		c.folder = fmt.Sprint("snapshot-", n)
		err = os.Mkdir(filepath.Join(l.cfg.Dir, c.folder), 0o700)
	}
	for i := 0; i < len(c.nodes) && err == nil; i++ {
		n := &c.nodes[i]
		n.Chaos = ""
		if n.API, err = c.ports.Addr(); err == nil && !l.Blank(n.Name) {
			err = copyFiles(l.DataDir(n.Name), c.DataDir(n.Name))
		}
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("copy the nodes' data: %w", err), c.ports.Close())
	}
	return c, nil
}

// copyFiles copies a directory. Unlike os.CopyFS, it keeps the files private.
func copyFiles(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		} else if e.IsDir() {
			return os.Mkdir(filepath.Join(to, name), 0o700)
		}
		in, err := os.Open(filepath.Join(from, name))
		if err != nil {
			return err
		}
		defer in.Close() // nothing was written
		out, err := os.OpenFile(filepath.Join(to, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, err = io.Copy(out, in)
		return errors.Join(err, out.Close())
	})
}
