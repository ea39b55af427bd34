package search

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/query"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

const (
	// maxNames limits the suggestions, and namesPatience the search for entries that a limited caller may see.
	maxNames      = 50
	namesPatience = 2 * time.Second
)

// NameList is the response of GET /v1/names.
type NameList struct {
	Names []string `json:"names"`
}

// Names returns workspaces or kinds of which the caller may see an entry, while a person types. It makes no claim to be
// complete.
func (s *Service) Names(r *http.Request) (any, error) {
	q := query.FromRequest(r)
	of := q.Text("of")
	prefix := q.Text("prefix")
	if err := q.Done(); err != nil {
		return nil, err
	}
	if of != "workspace" && of != "kind" {
		return nil, &api.Error{Code: api.BadField, Field: "of", Message: fmt.Sprintf("query parameter of is %.40q", of), Hint: "use workspace or kind"}
	}
	ctx, cancel := context.WithTimeout(r.Context(), namesPatience)
	defer cancel()
	if of == "kind" {
		kinds, err := s.names.KindNames(ctx, prefix)
		return s.visibleNames(ctx, kinds, func(name string) chain.Filter { return chain.Filter{Kind: name} }), err
	}
	workspaces, err := workspacesFor(ctx, s.names, s.reader.Visibility(ctx), prefix)
	return s.visibleNames(ctx, workspaces, func(name string) chain.Filter { return chain.Filter{Workspace: name} }), err
}

// workspacesFor returns candidates for a caller. Its own workspaces may be few among very many, so its grants name those.
func workspacesFor(ctx context.Context, index NameIndex, v visibility.Visibility, prefix string) ([]string, error) {
	granted := v.Workspaces()
	if granted == nil {
		return index.WorkspaceNames(ctx, prefix)
	}
	return slices.DeleteFunc(granted, func(name string) bool { return !strings.HasPrefix(name, prefix) }), nil
}

// visibleNames returns the first names whose filter selects something that the caller may see.
func (s *Service) visibleNames(ctx context.Context, names []string, filterOf func(string) chain.Filter) NameList {
	v := s.reader.Visibility(ctx)
	list := NameList{Names: []string{}}
	for _, name := range names {
		f := filterOf(name)
		if v.Covers(f) || s.seesAny(ctx, f) {
			list.Names = append(list.Names, name)
		}
		if len(list.Names) == maxNames {
			break
		}
	}
	return list
}

// seesAny reports whether the caller is known to see an entry that matches a filter. The newest one is the least likely
// to be in the archive.
func (s *Service) seesAny(ctx context.Context, f chain.Filter) bool {
	if ctx.Err() != nil {
		return false
	}
	for _, err := range s.reader.Scan(nodeapi.WithBrief(ctx), f, 0, s.reader.View().Head().Size, true) {
		return err == nil
	}
	return false
}
