package sqlbox_test

import (
	"bytes"
	"context"
	"database/sql"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/exonode/exonode/bridge/sqlbox"
)

// dialling returns a pool whose connections come from dial.
func (s *postgresServer) dialling(dial func() (net.Conn, error)) *sql.DB {
	config, err := pgx.ParseConfig(s.source("").name)
	must(s.t, err)
	config.DialFunc = func(context.Context, string, string) (net.Conn, error) { return dial() }
	db := stdlib.OpenDB(*config)
	s.t.Cleanup(func() { db.Close() })
	return db
}

func (s *postgresServer) dial(port int) (net.Conn, error) {
	return net.Dial("unix", fmt.Sprintf("%s/.s.PGSQL.%d", s.dir, port))
}

// fading goes silent when it is the first to write a text. The server doesn't even learn that it is closed.
type fading struct {
	net.Conn
	at     string
	victim *atomic.Pointer[fading]
}

func (f *fading) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(f.at)) {
		f.victim.CompareAndSwap(nil, f)
	}
	if f.victim.Load() == f {
		return len(b), nil
	}
	return f.Conn.Write(b)
}

func (f *fading) Close() error {
	if f.victim.Load() == f {
		return nil
	}
	return f.Conn.Close()
}

func TestSilentConnection(t *testing.T) {
	s := startServer(t)
	db := prepared(t, s.source(""))
	// The first text is in a connection's first message. At the last one, the server has locked the delivered rows.
	for i, at := range []string{"database", "WHERE refused IS NULL", "commit"} {
		t.Run(at, func(t *testing.T) {
			var victim atomic.Pointer[fading]
			flaky := s.dialling(func() (net.Conn, error) {
				conn, err := s.dial(primaryPort)
				return &fading{conn, at, &victim}, err
			})
			add(t, db, i, true, event(""))
			log := run(t, &sqlbox.Sender{DB: flaky, Client: new(cluster), Timeout: time.Second})
			await(t, "an empty outbox", func() bool { return count(t, db, "exonode_outbox") == 0 })
			log.await(t, "failed to deliver")
			must(t, victim.Load().Conn.Close())
		})
	}
}

// TestReadOnlyReplica leaves a pool with connections to a replica, whose outbox is empty.
func TestReadOnlyReplica(t *testing.T) {
	s := startServer(t)
	primary := prepared(t, s.source(""))
	s.copy()
	s.start("replica", replicaPort)
	defer s.crash("replica")
	add(t, primary, 1, true, event("a"))

	var port atomic.Int64
	port.Store(replicaPort)
	db := s.dialling(func() (net.Conn, error) { return s.dial(int(port.Load())) })
	sender := sqlbox.Sender{DB: db, Client: new(cluster)}
	if _, err := sender.Deliver(t.Context()); err == nil || !strings.Contains(err.Error(), "read-only") {
		t.Errorf("on the replica: %v", err)
	}
	must(t, db.Ping())
	port.Store(primaryPort)
	if n, err := sender.Deliver(t.Context()); n != 1 || err != nil {
		t.Errorf("%d events were delivered once the address led to the primary: %v", n, err)
	}
}

// TestBusyKeptTable checks that a lock isn't taken for a reason to deliver without copies.
func TestBusyKeptTable(t *testing.T) {
	s := startServer(t)
	db := prepared(t, s.source(""))
	execute(t, db, sqlbox.KeptSchema)
	add(t, db, 1, true, event("a"))
	lock, err := db.Begin()
	must(t, err)
	defer lock.Rollback()
	_, err = lock.Exec("LOCK exonode_outbox_kept")
	must(t, err)
	sender := sqlbox.Sender{DB: connect(t, s.source("lock_timeout=10")), Client: newLedger()}
	if n, err := sender.Deliver(t.Context()); n != 0 || err == nil {
		t.Errorf("%d events were delivered without copies: %v", n, err)
	}
}
