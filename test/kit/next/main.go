// Command next builds the exonode of an imagined next release, for tests of rolling upgrades. That build
// supports one more rules version, under which the state machine refuses events whose subject starts with
// a space. An overlay adds the rule, so the product contains none of it.
//
//	go run ./test/kit/next bin/exonode-next
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/exonode/exonode/gates"
)

const next = gates.NewestRules + 1

// edits are what a contributor would change. Each text must occur once in its file.
var edits = []struct{ file, find, replace string }{
	{"gates/act_rules.go", fmt.Sprint("NewestRules = ", gates.NewestRules), fmt.Sprint("NewestRules = ", next)},
	{"fsm/apply.go", `if p.OnBehalfOf != "" {`, fmt.Sprintf(`if a.state.gates.Rules() >= %d && p.Subject != "" && p.Subject[0] == ' ' {
		return errors.New("the subject starts with a space")
	}
	if p.OnBehalfOf != "" {`, next)},
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: go run ./test/kit/next BINARY, in the module's root")
	}
	if err := build(os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func build(binary string) error {
	dir, err := os.MkdirTemp("", "exonode-next-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	copies := make(map[string]string)
	for i, e := range edits {
		text, err := os.ReadFile(e.file)
		if err != nil {
			return err
		}
		if n := strings.Count(string(text), e.find); n != 1 {
			return fmt.Errorf("%q occurs %d times in %s, want once: update test/kit/next to match the code", e.find, n, e.file)
		}
		copies[e.file] = filepath.Join(dir, fmt.Sprintf("%d.go.txt", i))
		if err := os.WriteFile(copies[e.file], []byte(strings.Replace(string(text), e.find, e.replace, 1)), 0o600); err != nil {
			return err
		}
	}
	overlay := filepath.Join(dir, "overlay.json")
	data, _ := json.Marshal(map[string]any{"Replace": copies}) // strings always encode
	if err := os.WriteFile(overlay, data, 0o600); err != nil {
		return err
	}
	cmd := exec.Command("go", "build", "-overlay", overlay, "-ldflags=-s -w -X main.release=next", "-o", binary, "./cmd/exonode")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	cmd.Stderr = os.Stderr
	return cmd.Run()
}
