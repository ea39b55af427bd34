package server

import (
	"maps"
	"net/http"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/mapping"
)

// HookFile supplies hooks that can change while the server runs. It must be safe for concurrent use.
type HookFile interface {
	// Hooks returns the hooks in use, by name. Callers must not change the map.
	Hooks() map[string]Hook
	// State returns the file's absolute path, and why its present content isn't in use, or nil.
	State() (path string, problem error)
}

// hooks returns the hooks in use, by name.
func (s *service) hooks() map[string]Hook {
	if s.cfg.HookFile != nil {
		return s.cfg.HookFile.Hooks()
	}
	return s.cfg.Hooks
}

func (s *service) getHooks(r *http.Request) (any, error) {
	if err := s.node.Unlimited(r.Context(), "the list of hooks"); err != nil {
		return nil, err
	}
	list := api.HookList{Hooks: slices.AppendSeq([]string{}, maps.Keys(s.hooks()))}
	slices.Sort(list.Hooks)
	if s.cfg.HookFile != nil {
		var problem error
		list.File, problem = s.cfg.HookFile.State()
		if problem != nil {
			list.Problem = api.Blank(problem.Error())
		}
	}
	return list, nil
}

// hook returns the hook with a name.
func (s *service) hook(name string) (Hook, bool) {
	h, ok := s.hooks()[name]
	return h, ok
}

// hookMapping returns the mapping of the hook with a name.
func (s *service) hookMapping(name string) (*mapping.Mapping, bool) {
	h, ok := s.hook(name)
	return h.Mapping, ok
}
