package replace

import (
	"context"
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
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/enrol"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/files/outfile"
)

// This file gets the new token, and puts it into the program's file.

// draft is a new token that the file doesn't have yet. The journal has it before the cluster does, so an approved
// token is never lost.
type draft struct {
	token     credential.Token
	principal string
	// request is 0 if the token needed no approval, or if the cluster's answer was lost.
	request uint64
}

// journalLine is the format of a draft: its token, the old token's ID, its principal and its request.
const journalLine = "%s replaces %s %s %d"

func (r *Replacement) note(d *draft) error {
	r.draft = d
	return r.journal.Note(fmt.Sprintf(journalLine, d.token.Text(), r.cfg.ID, d.principal, d.request))
}

// readJournal takes over the draft of an interrupted run. A crash may have cut the last line short.
func (r *Replacement) readJournal() error {
	for line := range strings.Lines(string(r.journal.Earlier)) {
		var text, old string
		var d draft
		_, err := fmt.Sscanf(line, journalLine, &text, &old, &d.principal, &d.request)
		token, isToken := credential.ParseToken(text)
		switch {
		case !isToken || !strings.HasSuffix(line, "\n"):
		case err != nil:
			r.abandon(token)
		case old != r.cfg.ID:
			return fmt.Errorf("%s awaits the successor of token %s: finish that replacement first, or name another file", r.cfg.File, old)
		default:
			d.token = token
			r.draft = &d
			r.sawOld = true
		}
	}
	return nil
}

func (r *Replacement) abandon(t credential.Token) {
	r.cfg.Note("an interrupted run may have issued token %s: if `exonode token list` shows it, revoke it", t.ID)
}

// dropDraft empties the journal, and keeps its lock.
func (r *Replacement) dropDraft() error {
	r.draft = nil
	if err := r.journal.Remove(); err != nil {
		return err
	}
	journal, err := outfile.OpenJournal(r.cfg.File)
	if err == nil {
		r.journal = journal
	}
	return err
}

// begin requests a new token, unless the file has one.
func (r *Replacement) begin(ctx context.Context, c *client.Client) error {
	file, err := readFile(r.cfg.File)
	if err != nil {
		return err
	}
	all, err := c.Principals(ctx, nil)
	if err != nil {
		return err
	}
	old := find(all, r.cfg.ID)
	hasSuccessor := find(all, file.token.ID).succeeds(old)
	switch {
	case old.ID == "" && hasSuccessor && (r.sawOld || wasRevoked(ctx, c, r.cfg.ID)):
		return nil
	case old.ID == "":
		return unknownToken(all, r.cfg.ID)
	case hasSuccessor && credential.SucceedsAnother(file.token.ID, old.ID): // its use says nothing about this token's program
		return fmt.Errorf("%s %w", r.cfg.File, ErrOtherContent)
	case hasSuccessor:
		r.sawOld = true
		return nil
	case file.token.ID != "" && file.token.ID != old.ID:
		return fmt.Errorf("%s %w", r.cfg.File, ErrOtherContent)
	}
	r.sawOld = true
	return r.request(ctx, c, old)
}

// wasRevoked tells a finished replacement from a mistyped ID. It returns false if the caller can't find out.
func wasRevoked(ctx context.Context, c *client.Client, id string) bool {
	filter := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindAuthTokenRevoke, Subject: gates.TokenSubject(id)}
	for _, err := range c.List(ctx, client.ListQuery{Filter: filter}) {
		return err == nil
	}
	return false
}

func unknownToken(all []client.Principal, id string) error {
	i := slices.IndexFunc(all, func(p client.Principal) bool { return p.Name == id })
	if i >= 0 {
		return &api.Error{Code: api.NotFound, Message: id + " is a principal, and not a token's ID", Hint: fmt.Sprintf("`exonode token list %s` shows the IDs", id)}
	}
	return &api.Error{
		Code: api.NotFound, Message: fmt.Sprintf("token %s is unknown or revoked, has expired, or is beyond your scope", id),
		Hint: "`exonode token list` shows the IDs; if the token no longer works, get a new one with `exonode token issue`",
	}
}

// checkReplaceable returns an error unless the caller can issue a successor that leaves the old token valid.
func checkReplaceable(ctx context.Context, c *client.Client, old token) error {
	me, err := c.WhoAmI(ctx)
	if err != nil {
		return err
	}
	isOperator := slices.ContainsFunc(me.Grants, func(g client.Grant) bool { return gates.Role(g.Role) == gates.Operator })
	switch {
	case !isOperator: // a judge's token would end the old one at once
		return &api.Error{Code: api.Unauthorized, Message: me.Name + " is not an operator", Hint: "ask an operator to replace the token"}
	case len(old.ID) == len("cert")+16 && strings.HasPrefix(old.ID, "cert"):
		return &api.Error{
			Code: api.Precondition, Message: old.ID + " is a client certificate",
			Hint: "renew it with the same key, or register a new one with `exonode token register`",
		}
	case (&gates.Token{Name: old.Name, By: old.By, Sequence: old.Sequence}).IsSession():
		return &api.Error{Code: api.Precondition, Message: old.ID + " is a sign-in session", Hint: "its owner gets a new one with `exonode login`"}
	}
	return nil
}

