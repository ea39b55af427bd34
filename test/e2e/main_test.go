package e2e

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

var binary = flag.String("binary", "", "exonode `program` to test (default: a new build)")

// exonode is the path of the program under test, in a directory that lasts as long as the run.
var exonode string

func TestMain(m *testing.M) {
	if faultyNode() {
		return // it was: this process was a node
	}
	flag.Parse()
	if !parallelSet() {
		// The tests wait more than they work.
		_ = flag.Set("test.parallel", "5")
	}
	os.Exit(run(m))
}

func parallelSet() (set bool) {
	flag.Visit(func(f *flag.Flag) { set = set || f.Name == "test.parallel" })
	return set
}

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "exonode-e2e-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	exonode = filepath.Join(dir, "exonode")
	if err := provide(exonode); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

// provide builds the program at a path, or links to the one that -binary names.
func provide(path string) error {
	if *binary != "" {
		program, err := filepath.Abs(*binary)
		if err != nil {
			return err
		}
		return os.Symlink(program, path)
	}
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", path, "github.com/exonode/exonode/cmd/exonode")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build exonode: %w\n%s", err, out)
	}
	return nil
}
