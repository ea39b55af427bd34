// Package enrol gets a sender what it needs from a cluster: its kinds, the role submitter for them, and a token. These
// are ordinary acts, and the policy decides who approves each. The package keeps no state: it compares what the sender
// needs with what the cluster has or is deciding, so an interrupted or rejected run can be repeated. `exonode source add`
// uses it, and `exonode token issue` for the roles.
package enrol

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/credential"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

var (
	// ErrTaken means that the sender's name is that of a principal who does more than submit. Choose another name.
	ErrTaken = errors.New("is a principal with other roles than submitter, or with a key")
	// ErrSpent means that the sender's token was revoked, has expired, or is another principal's. Use a new one.
	ErrSpent = errors.New("was revoked, has expired, or is another principal's")
)

// Sender is a program that submits events.
type Sender struct {
	// Name is its principal.
	Name string
	// Kinds are names and patterns.
	Kinds []string
	// Unreadable is the kind of the records that can't be read. Kinds must include or cover it.
	Unreadable string
	// Workspace and Source limit its grants. "" means any.
	Workspace, Source string
	Token             credential.Token
	// Keep stores a new Token. It is called before the token is requested, so an approved token is never lost.
	// It is nil if the token is from an earlier run.
	Keep func() error
}

// Step is one thing that a sender needs.
type Step struct {
	// What describes it, as in "kinds github.*".
	What string `json:"what"`
	// Request waits for approval. It is 0 if the step has taken effect.
	Request uint64 `json:"request,omitempty"`
	// ask is nil if the cluster has the thing, or is deciding about it.
	ask func(context.Context) (uint64, error)
}

// Plan is what a sender needs, in the order in which to ask for it.
type Plan struct {
	Steps []Step
	// Open reports that the cluster has no principals, so the sender needs only kinds.
	Open bool
	// Notes are about built-in kinds, and about rights that the principal has besides.
	Notes []string
}

// Prepare compares a sender's needs with the cluster's state. It changes nothing.
func Prepare(ctx context.Context, c *client.Client, s Sender) (*Plan, error) {
	me, err := c.WhoAmI(ctx)
	if err != nil {
		return nil, err
	}
	// Requests come first. One that commits meanwhile is then found in the state.
	waiting, err := pending(ctx, c, s.Name)
	if err != nil {
		return nil, err
	}
	p := &Plan{Open: me.Open}
	// A pattern sorts before the kinds that it includes.
	var kinds []string
	for _, kind := range slices.Sorted(slices.Values(s.Kinds)) {
		if !slices.ContainsFunc(slices.Collect(catalog.Covering(kind)), func(name string) bool { return slices.Contains(kinds, name) }) {
			kinds = append(kinds, kind)
		}
	}
	if err := p.addKinds(ctx, c, &s, kinds, waiting); err != nil {
		return nil, err
	}
	if p.Open {
		return p, nil
	}
	all, err := c.Principals(ctx, nil)
	if err != nil {
		return nil, err
	}
	has := principalIn(all, s.Name)
	if len(has.Keys)+len(has.Teams) > 0 || slices.ContainsFunc(has.Grants, func(g client.Grant) bool { return gates.Role(g.Role) != gates.Submitter }) {
		return nil, fmt.Errorf("%s %w", s.Name, ErrTaken)
	}
	p.addGrants(c, &s, kinds, has.Grants, waiting)
	return p, p.addToken(ctx, c, &s, all, has.Tokens, waiting)
}

// principalIn returns the principal with a name. It is empty if there is none.
func principalIn(all []client.Principal, name string) client.Principal {
	if i := slices.IndexFunc(all, func(p client.Principal) bool { return p.Name == name }); i >= 0 {
		return all[i]
	}
	return client.Principal{}
}

func (p *Plan) add(what string, has bool, request uint64, ask func(context.Context) (uint64, error)) {
	switch {
	case has:
		p.Steps = append(p.Steps, Step{What: what})
	case request != 0:
		p.Steps = append(p.Steps, Step{What: what, Request: request})
	default:
		p.Steps = append(p.Steps, Step{What: what, ask: ask})
	}
}

