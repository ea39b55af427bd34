package audit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/evidence"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/livechain"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/checkpoints"
)

// A leader records the checkpoint that confirms new keys just after it has published that checkpoint. So an unknown key
// raises the alarm only after confirmTries looks at the chain, with pauses of confirmPause.
const confirmTries, confirmPause = 12, 250 * time.Millisecond

// succession keeps the policy of a monitor current. It follows the policy's file, and the changes of keys that the
// log's chain proves. It is not safe for concurrent use.
type succession struct {
	app  *cli.App
	log  *outsideLog
	file *reread.File[*checkpoint.Policy]
	// followed is the policy to which the chain leads from the file's version from.
	from, followed *checkpoint.Policy
	// examined is the newest chain.checkpoint entry at the last attempt to follow, or zero. Following reads the
	// whole chain, and is only worth repeating after another such entry.
	examined chain.Hash
	// awaited identifies the last signers whose confirmation was waited for.
	awaited  []uint32
	problems problems
}

func newSuccession(a *cli.App, file *reread.File[*checkpoint.Policy], log *outsideLog) *succession {
	return &succession{app: a, log: log, file: file, from: file.Value(), followed: file.Value()}
}

func accepts(p *checkpoint.Policy, note *checkpoint.Note) error {
	_, err := evidence.ForOrigin(p, note.Checkpoint.Origin).Verify(note)
	return err
}

// policy implements monitor.Renewal.
func (s *succession) policy(ctx context.Context, note *checkpoint.Note) *checkpoint.Policy {
	err := s.file.Try(func(p *checkpoint.Policy) error {
		if p == s.from {
			return accepts(s.followed, note)
		}
		if err := accepts(p, note); err != nil {
			return fmt.Errorf("it rejects the log's checkpoint: %w", err)
		}
		s.from = p
		s.followed = p
		s.examined = chain.Hash{}
		return nil
	})
	// Only an exported policy has a size, and only a node serves payloads.
	if errors.Is(err, checkpoint.ErrQuorum) && s.followed.Size > 0 && s.log.url != "" {
		if err = s.follow(ctx, note); err != nil {
			err = fmt.Errorf("can't follow changes of keys in the chain: %w", err)
		}
		if ctx.Err() == nil {
			s.problems.print(s.app, err)
		}
	}
	return s.followed
}

// follow updates the policy from the chain, until it accepts the note or the chain proves nothing more.
func (s *succession) follow(ctx context.Context, note *checkpoint.Note) error {
	c, err := client.New(client.Config{Addresses: []string{s.log.url}, Proxy: s.app.Proxy.OrEnvironment(), Credentials: s.log.credentials, RetryFor: s.app.Timeout, Consistency: client.Stale})
	if err != nil {
		return nil // a URL with a path isn't a node's
	}
	defer c.Close()
	var signers []uint32
	for _, signature := range note.Signatures {
		signers = append(signers, signature.KeyID)
	}
	slices.Sort(signers)
	tries := confirmTries
	if slices.Equal(signers, s.awaited) {
		tries = 1
	}
	s.awaited = signers
	for {
		if err := s.step(ctx, c); err != nil {
			return err
		}
		tries--
		if accepts(s.followed, note) == nil || tries == 0 {
			return nil
		}
		if !wait.For(ctx, confirmPause) {
			return nil
		}
	}
}

// step follows the chain, if it has recorded a checkpoint since the last time.
func (s *succession) step(ctx context.Context, c *client.Client) error {
	newest, err := newestRecord(ctx, c, s.followed.Size)
	if err != nil || newest == nil || newest.Hash == s.examined {
		return err
	}
	open := func() (chain.Source, func(), error) {
		return livechain.Source{Reader: c.Reader, End: newest.Sequence + 1}, func() {}, nil
	}
	f, err := checkpoints.NewHistory(open).Follow(ctx, withoutOlderKeys(s.followed), nil)
	if !cli.Is[*client.UnreachableError](err) && !cli.Is[*api.Error](err) { // those may pass
		s.examined = newest.Hash
	}
	if err != nil {
		return err
	}
	s.followed = f.Policy
	for _, change := range f.Changes {
		s.app.Note("entry %d of %s changed the %s, as the trusted keys confirm", change.Entry, f.Origin, change.What)
	}
	return nil
}

// newestRecord returns the newest chain.checkpoint entry from a sequence on, or nil.
func newestRecord(ctx context.Context, c *client.Client, from uint64) (*client.Entry, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	filter := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindChainCheckpoint}
	for e, err := range c.List(ctx, client.ListQuery{Filter: filter, From: from, Reverse: true, PageSize: 1}) {
		return &e, err
	}
	return nil, nil
}

// withoutOlderKeys returns a policy with only the last key of each log. People add earlier ones for old anchors.
func withoutOlderKeys(p *checkpoint.Policy) *checkpoint.Policy {
	out := *p
	out.Logs = nil
	for i, l := range p.Logs {
		if !slices.ContainsFunc(p.Logs[i+1:], func(later checkpoint.PolicyLog) bool { return later.Key.Name == l.Key.Name }) {
			out.Logs = append(out.Logs, l)
		}
	}
	return &out
}

// problems prints why the keys can't be followed. The command's job repeats the error that results.
type problems struct{ last string }

// print prints an error once, and again if it changes or if there was a success (nil) in between.
func (p *problems) print(a *cli.App, err error) {
	text := ""
	if err != nil {
		text = a.Explain(err)
	}
	if text != "" && text != p.last {
		a.Note("%s", text)
	}
	p.last = text
}
