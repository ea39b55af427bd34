package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/node/cluster/rotation"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/reads"
	"github.com/exonode/exonode/transport"
)

// SpareClusterFile is the name under which `exonode restore` leaves a cluster file with a new secret in the
// founder's data directory. The founder removes it if it first starts with another secret.
const SpareClusterFile = datadir.SpareClusterFile

// restoredSecrets is the content of datadir.RetiredFile, from a restore until the node has accepted a cluster file.
type restoredSecrets struct {
	rotation.History
	Founder bool `json:"founder,omitempty"`
}

// ErrRetiredSecret means that a backup shows that a cluster file's secret was retired. Use the newest file,
// or one with a new secret. It wraps ErrClusterFile.
var ErrRetiredSecret = fmt.Errorf("%w: its secret was retired before the backup", ErrClusterFile)

// Heritage is what a chain says about its cluster file.
type Heritage struct {
	// Document is the genesis document.
	Document []byte
	Secrets  rotation.History
}

// ReadHeritage reads the first size entries of a chain, which must be verified.
func ReadHeritage(ctx context.Context, source chain.Source, size uint64) (*Heritage, error) {
	out := new(Heritage)
	for rec, err := range source.Records(ctx, 0, size) {
		if err == nil {
			err = out.Add(&rec)
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// Add takes the next entry of a chain, which must be verified.
func (h *Heritage) Add(rec *chain.Record) error {
	if rec.Sequence == 0 {
		var first catalog.ChainGenesis
		err := reads.DecodePayload(rec, &first)
		h.Document = []byte(first.Document)
		return err
	}
	if !bytes.Contains(rec.Header, []byte(catalog.KindAuthDecision)) || len(rec.Envelope) == 0 { // faster than decoding
		return nil
	}
	header, err := chain.DecodeHeader(rec.Header)
	if err != nil || header.Kind != catalog.KindAuthDecision || header.Workspace != catalog.SystemWorkspace {
		return err
	}
	var d catalog.AuthDecision
	if err := reads.DecodePayload(rec, &d); err != nil {
		return err
	}
	if d.Allowed {
		h.Secrets.Add(header.Epoch, d.Method, d.Resource, d.Reason)
	}
	return nil
}

// Check returns an error if a cluster file doesn't fit the chain. It wraps ErrClusterFile.
func (h *Heritage) Check(c *ClusterFile) error {
	switch {
	case !bytes.Equal(c.Document, h.Document):
		return fmt.Errorf("%w: it belongs to another cluster than the backup", ErrClusterFile)
	case h.Secrets.Retires(c.Secret):
		return ErrRetiredSecret
	}
	return nil
}

// RenewClusterFile returns a cluster file with a new secret, for a cluster that already had one.
func RenewClusterFile(document []byte) (*ClusterFile, error) {
	secret, err := rotation.NewSecret()
	if err != nil {
		return nil, err
	}
	return NewClusterFile(secret, document)
}

// retired implements datadir.Backup.Retired.
func (cfg RestoreConfig) retired(ctx context.Context) (_ []byte, err error) {
	if cfg.Heritage == nil {
		if cfg.Heritage, err = ReadHeritage(ctx, cfg.Source, cfg.Head.Size); err != nil {
			return nil, err
		}
	}
	return json.Marshal(restoredSecrets{cfg.Heritage.Secrets, !cfg.Join})
}

// judgeSecret returns an error if a restored node must not start with a secret. It returns nil and no
// error unless this is the node's first start.
func judgeSecret(d *datadir.Dir, file transport.Secret) (*restoredSecrets, error) {
	b, err := os.ReadFile(d.Path(datadir.RetiredFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, datadir.AccessError(d.DataDir, err)
	}
	var s restoredSecrets
	if json.Unmarshal(b, &s) != nil {
		return nil, fmt.Errorf("%w: %s is damaged: empty the directory, and restore again", datadir.ErrDataMissing, d.Path(datadir.RetiredFile))
	}
	switch {
	case !s.Retires(file):
		return &s, nil
	case d.Has(SpareClusterFile):
		return nil, fmt.Errorf("%w: use the newest cluster file or, if that is lost, %s", ErrRetiredSecret, d.Path(SpareClusterFile))
	}
	return nil, fmt.Errorf("%w: use the newest cluster file, the same on all nodes", ErrRetiredSecret)
}

// adoptSecret makes the secret with which a founder first starts that of the restored cluster. Nodes that
// join learn the state from it. The commit point is the removal of datadir.RetiredFile.
func (n *network) adoptSecret() error {
	d := n.store.dir
	file := n.cfg.Cluster.Secret
	s, err := judgeSecret(d, file)
	if s == nil {
		return err
	}
	if state := s.Continue(file); s.Founder && state.Secret != "" {
		b, err := json.Marshal(state)
		if err == nil {
			err = d.Replace(datadir.SecretFile, b)
		}
		if err != nil {
			return err
		}
	}
	if !s.Complete() && !rotation.Renewed(file) {
		n.log.Warn("the backup does not show whether the cluster file has a retired secret", "hint", "unless it is the newest file, run `exonode cluster rotate-secret`")
	}
	if spare, err := LoadClusterFile(d.Path(SpareClusterFile)); err == nil && rotation.Renewed(spare.Secret) && !spare.Secret.Equal(file) {
		if err := os.Remove(d.Path(SpareClusterFile)); err != nil {
			return datadir.AccessError(d.DataDir, err)
		}
	}
	if _, err := atomicfile.Remove(atomicfile.OS{}, d.Path(datadir.RetiredFile)); err != nil {
		return datadir.AccessError(d.DataDir, err)
	}
	return nil
}
