// Package verified stores the marks of successful checks of extracts, as SSH stores the keys of hosts. scripts/verify.py
// uses the same files, which docs/FORMAT.md describes. A file never changes, so concurrent checks lose nothing.
package verified

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/chain/origins"
	"github.com/exonode/exonode/internal/files/outfile"
)

// ErrDamaged means that a mark can't be read. A check without it could accept a forgery.
var ErrDamaged = errors.New("the memory of earlier checks is damaged")

// noPath stands for a trust file that is no regular file, such as a pipe.
const noPath = "none"

// Memory has the marks that concern one trust file: those of its ledgers, and those that were made with a file at its path.
// So neither a moved file nor a replaced one loses them.
type Memory struct {
	Dir     string
	ledgers []string
	path    string
}

// Open returns the current user's memory for a trust file. Its directory may not exist yet.
func Open(trustFile string, trust *checkpoint.Policy) (*Memory, error) {
	config, err := os.UserConfigDir()
	if err != nil {
		return nil, err
	}
	m := &Memory{Dir: filepath.Join(config, "exonode", "verified"), path: noPath}
	for _, l := range trust.Logs {
		m.ledgers = append(m.ledgers, ledgerOf(l.Key.Name))
	}
	if info, err := os.Stat(trustFile); err == nil && info.Mode().IsRegular() {
		absolute, err := filepath.Abs(trustFile)
		if err != nil {
			return nil, err
		}
		m.path = shortHash(absolute)
	}
	return m, nil
}

// Marks reads the marks. The error wraps ErrDamaged, unless the user can't even see whether the directory exists.
func (m *Memory) Marks() (marks []extract.Mark, _ error) {
	files, err := m.files()
	if _, unreachable := os.Stat(m.Dir); err != nil && unreachable == nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	for _, file := range files {
		var mark extract.Mark
		text, err := os.ReadFile(file)
		if err == nil && !strings.HasSuffix(file, shortHash(string(text))+".json") {
			err = errors.New("its content has changed")
		}
		if err == nil {
			err = json.Unmarshal(text, &mark)
		}
		if err == nil {
			err = mark.Check()
		}
		if err != nil {
			return nil, fmt.Errorf("%w: %s: %w", ErrDamaged, file, err)
		}
		marks = append(marks, mark)
	}
	return marks, err
}

// Add stores a mark.
func (m *Memory) Add(ctx context.Context, mark *extract.Mark) error {
	if err := outfile.MakeSecretDir(m.Dir); err != nil {
		return err
	}
	text, _ := json.Marshal(mark) // strings, numbers and hashes always encode
	name := fmt.Sprintf("%s-%s-%s.json", ledgerOf(mark.Origin), m.path, shortHash(string(text)))
	return outfile.WriteBytes(ctx, filepath.Join(m.Dir, name), 0o600, text)
}

// Forget deletes the marks, and returns their number.
func (m *Memory) Forget() (int, error) {
	files, err := m.files()
	for _, file := range files {
		err = errors.Join(err, os.Remove(file))
	}
	return len(files), err
}

func (m *Memory) files() (files []string, _ error) {
	entries, err := os.ReadDir(m.Dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	for _, e := range entries {
		parts := strings.Split(e.Name(), "-")
		if len(parts) != 3 || filepath.Ext(e.Name()) != ".json" {
			continue
		}
		if slices.Contains(m.ledgers, parts[0]) || m.path != noPath && m.path == parts[1] {
			files = append(files, filepath.Join(m.Dir, e.Name()))
		}
	}
	return files, err
}

// ledgerOf returns the part of a file's name that all epochs of a log share.
func ledgerOf(origin string) string {
	name, _, _ := origins.Split(origin)
	return shortHash(name)
}

func shortHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:8])
}
