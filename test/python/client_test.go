package python

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/exonode/exonode/client/clienttest"
)

const clientDir = "../../python"

// readClient opens the client's sources, so that go test's cache notices changes to them.
func readClient(t *testing.T) {
	t.Helper()
	sources := os.DirFS(clientDir)
	files, _ := fs.Glob(sources, "*/*.py") // the pattern is valid
	for _, name := range files {
		if _, err := fs.ReadFile(sources, name); err != nil {
			t.Fatal(err)
		}
	}
}

// TestNoImportCircle checks that the client's modules don't import each other in a circle.
func TestNoImportCircle(t *testing.T) {
	program := python(t)
	t.Parallel()
	readClient(t)
	cmd := exec.CommandContext(t.Context(), program, "-B", filepath.Join(clientDir, "tests/test_imports.py"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestEncoding checks the exact bytes of generated values, and the errors for those that JSON can't hold.
func TestEncoding(t *testing.T) {
	program := python(t)
	t.Parallel()
	readClient(t)
	cmd := exec.CommandContext(t.Context(), program, "-B", filepath.Join(clientDir, "tests/test_encoding.py"))
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "PYTHONPATH=" + clientDir}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestClient uses each part of the Python client once, from the checkout. .ci/nightly python-client has the other tests.
func TestClient(t *testing.T) {
	program := python(t)
	t.Parallel()
	readClient(t)
	node := clienttest.Start(t)
	node.Register("payment.send", "app.deploy")
	node.Refuse("app.deploy")
	trust, err := node.Client().TrustPolicy(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program, "-B", filepath.Join(clientDir, "tests/quick.py"), trust.String())
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "PYTHONPATH=" + clientDir, "EXONODE_ADDR=" + node.Addr()}
	const want = `duplicate True
listed [2, 1, 0]
paid 1.50
Taken
Denied
watched succeeded
proven b'{"n":1}'
`
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != want {
		t.Errorf("%v\n%s\nwant:\n%s", err, out, want)
	}
}
