package governance

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/node/erasure/forecast"
)

// DraftRetention returns the policy in force, or an earlier draft, with one period set or removed. It changes nothing.
func (s *Service) DraftRetention(ctx context.Context, req api.RetainRequest) (api.RetainDraft, error) {
	item, err := retainItem(req)
	if err != nil {
		return api.RetainDraft{}, err
	}
	size, err := s.Reader.AwaitConsistency(ctx, nil)
	if err = cmp.Or(err, s.Reader.MayReadPolicy(ctx)); err != nil {
		return api.RetainDraft{}, err
	}
	from, now, err := s.policyAt(ctx, size)
	if err != nil {
		return api.RetainDraft{}, err
	}
	next := *now
	if req.Policy != "" {
		if next, _, err = s.ParsePolicy(ctx, []byte(req.Policy)); err != nil {
			return api.RetainDraft{}, err
		}
	}
	if next.Retain, err = changeRetain(next.Retain, item, req.Remove); err != nil {
		return api.RetainDraft{}, err
	}
	document, err := policyfile.Show(&next, policyfile.Origin{Revision: from.Revision, Sequence: from.Sequence, Hash: from.Hash}, false, false)
	if err != nil {
		return api.RetainDraft{}, err
	}
	draft := api.RetainDraft{Policy: string(document), Canonical: string(next.Encode()), FromRevision: from.Revision}
	if !req.Remove {
		draft.For = policyfile.PeriodInWords(item.For)
		if warning := policyfile.MinutesWarning(item, req.For); warning != "" {
			draft.Warning = forecast.Sentence(warning)
		}
	}
	return draft, nil
}

// retainItem returns the item that a request sets or removes.
func retainItem(req api.RetainRequest) (item gates.Retention, err error) {
	item.What = req.What
	if err := item.Check(); err != nil {
		return item, &api.Error{Code: api.BadField, Field: "what", Message: err.Error()}
	}
	if req.Remove && req.For != "" {
		return item, &api.Error{Code: api.BadField, Field: "for", Message: "set either for or remove"}
	}
	if req.Remove {
		return item, nil
	}
	if item.For, err = policyfile.ParsePeriod(req.For); err != nil {
		return item, &api.Error{Code: api.BadField, Field: "for", Message: fmt.Sprintf("period %.40q: %v", req.For, err)}
	}
	return item, nil
}

// changeRetain returns a copy of a retain list with an item set or removed.
func changeRetain(list []gates.Retention, item gates.Retention, remove bool) ([]gates.Retention, error) {
	list = slices.Clone(list)
	at, found := slices.BinarySearchFunc(list, item, gates.CompareRetentions)
	switch {
	case remove && !found:
		return nil, &api.Error{Code: api.BadField, Field: "what", Message: "the policy has no period for " + item.What}
	case remove:
		return slices.Delete(list, at, at+1), nil
	case found:
		return slices.Replace(list, at, at+1, item), nil
	case len(list) >= gates.MaxRetentions:
		return nil, &api.Error{
			Code: api.BadField, Field: "what", Message: fmt.Sprintf("a policy has at most %d periods", gates.MaxRetentions),
			Hint: "give several kinds one period, with a family such as app.*",
		}
	}
	return slices.Insert(list, at, item), nil
}

// periodsInWords returns a policy's periods by what they select.
func periodsInWords(p *gates.Policy) map[string]string {
	words := make(map[string]string)
	for _, item := range p.Retain {
		words[item.What] = policyfile.PeriodInWords(item.For)
	}
	return words
}
