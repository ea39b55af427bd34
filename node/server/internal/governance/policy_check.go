package governance

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/node/server/internal/query"
)

// candidate is a policy that a caller sent, with the state that it would amend.
type candidate struct {
	now gates.State
	// size is the size of the chain. policy is nil if there are problems.
	size             uint64
	policy           *gates.Policy
	problems, doubts []policyfile.Problem
}

// readCandidate reads the body of a request: a policy file, or the canonical form if the query has "canonical". The
// caller must have read its own parameters from q.
func (s *Service) readCandidate(r *http.Request, q *query.Params) (c candidate, err error) {
	canonical := q.Bool("canonical")
	consistency := q.Consistency()
	if err := q.Done(); err != nil {
		return c, err
	}
	text, err := io.ReadAll(r.Body) // the server has limited its size
	if err != nil {
		return c, &api.Error{Code: api.Malformed, Message: "read the policy: " + err.Error()}
	}
	if err := checkPolicySize(text); err != nil {
		return c, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.Timeout)
	defer cancel()
	folded, err := s.view(ctx, consistency)
	if err = cmp.Or(err, s.Reader.MayReadPolicy(ctx)); err != nil { // a comparison would reveal it
		return c, err
	}
	c.now = folded.Gates()
	c.size = folded.Head().Size
	if c.now.Policy() == nil {
		return c, &api.Error{Code: api.NotReady, Message: "the chain has no policy yet"}
	}
	end, err := s.Checking.Take(ctx)
	if err != nil {
		return c, err
	}
	defer end()
	if canonical {
		p, err := gates.DecodePolicy(bytes.TrimSuffix(text, []byte("\n")))
		if err != nil {
			return c, &api.Error{Code: api.BadField, Field: "policy", Message: err.Error(), Hint: "to send a policy file, leave out the parameter canonical"}
		}
		operations.Mark(&p) // as an amendment would
		c.policy = &p
		return c, nil
	}
	kinds := make(map[string]string)
	for _, k := range c.now.Catalog().Kinds() {
		kinds[k.Name] = k.Gate
	}
	p, doubts, err := policyfile.Check(text, kinds)
	if err == nil {
		err = policyfile.Futile(c.now.Policy(), &p)
	}
	if bad, ok := errors.AsType[*policyfile.Error](err); ok {
		c.problems = bad.Problems
		return c, nil
	}
	c.problems = s.undone(ctx, text, c.now.Policy(), &p)
	if c.problems == nil {
		c.policy = &p
		c.doubts = doubts
	}
	return c, err
}

// undone returns a problem if a file was made from an earlier policy of this chain, and would undo later changes.
func (s *Service) undone(ctx context.Context, text []byte, now, next *gates.Policy) []policyfile.Problem {
	origin, ok := policyfile.OriginOf(text)
	if !ok || origin.Sequence >= s.Reader.View().Head().Size {
		return nil
	}
	from, base, err := s.policyAt(ctx, origin.Sequence+1)
	if err != nil || from.Hash != origin.Hash {
		return nil // the file is from another cluster
	}
	paths := policyfile.Undone(base, now, next)
	if paths == nil {
		return nil
	}
	return []policyfile.Problem{{Text: fmt.Sprintf("this was made from policy %d, and would undo later changes of %s. Start from the policy in force or, to undo them, delete the comment \"# Policy %[1]d …\"",
		origin.Revision, strings.Join(paths, ", "))}}
}

// CheckJSON is the response of POST /v1/policy/check.
type CheckJSON struct {
	OK       bool                 `json:"ok"`
	Problems []policyfile.Problem `json:"problems,omitempty"`
	Doubts   []policyfile.Problem `json:"doubts,omitempty"`
	// Notes say what one person can do alone, and what leaves no entry.
	Notes []string `json:"notes,omitempty"`
	// Canonical is a string, since the policy's hash depends on its exact bytes.
	Canonical    string                  `json:"canonical,omitempty"`
	Hash         chain.Hash              `json:"hash,omitzero"`
	FromRevision uint64                  `json:"from_revision"`
	Differences  []policyfile.Difference `json:"differences,omitempty"`
}

