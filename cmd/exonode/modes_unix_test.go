//go:build unix

package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

// notInModes says why testdata/modes doesn't try an input that names a place to write to. Its keys are like the items
// of onlyRead.
var notInModes = map[string]string{
	"--tiles":            "they are for publishing",
	"--evidence":         "it is for publishing",
	"monitor --state":    "it has checkpoints and evidence, which are for publishing",
	"trust export --out": "it has public keys",
	"trust follow --out": "it has public keys",
	"policy new --out":   "it is a template",
	"source add --hooks": "it names the files with secrets, and the node's user must read it",
	"--sarif":            "it describes source code",
	"--profile":          "it describes a benchmark",
	"--report":           "it describes a test",
	"--dir":              "it has a lab's made-up events, and is written as that of dev",
	"--chaos-journal":    "it is in a lab's directory",

	"check --data-dir":              "nothing stays",
	"cluster join --data-dir":       "nothing stays",
	"check --archive":               "nothing stays",
	"cluster take-archive LOCATION": "the node writes it, as with serve --archive",
	"login --out":                   "it needs a provider, and is written as that of token issue",
}

// TestModes checks that other users can't read a file that may have a payload, a name or a secret. It isn't parallel,
// since it changes the umask.
func TestModes(t *testing.T) {
	umask := syscall.Umask(0)
	t.Cleanup(func() { syscall.Umask(umask) })
	params := scriptParams(t, "testdata/modes")
	params.Cmds["private"] = wantPrivate
	testscript.Run(t, params)
}

// wantPrivate implements `private PATH…`. Each path must have a file, and other users must not be able to read any.
// With !, they must be able to read one.
func wantPrivate(ts *testscript.TestScript, neg bool, args []string) {
	for _, arg := range args {
		files, exposed := exposedFiles(ts, ts.MkAbs(arg))
		if files == 0 {
			ts.Fatalf("%s has no file", arg)
		}
		if neg != (len(exposed) > 0) {
			ts.Fatalf("in %s, other users can read %q", arg, exposed)
		}
	}
}

// exposedFiles counts the files at a path, and returns those that other users can reach and read.
func exposedFiles(ts *testscript.TestScript, path string) (files int, exposed []string) {
	info, err := os.Lstat(path)
	if os.IsNotExist(err) { // a running node has just renamed it
		return 0, nil
	}
	ts.Check(err)
	if info.Mode().IsRegular() && info.Mode()&0o004 != 0 {
		return 1, []string{path}
	}
	if info.Mode()&fs.ModeDir == 0 {
		return 1, nil
	}
	entries, err := os.ReadDir(path)
	ts.Check(err)
	for _, e := range entries {
		n, inside := exposedFiles(ts, filepath.Join(path, e.Name()))
		files += n
		if info.Mode()&0o001 != 0 {
			exposed = append(exposed, inside...)
		}
	}
	return files, exposed
}

// TestModesHasAllInputs fails for a new place to write to, until the script tries it.
func TestModesHasAllInputs(t *testing.T) {
	script := sure(os.ReadFile("testdata/modes/modes.txtar"))
	for _, in := range placeInputs() {
		input := in.command + " " + in.name
		onlyReads := slices.Contains(onlyRead, in.name) || slices.Contains(onlyRead, input)
		excused := notInModes[in.name] != "" || notInModes[input] != ""
		if in.form == "environment" || in.form == "config" || onlyReads || excused {
			continue
		}
		place := " out/"
		if strings.HasPrefix(in.name, "--") {
			place = " (.* )?" + in.name + place
		}
		if !regexp.MustCompile(`(?m)^(exec exonode|status \d exonode|start \w+) ` + in.command + place).Match(script) {
			t.Errorf("add `%s` to testdata/modes/modes.txtar, or to notInModes", input)
		}
	}
}
