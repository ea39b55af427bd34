// Package planted plants the bugs of testdata/bugs.yaml in a build, to show that the checkers of
// chaos/check catch them. The build contains all bugs, and EXONODE_PLANTED switches one on.
package planted

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"
)

// A Bug is a set of edits, and the checkers that must fail because of them.
type Bug struct {
	Checkers []string
	// Forks is set, in place of Checkers, if the bug shows only after a fork. The simulation must then find a loss.
	Forks bool
	// Busy is set, in place of Checkers, if the bug needs the load and the crashes of the busy simulation. Any problem will do.
	Busy  bool
	Edits []struct{ In, Find, Before, Replace, After string }
}

var (
	//go:embed testdata/bugs.yaml
	bugsFile []byte
	//go:embed testdata/switch.go.txt
	switchFile string
)

// Bugs holds the bugs by name.
var Bugs = func() (bugs map[string]Bug) {
	if err := yaml.Unmarshal(bugsFile, &bugs); err != nil {
		panic(err)
	}
	return bugs
}()

// Files returns the edited files of the module in root, which must be absolute, for package overlay.
func Files(root string) (map[string]string, error) {
	edited := map[string]string{}
	var errs []error
	for name, bug := range Bugs {
		for _, e := range bug.Edits {
			path, text, err := find(filepath.Join(root, e.In), e.Find)
			if err != nil {
				errs = append(errs, fmt.Errorf("bug %s: %w; update test/planted/testdata/bugs.yaml to match the code", name, err))
				continue
			}
			edited[path] = strings.Replace(cmp.Or(edited[path], text), e.Find, e.Before+cmp.Or(e.Replace, e.Find)+e.After, 1)
			pkg := filepath.Dir(path)
			edited[filepath.Join(pkg, "planted.go")] = strings.Replace(switchFile, "PACKAGE", filepath.Base(pkg), 1)
		}
	}
	return edited, errors.Join(errs...)
}

// find returns the production file below dir that contains the only occurrence of want.
func find(dir, want string) (path, text string, err error) {
	count := 0
	err = filepath.WalkDir(dir, func(p string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(p, ".go") || strings.HasSuffix(p, "_test.go") {
			return err
		}
		data, err := os.ReadFile(p)
		if n := strings.Count(string(data), want); n > 0 {
			path = p
			text = string(data)
			count += n
		}
		return err
	})
	if err == nil && count != 1 {
		err = fmt.Errorf("%q occurs %d times below %s, want once", want, count, dir)
	}
	return path, text, err
}
