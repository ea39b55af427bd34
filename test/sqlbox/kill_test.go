package sqlbox_test

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/exonode/exonode/bridge/sqlbox"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/kills"
)

func TestMain(m *testing.M) {
	kills.Main(m, map[string]func(kills.Task, *client.Client) error{"sqlbox": changeAccounts, "takeover": acceptInTable})
}

// changeAccounts commits changes with their events until it is killed.
func changeAccounts(t kills.Task, c *client.Client) error {
	driver, name, _ := strings.Cut(t.Database, " ")
	db, err := source{driver, name}.open()
	if err != nil {
		return err
	}
	ctx := context.Background()
	for t.Drain {
		if n, err := sqlbox.Deliver(ctx, db, c); n == 0 || err != nil {
			return err
		}
	}
	go sqlbox.Run(ctx, db, c)
	for n := t.From; ; n++ {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		if _, err := tx.Exec("INSERT INTO accounts (id) VALUES ($1)", n); err != nil {
			return err
		}
		if _, err := sqlbox.Add(ctx, tx, chain.Event{Kind: kills.Kind, Payload: fmt.Appendf(nil, `{"n":%d}`, n)}); err != nil {
			return err
		}
		if err := tx.Commit(); err != nil {
			return err
		}
		fmt.Println(n)
	}
}

// TestKill kills an application, and checks that exactly its committed changes are in the chain.
func TestKill(t *testing.T) {
	for name, database := range databases {
		t.Run(name, func(t *testing.T) {
			c, s := kills.Start(t), database(t)
			db := prepared(t, s)
			c.Children(func(task kills.Task) *exec.Cmd {
				task.Bridge, task.Database = "sqlbox", s.driver+" "+s.name
				return kills.Command(task)
			})
			// What was committed counts, also if the application was killed before it could say so.
			rows, err := db.Query("SELECT id FROM accounts")
			must(t, err)
			defer rows.Close()
			c.Accepted = nil
			for rows.Next() {
				var id int
				must(t, rows.Scan(&id))
				c.Accepted = append(c.Accepted, id)
			}
			must(t, rows.Err())
			c.Check()
		})
	}
}
