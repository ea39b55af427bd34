package arch

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// graph maps the folder of each package to its imports.
type graph map[string][]string

// readImports returns the imports of the main module's packages for all platforms and build tags,
// without those of tests. It reads the files itself, because go test's cache doesn't notice changes
// to files that only a child process opens. Tests share the result, and must not change it.
func readImports(t *testing.T) graph {
	t.Helper()
	imports, err := importGraph()
	if err != nil {
		t.Fatal(err)
	}
	return imports
}

var importGraph = sync.OnceValues(func() (graph, error) {
	root, imports := os.DirFS("../.."), graph{}
	err := fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case d.IsDir():
			_, err := fs.Stat(root, name+"/go.mod")
			if err == nil || d.Name() == "testdata" || strings.HasPrefix(d.Name(), ".") || name == "bin" {
				return fs.SkipDir
			}
			return nil
		case path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		source, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.ImportsOnly)
		if err != nil {
			return err
		}
		list := imports[path.Dir(name)]
		for _, spec := range file.Imports {
			imported, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
			if !slices.Contains(list, imported) {
				list = append(list, imported)
			}
		}
		imports[path.Dir(name)] = list
		return nil
	})
	return imports, err
})

// goList returns the words that go list prints. It first opens the files that the answer depends
// on, so that a change to them invalidates go test's cache.
func goList(t *testing.T, env []string, args ...string) []string {
	t.Helper()
	read(t, "../../go.mod")
	readImports(t)
	cmd := exec.Command("go", append([]string{"list"}, args...)...)
	cmd.Env, cmd.Stderr = append(cmd.Environ(), env...), t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.Fields(string(out))
}
