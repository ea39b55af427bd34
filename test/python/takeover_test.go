//go:build unix

package python

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/exonode/exonode/test/kit/kills"
	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/kit/takeover"
)

// TestTakeover destroys the site while PostgresOutbox delivers events. Each trial has its own table.
func TestTakeover(t *testing.T) {
	level.Nightly(t, "python-outbox")
	if *installed == "" || os.Getenv("TEST_DATABASE_URL") == "" {
		t.Skip("`.ci/nightly python-outbox` runs it")
	}
	script := filepath.Join(clientDir, "tests/sender.py")
	takeover.Trials(t, func(t *testing.T) takeover.Sender {
		table := regexp.MustCompile(`\W`).ReplaceAllString(t.Name(), "_")
		return func(task kills.Task) *exec.Cmd {
			return exec.Command(*installed, script, table, strings.Join(task.Addresses, ","), kills.Kind)
		}
	})
}