// lifetime returns that of the new token.
func (r *Replacement) lifetime(ctx context.Context, c *client.Client, old token) (time.Duration, error) {
	if r.cfg.TTL != 0 || old.Expires.IsZero() {
		return r.cfg.TTL, nil
	}
	issue, err := c.Get(ctx, old.Sequence)
	if err != nil {
		e := *api.AsError(err)
		e.Message = fmt.Sprintf("read the lifetime of token %s from entry %d: %s", old.ID, old.Sequence, e.Message)
		e.Hint = "pass --ttl"
		return 0, &e
	}
	return max(time.Second, old.Expires.Sub(time.Unix(0, issue.Header.Time)).Round(time.Second)), nil
}

// request asks the cluster to accept a successor of a token.
func (r *Replacement) request(ctx context.Context, c *client.Client, old token) error {
	if err := checkReplaceable(ctx, c, old); err != nil {
		return err
	}
	ttl, err := r.lifetime(ctx, c, old)
	if err != nil {
		return err
	}
	d := &draft{token: credential.NewSuccessor(old.ID), principal: old.principal}
	if err := r.note(d); err != nil {
		return err
	}
	_, err = c.IssueToken(ctx, client.NewToken{ID: d.token.ID, Hash: d.token.Hash(), Principal: old.principal, Name: old.Name, TTL: ttl})
	outfile.Reached("issued")
	e, answered := errors.AsType[*api.Error](err)
	switch {
	case !answered || slices.Contains([]api.Code{api.DeadlineExceeded, api.Canceled, api.UnknownOutcome}, e.Code):
		return err
	case e.Code == api.Escalated:
		d.request = e.Sequence
		return r.note(d)
	}
	return errors.Join(err, r.dropDraft())
}

// deliver writes the draft to the file if it is valid. Otherwise, it returns the request that the draft waits for.
func (r *Replacement) deliver(ctx context.Context, c *client.Client) (request uint64, err error) {
	d := r.draft
	// The request comes first. If it commits meanwhile, the token is then found in the state.
	if request, err = r.pendingRequest(ctx, c); err != nil || request != 0 {
		return request, err
	}
	all, err := c.Principals(ctx, nil)
	if err != nil {
		return 0, err
	}
	if !find(all, d.token.ID).valid() {
		return r.giveUpDraft(ctx, c)
	}
	file, err := readFile(r.cfg.File)
	if err != nil {
		return 0, err
	}
	if !slices.Contains([]string{"", r.cfg.ID, d.token.ID}, file.token.ID) {
		return 0, fmt.Errorf("%s has got token %s meanwhile, so it isn't overwritten: remove it to get token %s", r.cfg.File, file.token.ID, d.token.ID)
	}
	// After a crash between these two steps, the next run writes the same token again.
	if err := file.write(ctx, r.cfg.File, d.token); err != nil {
		return 0, err
	}
	r.cfg.Wrote(ctx)
	return 0, r.dropDraft()
}

// pendingRequest returns the request that would make the draft valid, or 0.
func (r *Replacement) pendingRequest(ctx context.Context, c *client.Client) (uint64, error) {
	d := r.draft
	if d.request == 0 {
		request, err := enrol.RequestedToken(ctx, c, d.principal, d.token.ID)
		if err != nil || request == 0 {
			return 0, err
		}
		d.request = request
		return request, r.note(d)
	}
	_, err := c.At(client.Linearizable).Request(ctx, d.request)
	if api.CodeOf(err) == api.NotFound {
		return 0, nil
	}
	return d.request, err
}

// giveUpDraft handles a draft that is neither valid nor pending. It is never requested again, since it may have been
// revoked. If its request has ended, asking again is the user's decision.
func (r *Replacement) giveUpDraft(ctx context.Context, c *client.Client) (request uint64, _ error) {
	d := r.draft
	if err := r.dropDraft(); err != nil {
		return 0, err
	}
	if d.request != 0 {
		return 0, &api.Error{
			Code:    api.GateDenied,
			Message: fmt.Sprintf("the new token %s isn't valid, so %s is unchanged: request %d %s", d.token.ID, r.cfg.File, d.request, ending(ctx, c, d.request)),
			Hint:    "repeat the command to request another token",
		}
	}
	r.abandon(d.token)
	if r.retried {
		return 0, fmt.Errorf("the cluster doesn't list the new token %s as valid", d.token.ID)
	}
	r.retried = true
	if err := r.begin(ctx, c); err != nil || r.draft == nil {
		return 0, err
	}
	return r.deliver(ctx, c)
}
