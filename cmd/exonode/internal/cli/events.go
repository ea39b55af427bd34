package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/files/smallfile"
)

// NamesOfKinds returns the names of kinds.
func NamesOfKinds(kinds []client.Kind) (names []string) {
	for _, k := range kinds {
		names = append(names, k.Name)
	}
	return names
}

// KindIn reports whether names has a kind, or a pattern that covers it.
func KindIn(kind string, names []string) bool {
	return slices.ContainsFunc(slices.Collect(catalog.Covering(kind)), func(name string) bool { return slices.Contains(names, name) })
}

// DefaultSource returns the default source of events, which names this machine.
func DefaultSource() string {
	host, err := os.Hostname()
	if err != nil || host == "" {
		host = "unknown"
	}
	return "exonode-cli:" + host
}

// ParseEffect reads --effect. It returns nil if the flag is empty.
func ParseEffect(text string) (*chain.Effect, error) {
	if text == "" {
		return nil, nil
	}
	effect, err := api.ParseEffect(text)
	if err != nil {
		return nil, Misuse("", "", err)
	}
	return &effect, nil
}

// The stages that submit can wait for.
const (
	WaitCommitted = "committed"
	WaitDecided   = "decided"
	WaitFinal     = "final"
	WaitWitnessed = "witnessed"
)

// CheckpointReader returns a reader of the checkpoints that a command waits for.
func CheckpointReader(c *client.Client, wait string) client.Reader {
	if wait == WaitWitnessed {
		return c.Witnessed()
	}
	return c.Reader
}

// NewMapping is like mapping.New, but spec.Builtin can also be the path of a mapping's file, relative to dir.
func NewMapping(spec mapping.Spec, dir string) (*mapping.Mapping, error) {
	path := MappingFile(spec, dir)
	if path == "" {
		return mapping.New(spec, nil)
	}
	text, err := smallfile.Text(path, smallfile.Settings)
	if err != nil {
		return nil, fmt.Errorf("read the mapping: %w", err)
	}
	file, err := mapping.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("mapping %s: %w", path, err)
	}
	return file.New(spec, nil)
}

// MappingFile returns the path of the file that a Spec names, or "". Built-in names have no dot or slash.
func MappingFile(spec mapping.Spec, dir string) string {
	switch {
	case !strings.ContainsAny(spec.Builtin, `./\`):
		return ""
	case filepath.IsAbs(spec.Builtin):
		return spec.Builtin
	}
	return filepath.Join(dir, spec.Builtin)
}