func (p *Plan) addKinds(ctx context.Context, c *client.Client, s *Sender, kinds []string, waiting map[act]uint64) error {
	misfit, err := inheritsSchema(ctx, c, s.Unreadable)
	if err != nil {
		return err
	} else if misfit && !slices.Contains(kinds, s.Unreadable) {
		kinds = append(slices.Clip(kinds), s.Unreadable)
	}
	for _, kind := range kinds {
		known, err := c.Kinds(ctx, kind)
		if err != nil {
			return err
		}
		// Registering a known kind again would replace its schema.
		has := slices.ContainsFunc(known, func(k client.Kind) bool { return k.Name == kind }) && (kind != s.Unreadable || !misfit)
		switch taken := (catalog.Set{}).TakesOver(kind); {
		case taken == nil:
		case !has:
			p.Notes = append(p.Notes, fmt.Sprintf("outside workspace system, %s replaces the built-in %s", kind, strings.Join(taken, ", ")))
		case known[0].BuiltIn:
			p.Notes = append(p.Notes, fmt.Sprintf("%s is built in, and requires certain fields: to drop them, run `exonode catalog register %[1]s`", kind))
		}
		p.add("kind "+kind, has, waiting[act{catalog.KindCatalogRegister, kind}],
			func(ctx context.Context) (uint64, error) { return c.RegisterKind(ctx, kind, "", "") })
	}
	return nil
}

// inheritsSchema reports whether a kind has no registration of its own, and must fit the schema of a pattern.
func inheritsSchema(ctx context.Context, c *client.Client, kind string) (bool, error) {
	covered, err := c.Kinds(ctx, kind)
	if err != nil || !slices.ContainsFunc(covered, func(k client.Kind) bool { return k.Name == kind && k.SchemaVersion > 0 && k.Schema != "{}" }) {
		return false, err
	}
	// Only a kind's whole name lists it through a pattern.
	own, err := c.Kinds(ctx, kind[:strings.LastIndex(kind, ".")+1])
	return !slices.ContainsFunc(own, func(k client.Kind) bool { return k.Name == kind }), err
}

func (p *Plan) addGrants(c *client.Client, s *Sender, kinds []string, has []client.Grant, waiting map[act]uint64) {
	var scopes []gates.Scope
	for _, kind := range kinds {
		scope := gates.Scope{Workspace: s.Workspace, Kind: strings.TrimSuffix(kind, ".*"), Source: s.Source}
		if slices.ContainsFunc(scopes, func(wider gates.Scope) bool { return wider.Covers(scope) }) {
			continue
		}
		scopes = append(scopes, scope)
		p.addGrant(c, "role submitter for "+scope.String(), s.Name, gates.Submitter, scope, has, waiting)
	}
	for _, g := range has {
		if !slices.ContainsFunc(scopes, func(scope gates.Scope) bool { return scope.String() == g.Scope }) {
			p.Notes = append(p.Notes, fmt.Sprintf("%s also has the role submitter for the scope %q", s.Name, g.Scope))
		}
	}
}

func (p *Plan) addGrant(c *client.Client, what, principal string, role gates.Role, scope gates.Scope, has []client.Grant, waiting map[act]uint64) {
	covered := slices.ContainsFunc(has, func(g client.Grant) bool {
		granted, err := gates.ParseScope(g.Scope)
		return err == nil && gates.Role(g.Role) == role && granted.Covers(scope) && g.Expires.IsZero()
	})
	p.add(what, covered, waiting[act{catalog.KindAuthGrant, string(role) + " " + scope.String()}], func(ctx context.Context) (uint64, error) {
		return c.Grant(ctx, principal, string(role), scope.String())
	})
}

func (p *Plan) addToken(ctx context.Context, c *client.Client, s *Sender, all []client.Principal, has []client.Token, waiting map[act]uint64) error {
	id := s.Token.ID
	valid := false
	for _, t := range has {
		switch {
		case !t.Expires.IsZero() && t.Expires.Before(time.Now()):
		case t.ID == id:
			valid = true
		default:
			p.Notes = append(p.Notes, fmt.Sprintf("%s also has token %s: if it is no longer used, run `exonode token revoke %[2]s`", s.Name, t.ID))
		}
	}
	request := waiting[act{catalog.KindAuthTokenIssue, id}]
	if s.Keep == nil && !valid && request == 0 {
		if spent, err := wasValid(ctx, c, all, id); err != nil {
			return fmt.Errorf("look for token %s in the chain: %w", id, err)
		} else if spent {
			return fmt.Errorf("token %s %w", id, ErrSpent)
		}
	}
	p.add("token "+id, valid, request, func(ctx context.Context) (uint64, error) {
		if s.Keep != nil {
			if err := s.Keep(); err != nil {
				return 0, err
			}
		}
		return c.IssueToken(ctx, client.NewToken{ID: id, Principal: s.Name, Name: "source " + s.Name, Hash: s.Token.Hash()})
	})
	return nil
}

