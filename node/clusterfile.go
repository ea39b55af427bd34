package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/internal/text/textfile"
	"github.com/exonode/exonode/transport"
)

// ClusterFormat is the format of cluster files.
const ClusterFormat = "exonode-cluster/1"

// ErrClusterFile is wrapped by every error about a cluster file's content. The operator must
// copy the file again.
var ErrClusterFile = errors.New("cluster file is not valid")

// ClusterFile contains what a node needs to join a cluster: the secret and the genesis
// document.
type ClusterFile struct {
	Secret  transport.Secret
	Genesis *fsm.Genesis
	// Document is the genesis document, byte for byte as in the file. Hash is its
	// chain.GenesisHash.
	Document []byte
	Hash     chain.Hash
}

// clusterJSON is the file's content. The document is a string, so tools that format JSON don't
// change its bytes.
type clusterJSON struct {
	Format  string `json:"format"`
	Secret  string `json:"secret"`
	Genesis string `json:"genesis"`
}

// NewClusterFile checks the genesis document and combines it with a secret.
func NewClusterFile(secret transport.Secret, document []byte) (*ClusterFile, error) {
	genesis, err := fsm.ParseGenesis(document)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrClusterFile, err)
	}
	return &ClusterFile{Secret: secret, Genesis: genesis, Document: document, Hash: chain.GenesisHash(document)}, nil
}

// ParseClusterFile reads the output of Encode.
func ParseClusterFile(b []byte) (*ClusterFile, error) {
	var c clusterJSON
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(&c); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrClusterFile, textfile.JSONError(err, b))
	}
	if _, err := d.Token(); err != io.EOF {
		return nil, fmt.Errorf("%w: it has more than one JSON value", ErrClusterFile)
	}
	if c.Format != ClusterFormat {
		return nil, fmt.Errorf("%w: its format is %q, and this version of exonode reads %q", ErrClusterFile, c.Format, ClusterFormat)
	}
	secret, err := transport.ParseSecret(c.Secret)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrClusterFile, err)
	}
	return NewClusterFile(secret, []byte(c.Genesis))
}

// Encode returns the file's content.
func (c *ClusterFile) Encode() ([]byte, error) {
	b, err := json.MarshalIndent(clusterJSON{Format: ClusterFormat, Secret: c.Secret.Reveal(), Genesis: string(c.Document)}, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrClusterFile, err)
	}
	return append(b, '\n'), nil
}

// maxClusterFile is large enough for any genesis document, however it is escaped.
const maxClusterFile = 8 * fsm.MaxGenesisSize

// LoadClusterFile reads a cluster file.
func LoadClusterFile(path string) (*ClusterFile, error) {
	b, err := smallfile.Text(path, maxClusterFile)
	if err != nil {
		return nil, fmt.Errorf("read cluster file: %w", err)
	}
	c, err := ParseClusterFile(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

// CreateClusterFile writes a new cluster file that only its owner can read. It never replaces a
// file, and the file appears when it is complete.
func CreateClusterFile(path string, c *ClusterFile) error {
	b, err := c.Encode()
	if err != nil {
		return err
	}
	if err := outfile.Create(path, b, 0o600); err != nil {
		return fmt.Errorf("create cluster file: %w", err)
	}
	return nil
}
