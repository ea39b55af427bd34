package audit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// coverageEnv names the environment variable with the directory that collects coverage.
const coverageEnv = "EXONODE_AUDIT_COVERAGE"

// testBinaryCommand starts a test binary for go test, so that its counters are kept.
func testBinaryCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:                "test-binary BINARY [ARG...]",
		Hidden:             true, // `audit run` has go test use it
		DisableFlagParsing: true,
		RunE: func(_ *cobra.Command, args []string) error {
			dir := os.Getenv(coverageEnv)
			if dir == "" || len(args) == 0 {
				return cli.Usagef("`exonode audit run` calls this command")
			}
			dir, err := os.MkdirTemp(dir, "")
			if err != nil {
				return err
			}
			for i, arg := range args {
				old, ok := strings.CutPrefix(arg, "-test.gocoverdir=")
				if !ok {
					continue
				}
				// go test has prepared files there.
				if err := os.CopyFS(dir, os.DirFS(old)); err != nil && !errors.Is(err, fs.ErrNotExist) {
					return fmt.Errorf("copy the description of the coverage: %w", err)
				}
				args[i] = "-test.gocoverdir=" + dir
			}
			if err := os.Setenv("GOCOVERDIR", dir); err != nil {
				return err
			}
			// Replace this process, so that signals and the exit status need no care.
			path, err := exec.LookPath(args[0])
			if err != nil {
				return err
			}
			return syscall.Exec(path, args, os.Environ())
		},
	}
}
