// Package replace replaces a token while its program keeps running. The program's file gets the new token only once
// that is valid, and the old token is revoked only once it is out of use. Each step follows from the file, a journal
// beside it and the cluster, so a replacement can be interrupted anywhere and repeated. `exonode token replace` uses it.
package replace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/files/outfile"
)

// Config describes a replacement.
type Config struct {
	// ID is that of the old token.
	ID   string
	File string
	// TTL is the new token's lifetime, or 0 for that of the old one.
	TTL time.Duration
	// Idle is how long the old token must go unused.
	Idle time.Duration

	// Note tells the user something, and Wrote is called once File has the new token.
	Note  func(format string, args ...any)
	Wrote func(context.Context)
	// OwnToken returns the ID of the token with which the client calls, or "".
	OwnToken func(context.Context) string
}

// State says what a replacement waits for.
type State string

// The states, in their order.
const (
	AwaitsApproval State = "awaits_approval"
	// UsedByCaller means that the command calls with the old token, which so can't become idle.
	UsedByCaller     State = "used_by_caller"
	AwaitsUse        State = "awaits_use"
	AwaitsIdle       State = "awaits_idle"
	AwaitsRevocation State = "awaits_revocation"
	Done             State = "done"
)

// Progress says how far a replacement has come.
type Progress struct {
	State     State  `json:"state"`
	Principal string `json:"principal"`
	// Old and New are the tokens' IDs.
	Old  string `json:"old"`
	New  string `json:"new"`
	File string `json:"file"`
	// Request waits for approval.
	Request uint64 `json:"request,omitempty"`
	// Idle is how long the old token must go unused, in the state AwaitsIdle.
	Idle time.Duration `json:"-"`
}

// Replacement is one run of a replacement. Only one can be open per file.
type Replacement struct {
	cfg     Config
	journal *outfile.Journal
	// draft is the new token while only the journal has it.
	draft *draft
	// sawOld is set once the cluster has listed the old token, or the journal has named it.
	sawOld bool
	// retried is set once this run has replaced a draft that never reached the cluster.
	retried bool
	// revocation is the request for the old token's revocation that this run has seen, or 0.
	revocation uint64
}

// Open begins or continues a replacement. It fails if the file can't be written. The caller must close it.
func Open(cfg Config) (*Replacement, error) {
	if err := outfile.CheckWritable(cfg.File); err != nil {
		return nil, err
	}
	journal, err := outfile.OpenJournal(cfg.File)
	if err != nil {
		return nil, err
	}
	r := &Replacement{cfg: cfg, journal: journal}
	if err := r.readJournal(); err != nil {
		journal.Close()
		return nil, err
	}
	return r, nil
}

// Close leaves what is unfinished to the next run.
func (r *Replacement) Close() { r.journal.Close() }

// Advance takes all steps that are possible now, and doesn't wait for the next. It may be called again after an error.
func (r *Replacement) Advance(ctx context.Context, c *client.Client) (Progress, error) {
	if r.draft == nil {
		if err := r.begin(ctx, c); err != nil {
			return Progress{}, err
		}
	}
	if d := r.draft; d != nil {
		request, err := r.deliver(ctx, c)
		if err != nil || request != 0 {
			return Progress{State: AwaitsApproval, Principal: d.principal, Old: r.cfg.ID, New: d.token.ID, File: r.cfg.File, Request: request}, err
		}
	}
	return r.retire(ctx, c)
}

// token is a token with its principal. Its ID is "" if the cluster doesn't list it.
type token struct {
	client.Token
	principal string
}

func find(all []client.Principal, id string) token {
	for _, p := range all {
		if i := slices.IndexFunc(p.Tokens, func(t client.Token) bool { return t.ID == id }); i >= 0 {
			return token{p.Tokens[i], p.Name}
		}
	}
	return token{}
}

func (t token) valid() bool { return t.ID != "" && !t.Expired }

// succeeds reports whether a token can take the place of an old one, which the cluster may no longer list.
func (t token) succeeds(old token) bool {
	return t.valid() && (old.ID == "" || t.principal == old.principal && t.Sequence > old.Sequence)
}

