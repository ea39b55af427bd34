package client_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestGuide checks that the code in docs/apps/CLIENT.md is also in example_test.go or examples/first,
// which compile.
func TestGuide(t *testing.T) {
	guide, err := os.ReadFile("../docs/apps/CLIENT.md")
	if err != nil {
		t.Fatal(err)
	}
	examples, err := os.ReadFile("example_test.go")
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile("../examples/first/main.go")
	if err != nil {
		t.Fatal(err)
	}
	squeeze := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	code := squeeze(string(examples) + string(program))
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllSubmatch(guide, -1)
	if len(blocks) == 0 {
		t.Fatal("the guide has no code")
	}
	for _, b := range blocks {
		if !strings.Contains(code, squeeze(string(b[1]))) {
			t.Errorf("neither in example_test.go nor in examples/first:\n%s", b[1])
		}
	}
}
