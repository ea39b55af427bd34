package events

import (
	"context"
	"slices"
	"strings"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// usedKinds leaves out the built-in kinds of which the caller sees no entry. It returns all kinds if the node can't
// tell in time. A node that gives up its search does so after this time limit, so its partial answer is never used.
func usedKinds(ctx context.Context, c *client.Client, kinds []client.Kind) []client.Kind {
	if cli.CheckRole(ctx, c, cli.EntryReaders()) != nil {
		return kinds
	}
	ctx, cancel := context.WithTimeout(ctx, cli.AskTimeout)
	defer cancel()
	return withoutUnused(kinds, func(prefix string) ([]string, bool, error) { return c.SuggestKinds(ctx, prefix) })
}

// withoutUnused is usedKinds, with a function that works like Client.SuggestKinds.
func withoutUnused(kinds []client.Kind, suggest func(prefix string) ([]string, bool, error)) []client.Kind {
	used, more, err := suggest("")
	if err != nil {
		return kinds
	}
	if more { // the cluster uses too many kinds for one answer
		for _, family := range builtInFamilies(kinds) {
			names, more, err := suggest(family + ".")
			if err != nil || more {
				return kinds
			}
			used = append(used, names...)
		}
	}
	return slices.DeleteFunc(slices.Clone(kinds), func(k client.Kind) bool { return k.BuiltIn && !slices.Contains(used, k.Name) })
}

// builtInFamilies returns the first words of the built-in kinds in a sorted list.
func builtInFamilies(kinds []client.Kind) (families []string) {
	for _, k := range kinds {
		if k.BuiltIn {
			family, _, _ := strings.Cut(k.Name, ".")
			families = append(families, family)
		}
	}
	return slices.Compact(families)
}

// unlistedKinds returns the kinds that are in use, but not in a list from the catalog. A pattern covers some of them. The
// others aren't registered, or were retired. more is set if there may be further ones. It leaves out what the node can't
// tell in time.
func unlistedKinds(ctx context.Context, c *client.Client, prefix string, listed []client.Kind) (covered []client.Kind, unregistered []string, more bool) {
	if cli.CheckRole(ctx, c, cli.EntryReaders()) != nil {
		return nil, nil, false
	}
	ctx, cancel := context.WithTimeout(ctx, cli.AskTimeout)
	defer cancel()
	used, more, err := c.SuggestKinds(ctx, prefix)
	if err != nil {
		return nil, nil, false
	}
	names := cli.NamesOfKinds(listed)
	for _, name := range used {
		if slices.Contains(names, name) {
			continue
		}
		kinds, err := c.Kinds(ctx, name) // this includes a kind that only a pattern covers
		switch {
		case err != nil:
			return covered, unregistered, false
		case len(kinds) > 0 && kinds[0].Name == name:
			covered = append(covered, kinds[0])
		default:
			unregistered = append(unregistered, name)
		}
	}
	return covered, unregistered, more
}
