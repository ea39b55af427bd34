package nodes

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/pflag"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/node/forward"
)

// forwardFlag names the file of destinations, for serve and dev.
type forwardFlag struct{ path string }

func (f *forwardFlag) register(flags *pflag.FlagSet) {
	flags.StringVar(&f.path, "forward", "", "`file` with destinations for entries: SIEMs, syslog, webhooks, files and buckets; the same on all nodes (see docs/connect/forward.md)")
}

// follow reads the file, if there is one, and adds it to a set.
func (f *forwardFlag) follow(set *reread.Set, cluster string) ([]*forward.Destination, *forward.File, error) {
	if f.path == "" {
		return nil, nil, nil
	}
	file, err := forward.Follow(set, f.path, cluster)
	if err != nil {
		return nil, nil, cli.Misuse(cli.CodeFile, "docs/connect/forward.md describes the file", fmt.Errorf("--forward %s: %w", f.path, err))
	}
	return file.Destinations(), file, nil
}

// args checks the file, and returns the flag for `exonode serve`.
func (f *forwardFlag) args() ([]string, error) {
	if _, file, err := f.follow(nil, ""); file == nil {
		return nil, err
	}
	path, err := filepath.Abs(f.path)
	return []string{"--forward", path}, err
}
