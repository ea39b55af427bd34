package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/files/damage"
)

// refuses starts a node, which must exit with status 3, say all texts, and leave its data directory unchanged.
func (c *cluster) refuses(name string, texts ...string) {
	c.t.Helper()
	before := fingerprint(c.t, c.DataDir(name))
	must(c.t, c.Start(name))
	c.ends(name, 3, texts...)
	after := fingerprint(c.t, c.DataDir(name))
	for path, was := range before {
		if after[path] != was {
			c.t.Errorf("%s was changed or removed", path)
		}
		delete(after, path)
	}
	for path := range after {
		c.t.Errorf("%s was created", path)
	}
}

// repaired waits for the entry that records a node's repair of a file whose name starts with prefix.
func (c *cluster) repaired(name, prefix string, remedy damage.Remedy) (r catalog.ClusterRepair) {
	c.t.Helper()
	query := client.ListQuery{Filter: chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindClusterRepair}}
	c.await(fmt.Sprintf("the record of the repair of %s on %s", prefix, name), func(ctx context.Context) (bool, error) {
		for e, err := range c.client.List(ctx, query) {
			if err != nil {
				return false, err
			}
			envelope, err := chain.DecodeEnvelope(e.Record.Envelope)
			must(c.t, err)
			r = catalog.ClusterRepair{}
			must(c.t, json.Unmarshal(envelope.Payload, &r))
			if r.NodeID == c.ids[name] && strings.HasPrefix(r.File, prefix) {
				return true, nil
			}
		}
		return false, fmt.Errorf("the last repair is %+v", r)
	})
	if r.Remedy != string(remedy) || r.Found == "" {
		c.t.Errorf("the repair is %+v, want the remedy %s", r, remedy)
	}
	return r
}

// replaced waits until a node that serves under a new ID votes, and its previous ID is no member. It returns that ID.
func (c *cluster) replaced(name string) (previous string) {
	c.t.Helper()
	previous, c.ids[name] = c.ids[name], c.status(name).NodeID
	if c.ids[name] == previous {
		c.t.Fatalf("%s still has the ID %s", name, previous)
	}
	c.await(name+" to replace its previous ID", func(ctx context.Context) (bool, error) {
		m, err := c.member(ctx, c.ids[name])
		_, gone := c.member(ctx, previous)
		return m.Suffrage == "voter" && errors.Is(gone, errNoMember), err
	})
	return previous
}

// rejoins starts a node with a damaged file. The node must join again under a new ID, record that, and
// delete its previous state.
func (c *cluster) rejoins(name, prefix string) {
	c.t.Helper()
	c.start(name)
	previous := c.replaced(name)
	if r := c.repaired(name, prefix, damage.Rejoin); r.PreviousNodeID != previous {
		c.t.Errorf("the repair is %+v, want the previous ID %s", r, previous)
	}
	c.await(name+" to delete its previous state", func(context.Context) (bool, error) {
		_, err := os.Stat(filepath.Join(c.DataDir(name), "damaged"))
		return errors.Is(err, fs.ErrNotExist), err
	})
}
