package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/bench"
)

// eventColumns are the columns that a writer fills.
var eventColumns = []string{"workspace", "source", "id", "kind", "subject", "actor", "payload"}

const eventTypes = `time timestamptz NOT NULL DEFAULT now(), workspace text NOT NULL, source text NOT NULL, id text NOT NULL,
	kind text NOT NULL, subject text NOT NULL, actor text NOT NULL, payload bytea NOT NULL`

// plainSchema has no index of IDs, so the server doesn't spend time on detecting duplicates.
const plainSchema = `CREATE TABLE events (seq bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, ` + eventTypes + `)`

// chainedSchema links each row to the previous one. A transaction holds the lock until it has committed, and
// the next one then reads its last row. The primary key would refuse a fork.
const chainedSchema = `
CREATE TABLE events (seq bigint PRIMARY KEY, ` + eventTypes + `, hash bytea NOT NULL);
CREATE FUNCTION link() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
	last_seq bigint;
	last_hash bytea;
BEGIN
	SELECT seq, hash INTO last_seq, last_hash FROM events ORDER BY seq DESC LIMIT 1;
	NEW.seq := coalesce(last_seq, 0) + 1;
	NEW.hash := sha256(coalesce(last_hash, '') || timestamptz_send(NEW.time) ||
		textsend(concat_ws(' ', NEW.workspace, NEW.source, NEW.id, NEW.kind, NEW.subject, NEW.actor)) || NEW.payload);
	RETURN NEW;
END $$;
CREATE FUNCTION take_turn() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	PERFORM pg_advisory_xact_lock(1);
	RETURN NULL;
END $$;
CREATE TRIGGER take_turn BEFORE INSERT ON events FOR EACH STATEMENT EXECUTE FUNCTION take_turn();
CREATE TRIGGER link BEFORE INSERT ON events FOR EACH ROW EXECUTE FUNCTION link()`

// auditSchema does Exonode's job: it links the rows, rejects duplicates, and has the indexes for the questions.
var auditSchema = chainedSchema + `; CREATE UNIQUE INDEX ON events (id, source, workspace); ` + strings.ReplaceAll(questionIndexes, "TBL", "events")

const brokenLinks = `
SELECT count(*) FROM (
	SELECT seq = row_number() OVER w AND hash = sha256(coalesce(lag(hash) OVER w, '') || timestamptz_send(time) ||
		textsend(concat_ws(' ', workspace, source, id, kind, subject, actor)) || payload) AS linked
	FROM events WINDOW w AS (ORDER BY seq)
) links WHERE linked IS NOT TRUE`

// postgresSettings apply to all servers.
var postgresSettings = []string{
	"fsync=on", "synchronous_commit=on", "unix_socket_directories=", "shared_buffers=512MB", "jit=off",
	// More commits share a sync. The delay, in µs, only applies while five other transactions are open.
	"commit_delay=200",
	// Checkpoints only happen after a measurement, and an idle cluster doesn't disturb the other systems.
	"min_wal_size=1GB", "max_wal_size=8GB", "checkpoint_timeout=1d", "autovacuum=off",
	// A standby may still be starting when the next one's backup makes a checkpoint.
	"wal_keep_size=64MB",
}

// table is a design for the table of events, with the settings that suit it.
type table struct {
	schema string
	// broken is a query that counts the rows that aren't linked to the previous row, or "".
	broken string
	// unique is set if the table rejects duplicates.
	unique bool
	// connections is the size of the pool, and batch the number of rows per transaction in a stream.
	connections, batch int
}

var (
	plainTable = table{schema: plainSchema, connections: 64, batch: 1024}
	// One connection holds the lock, and the other is ready to take it. More would only compete for it.
	chainedTable = table{schema: chainedSchema, broken: brokenLinks, connections: 2, batch: 2048}
	auditTable   = table{schema: auditSchema, broken: brokenLinks, unique: true, connections: 2, batch: 2048}
)

type postgresSystem struct {
	bin   string // the directory with the programs
	table table
	net   *network
}

// postgresCluster is a primary with standbys. A commit waits until the primary and enough standbys for a
// majority have synced it.
type postgresCluster struct {
	processes
	postgresSystem
	password string
	listen   []string // the primary's address is first
	pool     *pgxpool.Pool
	version  string
}

// findPostgres returns the directory with PostgreSQL's programs. dir may be "".
func findPostgres(dir string) (string, error) {
	candidates := []string{filepath.Join(dir, "initdb")}
	if dir == "" {
		candidates, _ = filepath.Glob("/usr/lib/postgresql/*/bin/initdb") // the pattern is valid
		slices.Reverse(candidates)
		candidates = append(candidates, "initdb")
	}
	for _, name := range candidates {
		if path, err := exec.LookPath(name); err == nil {
			return filepath.Abs(filepath.Dir(path))
		}
	}
	return "", errors.New("can't find PostgreSQL's initdb: install it (on Debian, run .ci/install postgresql), " +
		"name its directory with -postgres, or choose other systems with -systems")
}

