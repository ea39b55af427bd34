package confirmations

import (
	"context"
	"iter"
	"log/slog"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
)

// stepWithin limits a caller's wait for the archive, or for the leader's statement.
const stepWithin = 3 * time.Second

// Chain is this node's copy of the chain.
type Chain interface {
	View() *fsm.View
	Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error]
	Grown(size uint64) <-chan struct{}
	AwaitSize(ctx context.Context, size uint64) error
}

// Config connects a Service with its node. All fields are required, and must be safe for concurrent use.
type Config struct {
	Chain Chain
	// Ask asks the current members about a redaction, and returns within about a second.
	Ask func(ctx context.Context, redaction uint64) ([]Member, error)
	// Describe adds what else could have the payloads: Others, Backups, and what each member keeps.
	Describe func(context.Context, *Statement) error
	// Commit commits an event in this node's name.
	Commit func(context.Context, chain.Event) error
	// AskLeader calls Record on the leader.
	AskLeader func(ctx context.Context, redaction uint64) (size uint64, _ error)
	Log       *slog.Logger
}

// Service reads statements, and writes them while its node leads. It is safe for concurrent use.
type Service struct {
	cfg Config
	// turn is held while statements are written.
	turn chan struct{}
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg, turn: make(chan struct{}, 1)} }

// Of returns the statement about a redaction, or else the members' answers of now. If the archive is down, those may lack
// their time.
func (s *Service) Of(ctx context.Context, redaction uint64) (Statement, error) {
	if stated := s.find(ctx, redaction); stated != nil {
		return *stated, nil
	}
	members, err := s.cfg.Ask(ctx, redaction)
	now := Statement{Members: members}
	if err != nil || !now.Complete() {
		return now, err
	}
	reading, cancel := briefly(ctx)
	defer cancel()
	at, err := momentOf(reading, s.cfg.Chain, redaction)
	if err != nil {
		s.cfg.Log.Debug("failed to read an erasure's members", "redaction", redaction, "error", err)
		now.Unread = true
		return now, nil
	}
	s.awaitLeader(ctx, redaction) // the caller is about to learn that it is done, and a node may stop right after that
	if stated := s.find(ctx, redaction); stated != nil {
		return *stated, nil
	}
	return at.date(members), nil
}

// briefly limits one step of Of, so that the caller still gets an answer.
func briefly(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := stepWithin
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/3)
	}
	return context.WithTimeout(ctx, limit)
}

// find returns the first statement about a redaction. It returns nil if there is none, or if that can't be read now.
func (s *Service) find(ctx context.Context, redaction uint64) *Statement {
	ctx, cancel := briefly(ctx)
	defer cancel()
	reaches := func(p *payload) bool { return uint64(p.ToSeq) >= redaction }
	size := s.cfg.Chain.View().Head().Size
	from := gallop(redaction, func(at uint64) (uint64, bool) {
		e, found, _ := firstEntry(ctx, s.cfg.Chain, statements, at, size, false) // the scan below meets any error again
		if !found {
			return 0, false
		}
		p, ok := statementIn(&e)
		return e.Header.Sequence, ok && !reaches(&p)
	})
	p, err := firstStatement(ctx, s.cfg.Chain, from, size, false, reaches)
	if err != nil {
		s.cfg.Log.Debug("failed to read an erasure's confirmation; asking the members", "redaction", redaction, "error", err)
	}
	if uint64(p.FromSeq) > redaction {
		return nil
	}
	return p.Erased
}

// gallop returns the position after the last statement that is about earlier redactions. After an upgrade, thousands of those
// can follow a redaction. next returns the first statement from a position on, and whether it is such a statement.
func gallop(from uint64, next func(at uint64) (entry uint64, earlier bool)) uint64 {
	for step := uint64(1); step > 0; {
		if entry, earlier := next(from + step - 1); earlier {
			from = entry + 1
			step *= 2
		} else {
			step /= 2
		}
	}
	return from
}

// ask returns the members' answers about a redaction.
func (s *Service) ask(ctx context.Context, redaction uint64) (Statement, error) {
	members, err := s.cfg.Ask(ctx, redaction)
	answers := Statement{Members: members}
	if err != nil || !answers.Complete() {
		return answers, err
	}
	at, err := momentOf(ctx, s.cfg.Chain, redaction)
	return at.date(members), err
}

// awaitLeader waits for the leader's statement.
func (s *Service) awaitLeader(ctx context.Context, redaction uint64) {
	ctx, cancel := briefly(ctx)
	defer cancel()
	size, err := s.cfg.AskLeader(ctx, redaction)
	if err == nil {
		err = s.cfg.Chain.AwaitSize(ctx, size)
	}
	if err != nil {
		s.cfg.Log.Debug("the leader hasn't recorded an erasure's confirmation", "redaction", redaction, "error", err)
	}
}
