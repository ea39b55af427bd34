package python

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/exonode/exonode/client/clienttest"
	"github.com/exonode/exonode/test/kit/strictproxy"
)

// TestEveryMethodPassesAStrictProxy runs a program that fails unless it knows each public method of the client.
func TestEveryMethodPassesAStrictProxy(t *testing.T) {
	program := python(t)
	t.Parallel()
	node := clienttest.Start(t)
	node.Register("payment.send")
	_, address := strictproxy.Start(t, node.Addr())
	cmd := exec.CommandContext(t.Context(), program, "-B", filepath.Join(clientDir, "tests/every_method.py"))
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "PYTHONPATH=" + clientDir, "EXONODE_ADDR=" + address}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
