package events

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
)

const (
	// similarEntries is how many of the newest entries are searched for similar names.
	similarEntries = 1000
	// usedEntries is how many of them the node searches for the filter's own names, in its index.
	usedEntries    = 1 << 16
	similarTimeout = 2 * time.Second
)

// similar returns a name that occurs in the newest entries, if the filter has a similar one that occurs in
// no entry at all. Unless within is "", it looks only at that workspace.
func similar(ctx context.Context, r client.Reader, f chain.Filter, within string) string {
	names := chain.Filter{Workspace: f.Workspace, Kind: f.Kind, Source: f.Source, Principal: f.Principal}
	if names == (chain.Filter{}) || usedLately(ctx, r, names) {
		return ""
	}
	var workspaces, kinds, sources, principals []string
	n := 0
	for e, err := range r.List(ctx, client.ListQuery{Filter: chain.Filter{Workspace: within}, Reverse: true, PageSize: similarEntries}) {
		n++
		if err != nil || n > similarEntries {
			break // the suggestion is a courtesy
		}
		workspaces = append(workspaces, e.Header.Workspace)
		kinds = append(kinds, e.Header.Kind)
		sources = append(sources, e.Header.Source)
		principals = append(principals, e.Header.Principal)
	}
	if within == "" && f.Kind != "" { // the catalog has the kinds of all workspaces
		registered, _ := r.Kinds(ctx, "") // the suggestion is a courtesy
		kinds = append(kinds, cli.NamesOfKinds(registered)...)
	}
	if beginning := f.Kind + "."; !slices.Contains(kinds, f.Kind) && slices.ContainsFunc(kinds, func(k string) bool { return strings.HasPrefix(k, beginning) }) &&
		unused(ctx, r, chain.Filter{Workspace: within, Kind: f.Kind}) {
		return fmt.Sprintf(`"%s*"`, cli.Visible(beginning))
	}
	kind := f.Kind
	rest := ""
	if strings.HasSuffix(kind, "*") { // compare "agnet.*" with the first words of kinds
		kind = strings.TrimSuffix(strings.TrimSuffix(kind, "*"), ".")
		rest = f.Kind[len(kind):]
		for i, name := range kinds {
			words := strings.Split(name, ".")
			kinds[i] = strings.Join(words[:min(len(words), 1+strings.Count(kind, "."))], ".")
		}
	}
	for _, field := range []struct {
		value string
		known []string
		rest  string
		alone chain.Filter
	}{
		{f.Workspace, workspaces, "", chain.Filter{Workspace: f.Workspace}},
		{kind, kinds, rest, chain.Filter{Workspace: within, Kind: f.Kind}},
		{f.Source, sources, "", chain.Filter{Workspace: within, Source: f.Source}},
		{f.Principal, principals, "", chain.Filter{Workspace: within, Principal: f.Principal}},
	} {
		slices.Sort(field.known)
		known := slices.Compact(field.known)
		if field.value == "" || slices.Contains(known, field.value) {
			continue
		}
		if name := gates.Similar(field.value, known); name != "" && unused(ctx, r, field.alone) {
			return cli.Visible(name + field.rest)
		}
	}
	return ""
}

// usedLately reports whether one of the newest entries matches a filter. Asking costs much less than reading them.
func usedLately(ctx context.Context, r client.Reader, f chain.Filter) bool {
	head, err := r.Head(ctx)
	if err != nil {
		return false
	}
	return first(ctx, r, client.ListQuery{Filter: f, From: head.Size - min(head.Size, usedEntries), Reverse: true}) != nil
}

// unused reports whether it is certain that no readable entry matches a filter.
func unused(ctx context.Context, r client.Reader, f chain.Filter) bool {
	for range r.List(ctx, client.ListQuery{Filter: f, PageSize: 1}) {
		return false // an entry, or an error
	}
	return true
}
