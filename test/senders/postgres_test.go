package senders

import (
	"database/sql"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/exonode/exonode/test/kit/sites"
)

// owner is the role that creates all databases and tables.
const owner = "app"

// postgres is a primary server, and at times a replica that gets no further changes. It ends with its test.
type postgres struct {
	t         *testing.T
	sites     *sites.Sites
	dir       string
	programs  string
	place     sites.Place         // the server listens at its API address, and a pooler at its peer address
	account   *syscall.Credential // nil unless the test runs as root, which PostgreSQL and PgBouncer refuse
	databases atomic.Int32
}

func startPostgres(t *testing.T) *postgres {
	installed, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if len(installed) == 0 {
		t.Fatal("PostgreSQL is missing: install Debian's package postgresql")
	}
	dir, err := os.MkdirTemp("", "postgres-") // the server's account can't enter t.TempDir
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	p := &postgres{t: t, sites: sites.New(t), dir: dir, programs: installed[len(installed)-1]}
	p.place = p.sites.NewPlace("postgres")
	if os.Getuid() == 0 {
		account, err := user.Lookup("postgres")
		must(t, err)
		uid, _ := strconv.Atoi(account.Uid)
		gid, _ := strconv.Atoi(account.Gid)
		must(t, os.Chown(dir, uid, gid))
		p.account = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	}
	p.run("initdb", "-D", "primary", "-U", owner, "--auth=trust", "--encoding=UTF8", "--no-locale", "--no-sync", "--wal-segsize=1")
	p.start()
	t.Cleanup(p.crash)
	return p
}

func (p *postgres) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = p.dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: p.account}
	return cmd
}

func (p *postgres) run(program string, args ...string) {
	p.t.Helper()
	if out, err := p.command(filepath.Join(p.programs, program), args...).CombinedOutput(); err != nil {
		p.t.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
}

func (p *postgres) start() {
	options := fmt.Sprintf("-F -h %s -p %s -k '' -N 300", p.place.Host, portOf(p.place.API))
	p.run("pg_ctl", "start", "-D", "primary", "-l", "log", "-o", options)
}

func (p *postgres) crash() { p.run("pg_ctl", "stop", "-D", "primary", "-m", "immediate") }

// copy makes the replica.
func (p *postgres) copy() {
	p.run("pg_basebackup", "--no-sync", "--no-manifest", "--checkpoint=fast", "-D", "replica", "-U", owner, "-h", p.place.Host, "-p", portOf(p.place.API))
	must(p.t, os.WriteFile(filepath.Join(p.dir, "replica/standby.signal"), nil, 0o644))
	if p.account != nil {
		must(p.t, os.Chown(filepath.Join(p.dir, "replica/standby.signal"), int(p.account.Uid), int(p.account.Gid)))
	}
}

// failOver destroys the primary, and promotes the replica at the same address.
func (p *postgres) failOver() {
	p.crash()
	must(p.t, os.RemoveAll(filepath.Join(p.dir, "primary")))
	must(p.t, os.Rename(filepath.Join(p.dir, "replica"), filepath.Join(p.dir, "primary")))
	p.start()
	p.run("pg_ctl", "promote", "-D", "primary")
}

// startPooler returns the address of a PgBouncer in transaction mode. It keeps its clients' connections through a failover.
func (p *postgres) startPooler() string {
	settings := fmt.Sprintf(`[databases]
* = host=%[1]s port=%[2]s user=%[3]s
[pgbouncer]
listen_addr = %[1]s
listen_port = %[4]s
unix_socket_dir =
auth_type = any
pool_mode = transaction
server_login_retry = 0.2
`, p.place.Host, portOf(p.place.API), owner, portOf(p.place.Peer))
	must(p.t, os.WriteFile(filepath.Join(p.dir, "pooler.ini"), []byte(settings), 0o644))
	p.sites.Start("pgbouncer", p.command("/usr/sbin/pgbouncer", "pooler.ini"))
	p.sites.Await(func() error {
		conn, err := net.Dial("tcp", p.place.Peer)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return p.place.Peer
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}

// database is one application's. The test's own statements go directly to the server.
type database struct {
	t    *testing.T
	name string
	// address is the one for the application.
	address string
	db      *sql.DB
}

// newDatabase returns an empty database. It is safe for concurrent use.
func (p *postgres) newDatabase(t *testing.T) *database {
	server := p.open(t, "postgres")
	name := fmt.Sprintf("shop%d", p.databases.Add(1))
	server.exec("CREATE DATABASE " + name)
	must(t, server.db.Close())
	return p.open(t, name)
}

func (p *postgres) open(t *testing.T, name string) *database {
	d := &database{t: t, name: name, address: p.place.API}
	var err error
	d.db, err = sql.Open("pgx", d.url(owner, d.address))
	must(t, err)
	t.Cleanup(func() { d.db.Close() })
	return d
}

func (d *database) url(role, address string) string {
	return fmt.Sprintf("postgresql://%s@%s/%s?sslmode=disable", role, address, d.name)
}

// exec returns the number of rows that a statement has changed.
func (d *database) exec(statement string, args ...any) int64 {
	d.t.Helper()
	result, err := d.db.ExecContext(d.t.Context(), statement, args...)
	must(d.t, err)
	rows, err := result.RowsAffected()
	must(d.t, err)
	return rows
}

// count returns the number of rows in a table, which a condition may follow.
func (d *database) count(from string) (n int, err error) {
	err = d.db.QueryRowContext(d.t.Context(), "SELECT count(*) FROM "+from).Scan(&n)
	return n, err
}

// isEmpty returns an error while a table has rows.
func (d *database) isEmpty(table string) error {
	n, err := d.count(table)
	if n > 0 {
		return fmt.Errorf("%s still has %d rows", table, n)
	}
	return err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