// wasValid reports whether the cluster has ever accepted a token. Such a token must not return: it may have leaked.
func wasValid(ctx context.Context, c *client.Client, all []client.Principal, id string) (bool, error) {
	for _, p := range all {
		if slices.ContainsFunc(p.Tokens, func(t client.Token) bool { return t.ID == id }) {
			return true, nil
		}
	}
	for e, err := range c.List(ctx, client.ListQuery{Filter: chain.Filter{Workspace: catalog.SystemWorkspace, Kind: "auth.token.*"}}) {
		if err != nil {
			return false, err
		}
		if e.Envelope != nil && bytes.Contains(e.Envelope.Payload, []byte(`"`+id+`"`)) {
			return true, nil
		}
	}
	return false, nil
}

// act is the kind of a request, and what it is about: a kind's name, a grant's role and scope, or a token's ID.
type act struct{ kind, about string }

// pending returns the requests that register kinds, or give a principal a role or a token.
func pending(ctx context.Context, c *client.Client, principal string) (map[act]uint64, error) {
	requests, err := c.Requests(ctx)
	if err != nil {
		return nil, err
	}
	waiting := make(map[act]uint64)
	for _, r := range requests {
		switch {
		case r.Workspace != catalog.SystemWorkspace || r.State == "over":
		case r.Kind == catalog.KindCatalogRegister:
			kind, _, _ := strings.Cut(r.Subject, " ") // a change of gate may follow
			waiting[act{r.Kind, kind}] = r.Sequence
		case r.Kind == catalog.KindAuthGrant && strings.HasSuffix(r.Subject, " "+principal),
			r.Kind == catalog.KindAuthTokenIssue && r.Subject == gates.TokenSubject(principal):
			about, err := grantOrToken(ctx, c, r.Sequence)
			if err != nil && api.CodeOf(err) != api.NotFound { // otherwise, it has just been decided
				return nil, fmt.Errorf("read request %d: %w", r.Sequence, err)
			}
			waiting[act{r.Kind, about}] = r.Sequence
		}
	}
	return waiting, nil
}

// grantOrToken returns the role and scope of a requested grant, or the ID of a requested token.
func grantOrToken(ctx context.Context, c *client.Client, request uint64) (string, error) {
	e, err := c.Requested(ctx, request)
	if err != nil {
		return "", err
	}
	p, err := fsm.Requested(&e.Record)
	if err != nil {
		return "", err
	}
	var payload struct {
		Role    string `json:"role"`
		Scope   string `json:"scope"`
		TokenID string `json:"token_id"`
	}
	err = json.Unmarshal(p.Payload, &payload)
	if payload.TokenID != "" {
		return payload.TokenID, err
	}
	return payload.Role + " " + payload.Scope, err
}

// Missing describes the steps that Run will ask for.
func (p *Plan) Missing() (all []string) {
	for _, s := range p.Steps {
		if s.ask != nil {
			all = append(all, s.What)
		}
	}
	return all
}

// Run asks for the missing steps, and sets their Request. It stops at the first error.
func (p *Plan) Run(ctx context.Context) error {
	for i := range p.Steps {
		s := &p.Steps[i]
		if s.ask == nil {
			continue
		}
		_, err := s.ask(ctx)
		if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.Escalated {
			s.Request = e.Sequence
		} else if err != nil {
			return err
		}
		s.ask = nil
	}
	return nil
}

// Requests returns the requests that wait for approval.
func (p *Plan) Requests() []uint64 {
	all := []uint64{}
	for _, s := range p.Steps {
		if s.Request != 0 {
			all = append(all, s.Request)
		}
	}
	return all
}
