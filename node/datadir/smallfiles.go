package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/transport"
)

// layoutChecksums returns the checksums for the files that layout marks as summed. They aren't in force yet.
func layoutChecksums(dir string) *checksums {
	var rules []sumRule
	for _, r := range layout {
		if !r.summed {
			continue
		}
		for _, pattern := range r.patterns() {
			rules = append(rules, sumRule{Pattern: pattern, Remedy: r.remedy})
		}
	}
	return newChecksums(dir, rules)
}

// name returns a path within the directory as entries and messages show it.
func (d *Dir) name(path string) string {
	if name, err := filepath.Rel(d.DataDir, path); err == nil {
		return filepath.ToSlash(name)
	}
	return path
}

// Replace durably replaces a small file.
func (d *Dir) Replace(name string, b []byte) error {
	if err := atomicfile.Replace(d.files, d.Path(name), b); err != nil {
		return AccessError(d.Path(name), err)
	}
	return nil
}

// formatRules returns the number in the content of a FORMAT file, or 0.
func formatRules(format []byte) uint64 {
	number, _, _ := strings.Cut(strings.TrimPrefix(string(format), dataFormat), "\n")
	rules, _ := strconv.ParseUint(number, 10, 64)
	return rules
}

// loadSums puts the checksum list in force if the directory has reached gates.RepairRules. Two files show
// that, so that damage to one of them can't turn the checks off: FORMAT has the version, and the checksum list
// lists FORMAT. The error is a *damage.Error if the checksum list is damaged or missing.
func (d *Dir) loadSums() error {
	format, _ := os.ReadFile(d.Path(formatFile)) // inspect reports errors
	files := layoutChecksums(d.DataDir)
	required := formatRules(format) >= gates.RepairRules
	if err := files.Load(); err != nil {
		if required {
			return err
		}
		return nil
	}
	if required || files.Lists(formatFile) {
		d.files = files
	}
	return nil
}

// beginSums lists the small files that the checksum list lacks, and raises the format. The commit point of the
// migration is the new FORMAT. After a crash before it, the checksum list doesn't count: an older build may
// have changed the files.
func (d *Dir) beginSums(rules uint64) error {
	if err := d.files.Adopt(formatFile); err != nil {
		return AccessError(d.DataDir, err)
	}
	if err := d.raiseFormat(rules); err != nil {
		return err
	}
	if err := d.files.Adopt(); err != nil {
		return AccessError(d.DataDir, err)
	}
	return nil
}

// intactFormat returns what FORMAT must contain according to the checksum list. It returns nil if the
// checksum list has no such content for this cluster and build.
func (d *Dir) intactFormat(genesis string) []byte {
	for rules := uint64(gates.NewestRules); rules >= gates.RepairRules; rules-- {
		if b := fmt.Appendf(nil, "%s%d\n%s\n", dataFormat, rules, genesis); d.files.Expects(formatFile, b) {
			return b
		}
	}
	return nil
}

// withoutDamaged is a file system in which damaged files don't exist.
type withoutDamaged struct{ atomicfile.FS }

// ReadFile implements durable.FS.
func (w withoutDamaged) ReadFile(path string) ([]byte, error) {
	b, err := w.FS.ReadFile(path)
	if d, ok := errors.AsType[*damage.Error](err); ok {
		return nil, fmt.Errorf("%v: %w", d, fs.ErrNotExist) //nolint:errorlint // callers must not see the damage
	}
	return b, err
}

// Files returns the file system for the small files, which checks and updates their checksums.
func (d *Dir) Files() atomicfile.FS { return d.files }

// IntactFiles is like Files, but a damaged file counts as missing.
func (d *Dir) IntactFiles() atomicfile.FS { return withoutDamaged{d.files} }

// SigningFiles returns the file system for the keys that sign checkpoints, and for what they have signed.
func (d *Dir) SigningFiles() atomicfile.FS { return cmp.Or(d.Signing, d.Files()) }

// SaveIdentity replaces the node's key on disk.
func (d *Dir) SaveIdentity(next *transport.Identity) error {
	return d.files.Change(d.Path(keyFile), func() error { return next.Save(d.Path(IdentityDir)) })
}

// RequireRules marks the directory with the rules version in force, so that builds that don't support
// it leave the directory alone. If a crash comes first, such a build stops when it reads the state.
// From gates.RepairRules on, the directory's files have checksums.
func (d *Dir) RequireRules(rules uint64) error {
	if rules < gates.RepairRules {
		return d.raiseFormat(rules)
	}
	if err := d.Stores.EnableChecksums(); err != nil {
		return err
	}
	if d.NoChecksums {
		return d.raiseFormat(rules)
	}
	return d.beginSums(rules)
}
