package nodes

import (
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"

	"github.com/spf13/pflag"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/cmd/exonode/internal/cli/hookfile"
	"github.com/exonode/exonode/internal/files/outfile"
)

func hooksFlag(flags *pflag.FlagSet, path *string) {
	flags.StringVar(path, "hooks", "", "YAML `file` with the webhooks to receive at /v1/hooks/NAME; the same on all nodes, and may be empty (see docs/connect/webhooks.md)")
}

// checkHooks returns the error with which nodes would refuse a hooks file.
func checkHooks(path string, needsToken bool) error {
	_, err := hookfile.Load(nil, path, needsToken, slog.New(slog.DiscardHandler))
	return err
}

// labHooks returns the hooks file in a lab's directory, which it creates if necessary.
func labHooks(l *lab.Lab, needsToken bool) (string, error) {
	path := filepath.Join(l.Dir(), "hooks.yaml")
	if err := outfile.Create(path, []byte("# `exonode source add` adds hooks here.\n"), 0o600); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	return path, checkHooks(path, needsToken)
}