func (s postgresSystem) start(ctx context.Context, dir string, nodes int) (_ bench.Peer, err error) {
	c := &postgresCluster{postgresSystem: s, password: rand.Text()}
	c.env = []string{"LC_ALL=C", "PGUSER=bench", "PGPASSWORD=" + c.password}
	c.stop = syscall.SIGQUIT // after a kill, its children and its shared memory would remain
	defer func() {
		if err != nil {
			err = errors.Join(err, c.Close())
		}
	}()
	if err := c.makeDir(dir); err != nil {
		return nil, err
	}
	if c.listen, err = c.addrs(nodes); err != nil {
		return nil, err
	}
	replication := c.listen[0]
	if c.listen[0], err = s.net.relay(replication); err != nil {
		return nil, err
	}
	if err := c.startPrimary(ctx, dir); err != nil {
		return nil, err
	}
	for i := 1; i < nodes; i++ {
		if err := c.startStandby(dir, i, replication); err != nil {
			return nil, err
		}
	}
	if err := c.awaitStandbys(ctx); err != nil {
		return nil, err
	}
	if _, err := c.pool.Exec(ctx, s.table.schema); err != nil {
		return nil, err
	}
	return c, c.fillPool(ctx)
}

// fillPool opens all connections. Each starts a process, which would otherwise slow down the first measurement.
func (c *postgresCluster) fillPool(ctx context.Context) error {
	for range c.table.connections {
		conn, err := c.pool.Acquire(ctx)
		if err != nil {
			return err
		}
		defer conn.Release()
	}
	return nil
}

// makeDir creates the cluster's directory. PostgreSQL refuses to run as root, so root gives the directory
// to the account postgres.
func (c *postgresCluster) makeDir(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil || os.Geteuid() != 0 {
		return err
	}
	account, err := user.Lookup("postgres")
	if err != nil {
		return fmt.Errorf("PostgreSQL can't run as root: %w", err)
	}
	uid, _ := strconv.Atoi(account.Uid) // they are numbers on Unix
	gid, _ := strconv.Atoi(account.Gid)
	c.account = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	// The parent is the run's temporary directory.
	return errors.Join(os.Chown(dir, uid, gid), os.Chmod(filepath.Dir(dir), 0o711))
}

// tool runs one of PostgreSQL's programs until it ends.
func (c *postgresCluster) tool(name string, args ...string) error {
	if out, err := c.command(filepath.Join(c.bin, name), args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", name, err, out)
	}
	return nil
}

// serve starts server i. Its data is in the directory data<i>.
func (c *postgresCluster) serve(dir string, i int, settings ...string) error {
	host, port, _ := strings.Cut(c.listen[i], ":")
	args := []string{"-D", dataDir(dir, i), "-h", host, "-p", port}
	for _, s := range slices.Concat(postgresSettings, settings) {
		args = append(args, "-c", s)
	}
	return c.run(filepath.Join(dir, fmt.Sprint("n", i)), filepath.Join(c.bin, "postgres"), args...)
}

func dataDir(dir string, i int) string { return filepath.Join(dir, fmt.Sprint("data", i)) }

func (c *postgresCluster) url(addr string) string {
	return fmt.Sprintf("postgres://bench:%s@%s/postgres?sslmode=disable", c.password, addr)
}

// initdb creates the data of server 0.
func (c *postgresCluster) initdb(dir string) error {
	password := filepath.Join(dir, "password") // the directory is private, and initdb may run as postgres
	if err := errors.Join(os.WriteFile(password, []byte(c.password), 0o600), os.Chmod(password, 0o644)); err != nil {
		return err
	}
	return c.tool("initdb", "-D", dataDir(dir, 0), "-U", "bench", "-A", "password", "--pwfile", password, "--no-sync")
}

func (c *postgresCluster) startPrimary(ctx context.Context, dir string) error {
	if err := c.initdb(dir); err != nil {
		return err
	}
	var standbys []string
	for i := 1; i < len(c.listen); i++ {
		standbys = append(standbys, fmt.Sprint("n", i))
	}
	if err := c.serve(dir, 0, fmt.Sprintf("synchronous_standby_names=ANY %d (%s)", len(c.listen)/2, strings.Join(standbys, ", "))); err != nil {
		return err
	}
	return c.connect(ctx)
}

