package tally

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestVectorInFormat(t *testing.T) {
	page, err := os.ReadFile("../../docs/FORMAT.md")
	if err != nil {
		t.Fatal(err)
	}
	tree := NewTree([]byte("begin"), "empty", Counts{"acme": 3, "globex": 1, "initech": 300, "system": 5})
	proof, _ := tree.Prove("acme")
	want := fmt.Sprintf("key       %v\nfiller 0  %v\nfiller 1  %v\nroot      %v\n\nsalt      %v\nleaf      %v\n",
		tree.key, tree.levels[0][5], tree.levels[1][3], tree.Root(), proof.Salt, leaf(proof.Salt, 3, "acme"))
	for i, sibling := range proof.Path {
		want += fmt.Sprintf("path %d    %v\n", i, sibling)
	}
	if !strings.Contains(string(page), want) {
		t.Errorf("FORMAT.md lacks this vector:\n%s", want)
	}
}
