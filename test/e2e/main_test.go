//level:nightly

package e2e

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/exonode/exonode/test/kit/processes"
)

// exonode is the path of the program under test.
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
	var err error
	if exonode, err = processes.Locate(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	m.Run()
}

func parallelSet() (set bool) {
	flag.Visit(func(f *flag.Flag) { set = set || f.Name == "test.parallel" })
	return set
}
