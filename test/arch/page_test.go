package arch

import (
	"go/ast"
	"go/types"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// This file has the tests that keep docs/ARCHITECTURE.md true, other than those of imports.

const architecturePage = "../../docs/ARCHITECTURE.md"

// section returns the text below a heading of the page, up to the next one.
func section(t *testing.T, title string) string {
	_, text, found := strings.Cut(read(t, architecturePage), "\n## "+title+"\n")
	if !found {
		t.Fatalf("the page has no section %q", title)
	}
	text, _, _ = strings.Cut(text, "\n## ")
	return text
}

// TestFloors checks that no package of the top-level internal is used by only one program.
func TestFloors(t *testing.T) {
	users := map[string][]string{}
	for pkg, imports := range readImports(t) {
		if parts := strings.Split(pkg, "/"); parts[0] == "cmd" {
			pkg = path.Join(parts[:2]...)
		}
		for _, imported := range imports {
			if name := strings.TrimPrefix(imported, module); name != imported && within(name, "internal") && !slices.Contains(users[name], pkg) {
				users[name] = append(users[name], pkg)
			}
		}
	}
	if len(users["internal/timing/wait"]) < 2 {
		t.Fatalf("found the users %v", users)
	}
	for pkg, list := range users {
		if len(list) == 1 && within(list[0], "cmd") {
			t.Errorf("only %s uses %s: move it to %[1]s/%[2]s", list[0], pkg)
		}
	}
}

// TestPartsOfANode compares the fields of a node's parts with the order of the page's table. It follows the fields of
// the other structs in package node. TestImports covers the parts that have packages of their own.
func TestPartsOfANode(t *testing.T) {
	var parts []string
	for _, row := range regexp.MustCompile("(?m)^\\| `([\\w.]+)` \\|").FindAllStringSubmatch(section(t, "Parts of a node"), -1) {
		parts = append(parts, row[1])
	}
	fields := map[string][]string{}
	eachFile(t, []string{"node"}, func(name string, _ []byte, file *ast.File) {
		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.TypeSpec); ok && path.Dir(name) == "node" {
				if s, ok := spec.Type.(*ast.StructType); ok {
					for _, field := range s.Fields.List {
						fields[spec.Name.Name] = append(fields[spec.Name.Name], strings.TrimPrefix(types.ExprString(field.Type), "*"))
					}
				}
			}
		}
	})
	if len(parts) < 10 {
		t.Fatalf("found only the parts %v", parts)
	}
	for row, part := range parts {
		if fields[part] == nil && !slices.Contains(slices.Concat(fields["Node"], fields["network"], fields["process"]), part) {
			t.Errorf("a node has no part %s", part)
		}
		seen := map[string]bool{}
		for queue := slices.Clone(fields[part]); len(queue) > 0; queue = queue[1:] {
			switch held := queue[0]; {
			case slices.Index(parts, held) > row || held == "Node":
				t.Errorf("%s holds %s, which comes later: give it a function or a small interface", part, held)
			case !seen[held] && !slices.Contains(parts, held):
				seen[held], queue = true, append(queue, fields[held]...)
			}
		}
	}
}

const mapTitle = "Where to make a change"

// mapWithWholePaths returns the page's first table. It puts each row's folder before the files that the folder has. Any other
// file must be given from the repository's root.
func mapWithWholePaths(t *testing.T) string {
	var table strings.Builder
	file := regexp.MustCompile("`[\\w/]+\\.(go|js|yaml|tsv)`")
	for _, row := range regexp.MustCompile("(?m)^\\|.*?\\| `(.*?)` \\|.*\n").FindAllStringSubmatch(section(t, mapTitle), -1) {
		table.WriteString(file.ReplaceAllStringFunc(row[0], func(quoted string) string {
			name := strings.Trim(quoted, "`")
			if _, err := os.Stat("../../" + name); err == nil {
				return quoted
			}
			return "`" + path.Join(row[1], name) + "`"
		}))
	}
	return table.String()
}

// TestArchitectureNames checks that the tests, source files and internal packages that the page names exist.
func TestArchitectureNames(t *testing.T) {
	page := read(t, architecturePage)
	page = strings.Replace(page, section(t, mapTitle), mapWithWholePaths(t), 1)
	_, steps, _ := strings.Cut(read(t, "../../CONTRIBUTING.md"), "\n## Add a filter\n")
	page += steps
	paths := regexp.MustCompile("`([\\w/]+/[\\w-]+\\.(?:go|txtar|yaml|tsv)|(?:cmd|internal|node|test)/[\\w/]+)`").FindAllStringSubmatch(page, -1)
	for _, m := range paths {
		if _, err := os.Stat("../../" + m[1]); err != nil {
			t.Error(err)
		}
	}
	tests := regexp.MustCompile("`(Test\\w+)`").FindAllStringSubmatch(page, -1)
	declared, err := exec.Command("git", "-C", "../..", "grep", "--untracked", "-ho", `^func Test[A-Za-z0-9]*(`, "--", "*_test.go").Output()
	if err != nil || len(paths) < 30 || len(tests) < 10 {
		t.Fatalf("found %d paths and %d tests: %v", len(paths), len(tests), err)
	}
	for _, m := range tests {
		if !strings.Contains(string(declared), "func "+m[1]+"(") {
			t.Errorf("there is no %s", m[1])
		}
	}
}
