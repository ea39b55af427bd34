package submit

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
)

// kindsTimeout limits the wait for the kinds that meantKinds compares.
const kindsTimeout = 2 * time.Second

// meantKinds returns the kinds that aren't in the catalog but resemble one that is, with that one's name.
func meantKinds(ctx context.Context, c *client.Client, submitted ...string) map[string]string {
	builtIn := func(kind string) bool { _, ok := catalog.Lookup(kind); return ok }
	submitted = slices.DeleteFunc(submitted, builtIn)
	if len(submitted) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, kindsTimeout)
	defer cancel()
	kinds, err := c.Kinds(ctx, "")
	if err != nil {
		return nil // the suggestion is a courtesy
	}
	names := cli.NamesOfKinds(kinds)
	meant := make(map[string]string)
	for _, kind := range submitted {
		if name := gates.Similar(kind, names); name != "" && !cli.KindIn(kind, names) {
			meant[kind] = name
		}
	}
	return meant
}

// warnOfKinds warns about accepted events whose kinds are probably misspelt.
func warnOfKinds(ctx context.Context, pr *cli.Printer, c *client.Client, submitted ...string) {
	meant := meantKinds(ctx, c, submitted...)
	for _, kind := range slices.Sorted(maps.Keys(meant)) {
		pr.Note("warning: kind %s is not in the catalog; did you mean %s?", cli.Visible(kind), meant[kind])
	}
}
