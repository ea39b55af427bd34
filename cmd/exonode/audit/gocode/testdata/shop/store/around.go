package store

import (
	"context"
	"os"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
)

type Ledger struct {
	c     *client.Client
	queue *client.Durable
	files Files
	bank  Gateway
	index *Index
}

// Rule 5: what Do runs is recorded. Calls through the module's interfaces are judged by their implementations.

func (l *Ledger) Inside(ctx context.Context, path string) error {
	return l.c.Do(ctx, client.Action{Kind: "file.remove"}, func(context.Context) (client.Outcome, error) {
		return client.Outcome{}, os.Remove(path) // recorded file.remove
	})
}

func (l *Ledger) Outside(ctx context.Context, path string) error {
	if err := l.c.Do(ctx, client.Action{Kind: "file.remove"}, func(context.Context) (client.Outcome, error) {
		return client.Outcome{}, nil
	}); err != nil {
		return err
	}
	return os.Remove(path) // gap
}

// Change records an event, and then runs apply.
func (l *Ledger) Change(ctx context.Context, kind string, apply func() error) error {
	if _, err := l.c.Append(ctx, chain.Event{Kind: kind}); err != nil {
		return err
	}
	return apply()
}

func (l *Ledger) Wrapped(ctx context.Context, path string) error {
	return l.Change(ctx, "file.remove", func() error { return os.Remove(path) }) // recorded file.remove
}

func locked(do func() error) error { return do() }

func (l *Ledger) Locked(ctx context.Context, path string) error {
	if err := locked(func() error { return os.Remove(path) }); err != nil { // recorded file.remove
		return err
	}
	_, err := l.queue.Enqueue(chain.Event{Kind: "file.remove"})
	return err
}

func (l *Ledger) LockedOnly(path string) error {
	return locked(func() error { return os.Remove(path) }) // gap
}

type Files interface {
	Delete(path string) error
	Move(path string) error
}

type disk struct{}

func (disk) Delete(path string) error { return os.Remove(path) } // gap

func (disk) Move(path string) error { return os.Rename(path, path+".old") } // recorded file.move

// cached forwards to other files, perhaps of its own type.
type cached struct{ Files }

type logged struct{ Files }

func (l *Ledger) Cache() { l.files = cached{logged{l.files}} }

func New(c *client.Client) *Ledger { return &Ledger{c: c, files: disk{}} }

func (l *Ledger) Interface(path string) error { return l.files.Delete(path) }

func (l *Ledger) Move(ctx context.Context, path string) error {
	if err := l.files.Move(path); err != nil {
		return err
	}
	_, err := l.c.Append(ctx, chain.Event{Kind: "file.move"})
	return err
}

// Rule 6: if permission must come first, a later record isn't enough.

type Gateway interface{ Refund(id string) error }

func (l *Ledger) Late(ctx context.Context, id string) error {
	if err := l.bank.Refund(id); err != nil { // gap
		return err
	}
	_, err := l.c.Append(ctx, chain.Event{Kind: "refund.create"})
	return err
}

func (l *Ledger) Permitted(ctx context.Context, id string) error {
	a := client.Action{Kind: "refund.create", ID: id}
	permit, err := l.c.AwaitPermit(ctx, a)
	if err != nil {
		return err
	}
	if err := l.bank.Refund(id); err != nil { // recorded refund.create
		return err
	}
	_, err = l.c.Report(ctx, a, permit, client.Outcome{})
	return err
}

// Rule 7: memory counts only for types that the team names.

type Index struct {
	items map[string]int
	size  int
	hits  *counter
}

type counter struct{ n int }

// A pointer to state isn't state, nor is what state points to.

type shelf struct{ index *Index }

func (s *shelf) Use(i *Index) { s.index = i }

func (i *Index) Count() { i.hits.n++ }

func NewIndex() *Index {
	i := &Index{items: map[string]int{}}
	i.size = 1
	return i
}

func (i *Index) Put(key string) { i.items[key] = 1 } // gap

func (c *counter) Add() { c.n++ }

func (l *Ledger) Put(ctx context.Context, key string) error {
	return l.Change(ctx, "index.put", func() error {
		l.index.items[key]++ // recorded index.put
		l.index.size++       // recorded index.put
		return nil
	})
}

type Cache struct{ path string }

func (c *Cache) Write() error { return os.WriteFile(c.path, nil, 0o600) } // exempt

//exonode:exempt each start writes it anew
func WritePID() error { return os.WriteFile("pid", nil, 0o600) } // exempt

func Unexplained() error {
	//exonode:exempt
	return os.Remove("x") // exempt
}
