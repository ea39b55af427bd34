// Command verifier writes node/server/console/verifier.zip: the JavaScript verifier that the console loads. The archive
// is committed, so that `go build` and `go install` need no other step. The same sources and Go version give the
// same bytes. Run it in the repository's root.
package main

import (
	"archive/zip"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
)

const target = "node/server/console/verifier.zip"

func main() {
	check := flag.Bool("check", false, "fail if the archive differs from a new build, instead of writing it")
	flag.Parse()
	log.SetFlags(0)
	if err := run(*check); err != nil {
		log.Fatal(err)
	}
}

func run(check bool) error {
	built, err := build()
	if err != nil {
		return err
	}
	if !check {
		return os.WriteFile(target, built, 0o644)
	}
	committed, err := os.ReadFile(target)
	if err != nil || bytes.Equal(built, committed) {
		return err
	}
	if old, err := zip.NewReader(bytes.NewReader(committed), int64(len(committed))); err == nil && old.Comment != runtime.Version() {
		log.Printf("%s was built with %s, so %s can't check it", target, old.Comment, runtime.Version())
		return nil
	}
	return errors.New(target + " is out of date: run make generate")
}

// build returns the archive. Its comment is the Go version.
func build() ([]byte, error) {
	dir, err := os.MkdirTemp("", "verifier")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if out, err := exec.Command("scripts/web.sh", dir).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("scripts/web.sh: %w: %s", err, out)
	}
	var b bytes.Buffer
	archive := zip.NewWriter(&b)
	for _, name := range []string{"exonode.js", "verify.wasm", "wasm_exec.js", "wasm_exec.LICENSE"} {
		content, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		w, err := archive.Create(name)
		if err == nil {
			_, err = w.Write(content)
		}
		if err != nil {
			return nil, err
		}
	}
	err = errors.Join(archive.SetComment(runtime.Version()), archive.Close())
	return b.Bytes(), err
}
