package sqlbox_test

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/exonode/exonode/bridge/sqlbox"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/kills"
	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/kit/takeover"
)

func acceptInTable(t kills.Task, c *client.Client) error {
	driver, name, _ := strings.Cut(t.Database, " ")
	db, err := source{driver, name}.open()
	if err != nil {
		return err
	}
	ctx := context.Background()
	go sqlbox.Run(ctx, db, c)
	return takeover.Accept(func(ev chain.Event) error {
		_, err := sqlbox.Add(ctx, sqlbox.Autocommit(db), ev)
		return err
	})
}

func TestTakeover(t *testing.T) {
	level.Nightly(t, "takeovers")
	for name, database := range databases {
		t.Run(name, func(t *testing.T) {
			takeover.Trials(t, func(t *testing.T) takeover.Sender {
				s := database(t)
				prepared(t, s)
				return func(task kills.Task) *exec.Cmd {
					task.Bridge = "takeover"
					task.Database = s.driver + " " + s.name
					return kills.Command(task)
				}
			})
		})
	}
}

// TestTakeoverInJavaScript is here since this module can start PostgreSQL. It needs `make test/js/node_modules`.
func TestTakeoverInJavaScript(t *testing.T) {
	level.Nightly(t, "takeovers")
	takeover.Trials(t, func(t *testing.T) takeover.Sender {
		host, _, _ := strings.Cut(strings.TrimPrefix(postgres(t).name, "host="), " ")
		return func(task kills.Task) *exec.Cmd {
			cmd := exec.Command("node", "../js/sender.js", strings.Join(task.Addresses, ","), kills.Kind)
			cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "PGHOST=" + host, "PGUSER=app", "PGDATABASE=postgres"}
			return cmd
		}
	})
}
