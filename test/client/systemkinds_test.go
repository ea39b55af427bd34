package client_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// isSystemKind reports whether a search for a built-in kind must name its workspace.
func isSystemKind(kind string) bool {
	onlyInSystem := catalog.Reserved(kind) && kind != catalog.KindGovernanceCall
	return onlyInSystem || strings.HasPrefix(kind, "cluster.")
}

func TestSelectsSystemFollowsCatalog(t *testing.T) {
	cases := map[string]bool{"cluster.*": true, "cluster.peer.*": true, "cluster.create": false, "cluster.job.*": false, "c*": false, "": false}
	for _, kind := range catalog.Kinds() {
		cases[kind.Name] = isSystemKind(kind.Name)
	}
	for kind, want := range cases {
		if got := api.SelectsSystem(&chain.Filter{Kind: kind}); got != want {
			t.Errorf("%s: got %v", kind, got)
		}
	}
}

// TestOtherClientsFollowCatalog compares the kinds and prefixes that the other clients' code names with the catalog.
func TestOtherClientsFollowCatalog(t *testing.T) {
	for _, file := range []string{"../../python/exonode/_workspaces.py", "../../js/src/systemfilters.js"} {
		code, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, match := range regexp.MustCompile(`"([a-z]+\.[a-z._]*)"`).FindAllSubmatch(code, -1) {
			names = append(names, string(match[1]))
		}
		for _, kind := range catalog.Kinds() {
			family, _, _ := strings.Cut(kind.Name, ".")
			got := slices.Contains(names, kind.Name)
			if family != "cluster" && slices.Contains(names, family+".") {
				got = !got // a name under a prefix is an exception
			}
			if got != isSystemKind(kind.Name) {
				t.Errorf("%s: %s: got %v", file, kind.Name, got)
			}
		}
	}
}
