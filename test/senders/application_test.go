package senders

import (
	"bufio"
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/bridge/sqlbox"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/credentials"
)

// applicationEnv names the sender for which this program is the application. Its argument has the addresses.
const applicationEnv = "EXONODE_TEST_SENDER"

// request is a line of an application's input.
type request struct {
	Numbers []int    `json:"numbers,omitempty"`
	Kind    string   `json:"kind,omitempty"`
	Causes  []uint64 `json:"causes,omitempty"`
	Bare    bool     `json:"bare,omitempty"`
	Retry   bool     `json:"retry,omitempty"`
}

func payloadOf(n int) string { return fmt.Sprintf(`{"n":%d}`, n) }

func (r request) events() []chain.Event {
	var events []chain.Event
	for _, n := range r.Numbers {
		event := chain.Event{Kind: cmp.Or(r.Kind, usualKind), Causes: r.Causes, ContentType: "application/json", Payload: []byte(payloadOf(n))}
		events = append(events, event)
	}
	return events
}

var applications = map[string]func(context.Context, *client.Client) error{
	"durable": withDurable,
	"relay":   withRelay,
	"sqlbox":  withSqlbox,
}

func TestMain(m *testing.M) {
	name := os.Getenv(applicationEnv)
	if name == "" {
		os.Exit(m.Run())
	}
	if err := runApplication(name, strings.Split(os.Args[1], ",")); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func runApplication(name string, addresses []string) error {
	ctx := context.Background()
	cfg := client.Config{Addresses: addresses, Source: "urn:shop", Logger: slog.Default()}
	if name != "relay" { // the relay has the token
		if err := credentials.Follow(ctx, &cfg, credentials.Files{Token: os.Getenv("EXONODE_TOKEN_FILE")}); err != nil {
			return err
		}
	}
	c, err := client.New(cfg)
	if err != nil {
		return err
	}
	return applications[name](ctx, c)
}

// answer handles requests until the input ends.
func answer(handle func(request) error) error {
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		var r request
		if n, err := strconv.Atoi(lines.Text()); err == nil {
			r.Numbers = []int{n}
		} else if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			return err
		}
		if err := handle(r); err != nil {
			fmt.Printf("error: %q\n", err)
		} else {
			fmt.Println(lines.Text())
		}
	}
	return lines.Err()
}

func withDurable(_ context.Context, c *client.Client) error {
	queue, err := c.Durable(queueDir, client.DurableOptions{})
	if err != nil {
		return err
	}
	defer queue.Close()
	return answer(func(r request) error {
		_, err := queue.Enqueue(r.events()...)
		return err
	})
}

// withRelay ignores refusals, since the relay must tell someone even if the program has stopped waiting.
func withRelay(ctx context.Context, c *client.Client) error {
	return answer(func(r request) error {
		for _, result := range c.AppendBatch(ctx, r.events()) {
			stored := slices.Contains([]api.Code{api.Queued, api.UnknownKind, api.GateDenied}, api.CodeOf(result.Err))
			if result.Err != nil && !stored {
				return result.Err
			}
		}
		return nil
	})
}

func withSqlbox(ctx context.Context, c *client.Client) error {
	const unprepared = "&default_query_exec_mode=exec" // PgBouncer may not know a prepared statement
	db, err := sql.Open("pgx", os.Getenv("TEST_DATABASE_URL")+unprepared)
	if err != nil {
		return err
	}
	drained, err := sql.Open("pgx", os.Getenv("DRAIN_DATABASE_URL")+unprepared)
	if err != nil {
		return err
	}
	if _, err := db.ExecContext(ctx, sqlbox.Schema); err != nil {
		return err
	}
	go sqlbox.Run(ctx, drained, c)
	return answer(func(r request) error {
		switch {
		case r.Retry:
			_, err := sqlbox.RetryRefused(ctx, db)
			return err
		case r.Bare:
			_, err := sqlbox.Add(ctx, db, r.events()[0])
			return err
		}
		return addInTransaction(ctx, db, r.events())
	})
}

func addInTransaction(ctx context.Context, db *sql.DB, events []chain.Event) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // has no effect after Commit
	for _, event := range events {
		if _, err := sqlbox.Add(ctx, tx, event); err != nil {
			return err
		}
	}
	return tx.Commit()
}
