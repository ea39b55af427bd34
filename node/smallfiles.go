package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/damage"
	"github.com/exonode/exonode/internal/durable"
	"github.com/exonode/exonode/internal/sums"
)

// smallFile describes the small files with one name. Raft's stores, the ledger and the outbox check their
// other files themselves.
type smallFile struct {
	pattern string
	remedy  damage.Remedy
	// voters is how many voters the cluster must have, if a node can only do without the file with their help.
	// One other node can supply a file, but only a quorum of others can confirm new cosigning keys.
	voters int
	// stays is set if the file doesn't belong to the node's ID, and so stays when the node rejoins.
	stays bool
}

// smallFiles lists the files in the inventory. The first match counts. Write them with dataDir.files.
var smallFiles = []smallFile{
	{pattern: formatFile, remedy: damage.Rebuild, stays: true},
	{pattern: "identity/node.key", remedy: damage.Rejoin},
	{pattern: "raft/incarnation", remedy: damage.Rejoin},
	{pattern: "raft/backend", remedy: damage.Rejoin},
	{pattern: "raft/sum.key", remedy: damage.Rejoin},
	{pattern: "keys/witness.key", remedy: damage.Reset, stays: true},
	{pattern: "signed/witness.json", remedy: damage.Reset, stays: true},
	{pattern: "keys/log-*.key", remedy: damage.Reset, voters: 2},
	{pattern: "keys/*.key", remedy: damage.Reset, voters: 3},
	{pattern: "signed/cosign.json", remedy: damage.Reset, voters: 3},
	{pattern: "signed/log.json", remedy: damage.Reset},
	{pattern: "signed/final.txt", remedy: damage.Reset},
	{pattern: "signed/judged-*[0-9]", remedy: damage.Reset},
	{pattern: "formation/promise.json", remedy: damage.Reset},
	{pattern: purgedFile, remedy: damage.Reset},
	{pattern: growthFile, remedy: damage.Reset},
	{pattern: restoredFile, remedy: damage.Reset},
	{pattern: secretFile, remedy: damage.Reset, voters: 2, stays: true},
	{pattern: "tokens.json", remedy: damage.Reset, stays: true},
	{pattern: "webhook.json", remedy: damage.Reset, stays: true},
	{pattern: "positions.json", remedy: damage.Reset, stays: true},
	{pattern: peersFile, remedy: damage.Reset, stays: true},
	{pattern: repairsFile, remedy: damage.Reset, stays: true},
}

// smallFileNamed returns the row for a name in the data directory, or the zero value.
func smallFileNamed(name string) smallFile {
	for _, f := range smallFiles {
		if ok, _ := filepath.Match(f.pattern, name); ok {
			return f
		}
	}
	return smallFile{}
}

// newInventory returns the inventory of a data directory, which isn't in force yet.
func newInventory(dir string) *sums.Inventory {
	rules := make([]sums.Rule, len(smallFiles))
	for i, f := range smallFiles {
		rules[i] = sums.Rule{Pattern: f.pattern, Remedy: f.remedy}
	}
	return sums.New(dir, rules)
}

// name returns a path within the directory as entries and messages show it.
func (d *dataDir) name(path string) string {
	if name, err := filepath.Rel(d.path, path); err == nil {
		return filepath.ToSlash(name)
	}
	return path
}

// replace durably replaces a small file.
func (d *dataDir) replace(name string, b []byte) error {
	if err := durable.Replace(d.files, d.sub(name), b); err != nil {
		return accessError(d.sub(name), err)
	}
	return nil
}

// formatRules returns the number in the content of a FORMAT file, or 0.
func formatRules(format []byte) uint64 {
	number, _, _ := strings.Cut(strings.TrimPrefix(string(format), dataFormat), "\n")
	rules, _ := strconv.ParseUint(number, 10, 64)
	return rules
}

// loadSums puts the inventory in force if the directory has reached gates.RepairRules. Two files show
// that, so that damage to one of them can't turn the checks off: FORMAT has the version, and the inventory
// lists FORMAT. The error is a *damage.Error if the inventory is damaged or missing.
func (d *dataDir) loadSums() error {
	format, _ := os.ReadFile(d.sub(formatFile)) // inspect reports errors
	files, required := newInventory(d.path), formatRules(format) >= gates.RepairRules
	switch err := files.Load(); {
	case err == nil && (required || files.Lists(formatFile)):
		d.files = files
	case required:
		return err
	}
	return nil
}

// beginSums lists the small files that the inventory lacks, and raises the format. The commit point of the
// migration is the new FORMAT. After a crash before it, the inventory doesn't count: an older build may
// have changed the files.
func (d *dataDir) beginSums(rules uint64) error {
	if err := d.files.Adopt(formatFile); err != nil {
		return accessError(d.path, err)
	}
	if err := d.raiseFormat(rules); err != nil {
		return err
	}
	if err := d.files.Adopt(); err != nil {
		return accessError(d.path, err)
	}
	return nil
}

// intactFormat returns what FORMAT must contain according to the inventory. It returns nil if the
// inventory has no such content for this cluster and build.
func (d *dataDir) intactFormat(genesis string) []byte {
	for rules := uint64(gates.NewestRules); rules >= gates.RepairRules; rules-- {
		if b := fmt.Appendf(nil, "%s%d\n%s\n", dataFormat, rules, genesis); d.files.Expects(formatFile, b) {
			return b
		}
	}
	return nil
}

// withoutDamaged is a file system in which damaged files don't exist.
type withoutDamaged struct{ durable.FS }

// ReadFile implements durable.FS.
func (w withoutDamaged) ReadFile(path string) ([]byte, error) {
	b, err := w.FS.ReadFile(path)
	if d, ok := errors.AsType[*damage.Error](err); ok {
		return nil, fmt.Errorf("%v: %w", d, fs.ErrNotExist) //nolint:errorlint // callers must not see the damage
	}
	return b, err
}
