package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/internal/text/textfile"
	"github.com/exonode/exonode/node/cluster/authority"
	"github.com/exonode/exonode/transport"
)

// The formats of cluster files. The second adds the authority.
const (
	ClusterFormat          = "exonode-cluster/1"
	AuthorityClusterFormat = "exonode-cluster/2"
)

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
	// Authority signs the certificates of the API. It may be nil.
	Authority *authority.Authority
}

// clusterJSON is the file's content. The document is a string, so tools that format JSON don't
// change its bytes.
type clusterJSON struct {
	Format  string `json:"format"`
	Secret  string `json:"secret"`
	Genesis string `json:"genesis"`

	Authority *authority.Stored `json:"authority,omitempty"`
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
	if c.Format != ClusterFormat && c.Format != AuthorityClusterFormat {
		return nil, fmt.Errorf("%w: its format is %q, and this version of exonode reads %q and %q", ErrClusterFile, c.Format, ClusterFormat, AuthorityClusterFormat)
	}
	secret, err := transport.ParseSecret(c.Secret)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrClusterFile, err)
	}
	file, err := NewClusterFile(secret, []byte(c.Genesis))
	if err != nil || c.Authority == nil {
		return file, err
	}
	if file.Authority, err = c.Authority.Load(); err != nil {
		return nil, fmt.Errorf("%w: the authority: %w", ErrClusterFile, err)
	}
	return file, nil
}

// Encode returns the file's content.
func (c *ClusterFile) Encode() (_ []byte, err error) {
	content := clusterJSON{Format: ClusterFormat, Secret: c.Secret.Reveal(), Genesis: string(c.Document)}
	if c.Authority != nil {
		content.Format = AuthorityClusterFormat
		if content.Authority, err = c.Authority.Store(); err != nil {
			return nil, err
		}
	}
	b, err := json.MarshalIndent(content, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrClusterFile, err)
	}
	return append(b, '\n'), nil
}

const (
	// youngFor is how long a cluster file may form a cluster unasked.
	youngFor = 7 * 24 * time.Hour
	// clockSlack is how far the clock of the machine that ran init may have been ahead.
	clockSlack = time.Minute
)

// Doubt returns why a production cluster may have been formed from this file before, or "". It goes by the date in the
// genesis document, which neither copying the file nor rotating its secret changes.
func (c *ClusterFile) Doubt(now time.Time) string {
	age := now.Sub(c.Genesis.Created)
	switch {
	case c.Genesis.Environment != string(gates.Production):
		return ""
	case age < -clockSlack:
		return "the cluster file's age is unknown: its date, " + c.Genesis.Created.UTC().Format(time.RFC3339) + ", is in this host's future"
	case age >= youngFor:
		return fmt.Sprintf("the cluster file is %d days old", age/(24*time.Hour))
	}
	return ""
}

// maxClusterFile is large enough for any genesis document, however it is escaped.
const maxClusterFile = 8 * fsm.MaxGenesisSize

// ReadClusterFile returns the text of a cluster file, for ParseClusterFile.
func ReadClusterFile(path string) ([]byte, error) { return smallfile.Text(path, maxClusterFile) }

// LoadClusterFile reads a cluster file.
func LoadClusterFile(path string) (*ClusterFile, error) {
	b, err := ReadClusterFile(path)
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
