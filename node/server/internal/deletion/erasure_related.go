package deletion

import (
	"context"
	"maps"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/search"
)

// This file finds what an erasure's other filters leave of the person that it names, such as a forgotten period.

// wholePerson returns the filters of a selection that identify its person, or nil if it has none. The workspace is one
// of them, since two customers can use the same ID for different people.
func wholePerson(selection map[string]string) map[string]string {
	names := []string{"subject", "actor"}
	if selection["person"] != "" {
		names = []string{"person"}
	}
	whole := make(map[string]string)
	for _, name := range names {
		if value := selection[name]; value != "" {
			whole[name] = value
		}
	}
	if len(whole) == 0 {
		return nil
	}
	if workspace := selection["workspace"]; workspace != "" {
		whole["workspace"] = workspace
	}
	return whole
}

// addRelated adds all the person's payloads that a selection misses to its targets. within is the selection's range.
func (s *Service) addRelated(ctx context.Context, selection map[string]string, within search.Range, t *nodeapi.Targets) error {
	whole := wholePerson(selection)
	if whole == nil {
		if within.To != 0 && within.To < t.Size {
			later := search.Range{From: within.To, To: t.Size}
			t.Selected.Later = func(ctx context.Context) ([]uint64, error) { return s.matchesIn(ctx, selection, later) }
		}
		return nil
	}
	given := maps.Clone(selection)
	delete(given, "to")
	if given["others"] == search.IncludeOthers {
		delete(given, "others")
	}
	rest := search.Range{To: t.Size}
	if maps.Equal(given, whole) { // only the entries after its end are unexamined
		if within.To == 0 || within.To >= t.Size {
			return nil
		}
		rest.From = within.To
	}
	sought, _, err := parseSelection(whole)
	if err != nil {
		return err
	}
	sought.DoubtNumbers()
	sought.CollectSpellings()
	fixed, v := s.Reader.Fix(ctx)
	found, err := s.selected(fixed, sought, rest, sought.ReadsPayloads(), s.hasNoPayload)
	if err != nil { // entries outside the selection mustn't stop the erasure, as when an archive is down
		t.Partial = true
		return ctx.Err()
	}
	t.Related = found.matches
	t.Partial = !v.Covers(sought.Filter)
	if rest.From == 0 {
		t.Undecided = max(t.Undecided, len(found.undecided))
	} else {
		t.Undecided += len(found.undecided)
	}
	var spellings nodeapi.Targets
	sought.AddPeopleTo(&spellings)
	if len(spellings.NearMisses) > len(t.NearMisses) {
		t.NearMisses = spellings.NearMisses
	}
	return nil
}

// matchesIn returns the entries with payloads that a selection would match in another range.
func (s *Service) matchesIn(ctx context.Context, selection map[string]string, within search.Range) ([]uint64, error) {
	sought, _, err := parseSelection(selection)
	if err != nil {
		return nil, err
	}
	fixed, _ := s.Reader.Fix(ctx)
	found, err := s.selected(fixed, sought, within, sought.ReadsPayloads(), s.hasNoPayload)
	if err != nil {
		return nil, err
	}
	return found.matches, nil
}

// hasNoPayload reports whether an entry never had a payload that an erasure could take, or whether that has expired.
func (s *Service) hasNoPayload(r *chain.Record) bool {
	e, erasable, err := chain.ErasableOf(r)
	return err == nil && (!erasable || s.Reader.View().Expiry().Covers(e))
}
