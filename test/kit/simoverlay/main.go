// Simoverlay writes DIR/overlay.json, with which scripts/sim.sh builds the simulation. Run it in the module's root.
//
//	simoverlay [-replay] [-planted] DIR
//
// If the overlay for replay doesn't fit the installed Go, it says so, and leaves that overlay out.
package main

import (
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"strings"

	"github.com/exonode/exonode/test/kit/overlay"
	"github.com/exonode/exonode/test/kit/replay"
	"github.com/exonode/exonode/test/planted"
)

func main() {
	log.SetFlags(0)
	withReplay := flag.Bool("replay", false, "make seeds replay")
	withBugs := flag.Bool("planted", false, "plant the bugs of test/planted")
	flag.Parse()
	if flag.NArg() != 1 {
		log.Fatal("usage: simoverlay [-replay] [-planted] DIR")
	}
	if err := write(flag.Arg(0), *withReplay, *withBugs); err != nil {
		log.Fatal(err)
	}
}

func write(dir string, withReplay, withBugs bool) error {
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	files := make(map[string]string)
	if withBugs {
		if files, err = planted.Files(root); err != nil {
			return err
		}
	}
	if withReplay {
		changes, err := replayFiles(root, dir)
		if err != nil {
			log.Printf("Seeds won't replay, since the overlay in test/kit/replay doesn't fit this Go: %v", err)
		}
		maps.Copy(files, changes)
	}
	_, err = overlay.Write(dir, files)
	return err
}

// replayFiles returns the overlay for replay, if Go compiles it. It uses dir for the trial.
func replayFiles(root, dir string) (map[string]string, error) {
	out, err := exec.Command("go", "env", "GOROOT", "GOVERSION").Output()
	if err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}
	goroot, version, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	files, err := replay.Files(goroot, version, root)
	if err != nil {
		return nil, err
	}
	trial, err := overlay.Write(dir, files)
	if err != nil {
		return nil, err
	}
	// Go also refuses an overlay if it has downloaded its toolchain into the module cache.
	out, err = exec.Command("go", "build", "-overlay", trial, "context", "os", "math/rand", "math/rand/v2").CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("go build: %w: %s", err, out)
	}
	return files, nil
}