// coarseUse is how long a token can seem unused although it isn't, if a node of 0.5.0 serves its program.
const coarseUse = time.Hour

// verdict decides what the revocation of an old token waits for. It returns Done if that is nothing.
func verdict(old, next token, idle time.Duration) State {
	switch {
	case next.LastUsed.IsZero():
		return AwaitsUse
	case !old.LastUsed.IsZero() && old.Idle < idle:
		return AwaitsIdle
	}
	return Done
}

// retire revokes the old token if it is out of use. The file has the new one.
func (r *Replacement) retire(ctx context.Context, c *client.Client) (Progress, error) {
	file, err := readFile(r.cfg.File)
	if err != nil {
		return Progress{}, err
	}
	all, err := c.PrincipalsWithUse(ctx)
	if err != nil {
		return Progress{}, err
	}
	old := find(all, r.cfg.ID)
	next := find(all, file.token.ID)
	if !next.succeeds(old) {
		return Progress{}, fmt.Errorf("%s %w", r.cfg.File, ErrOtherContent)
	}
	p := Progress{State: Done, Principal: next.principal, Old: r.cfg.ID, New: next.ID, File: r.cfg.File}
	if !old.valid() {
		return p, nil
	}
	if r.cfg.OwnToken(ctx) == old.ID {
		p.State = UsedByCaller
		return p, nil
	}
	if p.Idle, err = r.idleNeeded(ctx, c); err != nil {
		return p, err
	}
	if p.State = verdict(old, next, p.Idle); p.State != Done {
		return p, nil
	}
	if p.Request, err = r.revoke(ctx, c); p.Request != 0 {
		p.State = AwaitsRevocation
	}
	return p, err
}

// idleNeeded returns how long the old token must go unused. That is longer during an upgrade.
func (r *Replacement) idleNeeded(ctx context.Context, c *client.Client) (time.Duration, error) {
	members, err := c.Members(ctx)
	if err != nil {
		return 0, err
	}
	versions := make(map[string]bool)
	for _, m := range members {
		if m.Version != "" {
			versions[m.Version] = true
		}
	}
	if len(versions) > 1 {
		return r.cfg.Idle + coarseUse, nil
	}
	return r.cfg.Idle, nil
}

// revoke revokes the old token, or returns the request that would.
func (r *Replacement) revoke(ctx context.Context, c *client.Client) (request uint64, _ error) {
	pending, err := c.Requests(ctx)
	if err != nil {
		return 0, err
	}
	for _, q := range pending {
		revokes := q.Workspace == catalog.SystemWorkspace && q.Kind == catalog.KindAuthTokenRevoke && q.Subject == gates.TokenSubject(r.cfg.ID)
		if revokes && q.State != "over" {
			r.revocation = q.Sequence
			return q.Sequence, nil
		}
	}
	if r.revocation != 0 {
		return 0, r.checkRevoked(ctx, c)
	}
	_, err = c.RevokeToken(ctx, r.cfg.ID)
	if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.Escalated {
		r.revocation = e.Sequence
		return e.Sequence, nil
	}
	if api.CodeOf(err) == api.NotFound { // someone else was quicker
		return 0, nil
	}
	return 0, err
}

// checkRevoked returns an error if the old token has outlived the request for its revocation.
func (r *Replacement) checkRevoked(ctx context.Context, c *client.Client) error {
	all, err := c.Principals(ctx, nil)
	if err != nil || !find(all, r.cfg.ID).valid() {
		return err
	}
	return &api.Error{
		Code:    api.GateDenied,
		Message: fmt.Sprintf("request %d %s, so token %s still works", r.revocation, ending(ctx, c, r.revocation), r.cfg.ID),
		Hint:    "repeat the command to ask again",
	}
}

// ending says how a request has ended, as in "was rejected by bob".
func ending(ctx context.Context, c *client.Client, request uint64) string {
	d, _ := c.DescribeRequest(ctx, request) // it only explains an error
	return cmp.Or(d.Ending, "has ended")
}
