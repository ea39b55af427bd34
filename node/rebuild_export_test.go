package node

import (
	"errors"

	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/node/datadir"
)

// RebuildLedger repairs the directory of a stopped node, and opens its stores. It returns what the check found.
func RebuildLedger(cfg Config, progress func(done, total uint64)) (found, err error) {
	repair := func() (found, err error) {
		c := stoppedDir(cfg)
		c.Board, c.Rebuilding = damage.NewBoard(), progress
		d, err := datadir.Lock(c)
		if err != nil {
			return nil, err
		}
		if err = d.Repair(nil); err == nil {
			err = d.OpenStores()
		}
		if last := c.Board.State().LastRepair; last != "" {
			found = errors.New(last)
		}
		return found, errors.Join(err, d.Close())
	}
	if found, err = repair(); err != nil {
		return found, err
	}
	left, err := repair()
	return found, errors.Join(left, err)
}
