package gocode

import (
	"reflect"
	"strings"
	"testing"

	"github.com/exonode/exonode/client"
)

// TestRecords checks that the client has the methods that are built in as records.
func TestRecords(t *testing.T) {
	k := builtin()
	types := map[string]reflect.Type{"Client": reflect.TypeFor[*client.Client](), "Durable": reflect.TypeFor[*client.Durable]()}
	for _, list := range [][]string{k.Records, k.Permits, k.Surrounds} {
		for _, name := range list {
			rest, ok := strings.CutPrefix(name, "github.com/exonode/exonode/client.")
			if !ok {
				continue
			}
			owner, method, _ := strings.Cut(rest, ".")
			if _, ok := types[owner].MethodByName(strings.TrimSuffix(method, "*")); !ok {
				t.Errorf("package client has no %s", rest)
			}
		}
	}
}