// CheckPolicy checks a policy, and compares it with the one in force, or with an earlier one.
func (s *Service) CheckPolicy(r *http.Request) (any, error) {
	q := query.FromRequest(r)
	at := q.Sequence("at")
	c, err := s.readCandidate(r, q)
	if err != nil {
		return nil, err
	}
	res := CheckJSON{OK: c.policy != nil, Problems: c.problems, Doubts: c.doubts, FromRevision: c.now.PolicyRevision()}
	if !res.OK {
		return res, nil
	}
	canonical := c.policy.Encode()
	res.Canonical = string(canonical)
	res.Hash = chain.PolicyHash(canonical)
	res.Doubts = append(res.Doubts, policyfile.DeletionGaps(c.policy)...)
	res.Notes = policyfile.Notes(c.policy)
	ctx, cancel := context.WithTimeout(r.Context(), s.Timeout)
	defer cancel()
	if at != nil {
		if *at >= c.size {
			return nil, query.Beyond("at", *at, c.size)
		}
		from, earlier, err := s.policyAt(ctx, *at+1)
		if err != nil {
			return nil, err
		}
		res.FromRevision = from.Revision
		res.Differences = policyfile.Compare(earlier, c.policy)
		return res, nil
	}
	res.Differences = policyfile.Compare(c.now.Policy(), c.policy)
	if len(res.Differences) == 0 {
		return res, nil
	}
	if c.now.SplitsCounts() {
		res.Differences = append(res.Differences, policyfile.SplitCounts(c.policy)...)
	}
	if seesPeople := s.Reader.Visibility(ctx).Governs() && !s.Reader.Limited(ctx); seesPeople {
		res.Doubts = append(res.Doubts, staffingDoubts(c.now, c.policy)...)
	}
	return res, nil
}

// maxKeyless is the most members without a key that get a doubt.
const maxKeyless = 20

// staffingDoubts says why the cluster would refuse a policy, given the people that it has now.
func staffingDoubts(state gates.State, p *gates.Policy) (doubts []policyfile.Problem) {
	keyless, err := state.Staffing(p)
	if err != nil {
		return []policyfile.Problem{{Text: "the cluster would refuse this policy: " + err.Error()}}
	}
	known := slices.Sorted(maps.Keys(principals(state)))
	for _, name := range keyless[:min(len(keyless), maxKeyless)] {
		text := fmt.Sprintf("%s has no signing key, so the cluster would refuse this policy. Ask %[1]s to run `exonode key register` first", name)
		if !slices.Contains(known, name) {
			text = fmt.Sprintf("no principal is called %s, so the cluster would refuse this policy. A new member first needs a token and a key", name)
			if similar := gates.Similar(name, known); similar != "" {
				text += ". The nearest name is " + similar
			}
		}
		doubts = append(doubts, policyfile.Problem{Path: "teams", Text: text})
	}
	return doubts
}

// maxPolicyElements is as many as fit into the canonical form of the largest policy, in which each takes four bytes or more.
const maxPolicyElements = policyfile.MaxSize / 4

// checkPolicySize limits a policy's text before it is parsed. The parser of YAML takes hundreds of bytes per element, which
// is also why a node parses one policy at a time.
func checkPolicySize(text []byte) error {
	if len(text) > policyfile.MaxSize {
		return &api.Error{Code: api.TooLarge, Field: "policy", Message: fmt.Sprintf("the policy is larger than %d bytes", policyfile.MaxSize)}
	}
	if bytes.Count(text, []byte(","))+bytes.Count(text, []byte("\n")) > maxPolicyElements {
		return &api.Error{Code: api.TooLarge, Field: "policy", Message: fmt.Sprintf("the policy has more than %d lines and commas", maxPolicyElements)}
	}
	return nil
}

// ParsePolicy reads a policy in either form. document is text if that is a policy file.
func (s *Service) ParsePolicy(ctx context.Context, text []byte) (p gates.Policy, document []byte, err error) {
	if err := checkPolicySize(text); err != nil {
		return p, nil, err
	}
	end, err := s.Checking.Take(ctx)
	if err != nil {
		return p, nil, err
	}
	defer end()
	if p, err = gates.DecodePolicy(text); err == nil {
		return p, nil, nil
	}
	if p, _, err = policyfile.Check(text, nil); err != nil {
		return p, nil, &api.Error{Code: api.BadField, Field: "policy", Message: err.Error()}
	}
	return p, text, nil
}
