package server

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/node/erasure/forecast"
)

const retainRoute = "POST " + api.RetainPath

// postPolicyRetain returns the policy in force, or an earlier draft, with one period set or removed. It changes nothing.
func (s *service) postPolicyRetain(w http.ResponseWriter, r *http.Request) error {
	var req api.RetainRequest
	if err := s.readJSON(w, r, &req); err != nil {
		return err
	}
	item, err := retainItem(req)
	if err != nil {
		return err
	}
	ctx := r.Context()
	size, err := s.node.AwaitConsistency(ctx, nil)
	if err = cmp.Or(err, s.node.MayReadPolicy(ctx)); err != nil {
		return err
	}
	from, now, err := s.policyAt(ctx, size)
	if err != nil {
		return err
	}
	next := *now
	if req.Policy != "" {
		if next, _, err = s.parsePolicy(ctx, []byte(req.Policy)); err != nil {
			return err
		}
	}
	if next.Retain, err = changeRetain(next.Retain, item, req.Remove); err != nil {
		return err
	}
	document, err := policyfile.Show(&next, policyfile.Origin{Revision: from.Revision, Sequence: from.Sequence, Hash: from.Hash}, false, false)
	if err != nil {
		return err
	}
	draft := api.RetainDraft{Policy: string(document), Canonical: string(next.Encode()), FromRevision: from.Revision}
	if !req.Remove {
		draft.For = policyfile.PeriodInWords(item.For)
		if warning := policyfile.MinutesWarning(item, req.For); warning != "" {
			draft.Warning = forecast.Sentence(warning)
		}
	}
	writeJSON(w, http.StatusOK, draft)
	return nil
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