// connect waits until server 0 answers. The pool lasts as long as the cluster, as it would in an application.
func (c *postgresCluster) connect(ctx context.Context) (err error) {
	if c.pool, err = pgxpool.New(ctx, fmt.Sprint(c.url(c.listen[0]), "&pool_max_conns=", c.table.connections)); err != nil {
		return err
	}
	return c.await(ctx, func(ctx context.Context) error {
		return c.pool.QueryRow(ctx, "SHOW server_version").Scan(&c.version)
	})
}

// startStandby copies the primary, and starts a standby that replicates from an address.
func (c *postgresCluster) startStandby(dir string, i int, from string) error {
	host, port, _ := strings.Cut(c.listen[0], ":")
	err := c.tool("pg_basebackup", "-D", dataDir(dir, i), "-h", host, "-p", port, "--checkpoint=fast", "--no-sync", "--write-recovery-conf")
	if err != nil {
		return err
	}
	host, port, _ = strings.Cut(from, ":")
	return c.serve(dir, i, fmt.Sprintf("primary_conninfo=host=%s port=%s application_name=n%d", host, port, i))
}

// awaitStandbys waits until all standbys count for the quorum, and have replayed the primary's log.
func (c *postgresCluster) awaitStandbys(ctx context.Context) error {
	return c.await(ctx, func(ctx context.Context) error {
		var n int
		err := c.pool.QueryRow(ctx, `SELECT count(*) FROM pg_stat_replication
			WHERE sync_state = 'quorum' AND replay_lsn >= pg_current_wal_flush_lsn()`).Scan(&n)
		if err == nil && n != len(c.listen)-1 {
			err = fmt.Errorf("only %d standbys are synchronous and current", n)
		}
		return err
	})
}

// Version implements bench.Peer.
func (c *postgresCluster) Version() string { return "PostgreSQL " + c.version }

// Connect implements bench.Peer. Each event or batch is a transaction. The driver prepares each statement
// once per connection.
func (c *postgresCluster) Connect(ctx context.Context, _ int, _ []byte) (bench.Conn, error) {
	insert := "INSERT INTO events (" + strings.Join(eventColumns, ", ") + ") VALUES ($1, $2, $3, $4, $5, $6, $7)"
	submit := func(ctx context.Context, _ int, e chain.Event) error {
		_, err := c.pool.Exec(ctx, insert, rowOf(&e)...)
		return err
	}
	batch := func(ctx context.Context, events []chain.Event) error {
		rows := pgx.CopyFromSlice(len(events), func(i int) ([]any, error) { return rowOf(&events[i]), nil })
		_, err := c.pool.CopyFrom(ctx, pgx.Identifier{"events"}, eventColumns, rows)
		return err
	}
	return bench.Conn{
		Events: bench.EventConn{Submit: submit, Batch: batch, Stream: inBatches(c.table.batch, batch)},
		Close:  func() error { return c.checkpoint(ctx) },
	}, nil
}

// rowOf returns the values of eventColumns.
func rowOf(e *chain.Event) []any {
	return []any{e.Workspace, e.Source, e.ID, e.Kind, e.Subject, e.Actor(), e.Payload}
}

// checkpoint makes all servers write their tables. That work then counts as processor time, and the next
// measurement can reuse the log's files, as it would on a server that has run for a while.
func (c *postgresCluster) checkpoint(ctx context.Context) error {
	for _, addr := range c.listen {
		if err := c.awaitStandbys(ctx); err != nil {
			return err
		}
		conn, err := pgx.Connect(ctx, c.url(addr))
		if err != nil {
			return err
		}
		_, err = conn.Exec(ctx, "CHECKPOINT")
		if err := errors.Join(err, conn.Close(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// Check implements bench.Peer.
func (c *postgresCluster) Check(ctx context.Context, acknowledged uint64) error {
	stored, err := c.count(ctx)
	if err != nil {
		return err
	}
	var broken uint64
	if c.table.broken != "" {
		if err := c.pool.QueryRow(ctx, c.table.broken).Scan(&broken); err != nil {
			return fmt.Errorf("verify the chain: %w", err)
		}
	}
	if broken > 0 {
		return fmt.Errorf("%d of %d rows aren't linked to the previous row", broken, stored)
	}
	if err := sameCount(stored, acknowledged); err != nil || !c.table.unique {
		return err
	}
	return checkDuplicates(ctx, c, acknowledged, c.count)
}

func (c *postgresCluster) count(ctx context.Context) (stored uint64, _ error) {
	if err := c.pool.QueryRow(ctx, "SELECT count(*) FROM events").Scan(&stored); err != nil {
		return 0, fmt.Errorf("count rows: %w", err)
	}
	return stored, nil
}

// Close implements bench.Peer.
func (c *postgresCluster) Close() error {
	if c.pool != nil {
		c.pool.Close()
	}
	return c.processes.Close()
}
