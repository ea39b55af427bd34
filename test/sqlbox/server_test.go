package sqlbox_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// postgresServer is a PostgreSQL that only listens on a Unix socket, and ends with the test.
type postgresServer struct {
	t        testing.TB
	bin, dir string
	account  *syscall.Credential // nil, unless the test runs as root, which PostgreSQL and PgBouncer refuse
}

const (
	primaryPort = 5432
	replicaPort = 5433
	poolerPort  = 6432
)

func startServer(t testing.TB) *postgresServer {
	t.Helper()
	programs, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if len(programs) == 0 {
		t.Fatal("PostgreSQL is missing: install Debian's package postgresql")
	}
	dir, err := os.MkdirTemp("", "sqlbox-")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	s := &postgresServer{t: t, bin: programs[len(programs)-1], dir: dir}
	if os.Getuid() == 0 {
		account, err := user.Lookup("postgres")
		must(t, err)
		uid, _ := strconv.Atoi(account.Uid)
		gid, _ := strconv.Atoi(account.Gid)
		must(t, os.Chown(dir, uid, gid))
		s.account = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	}
	s.run("initdb", "-D", "primary", "-U", "app", "-A", "trust", "--no-sync")
	s.start("primary", primaryPort)
	t.Cleanup(func() { s.crash("primary") })
	return s
}

// source returns the server's address. Its settings override the defaults.
func (s *postgresServer) source(settings string) source {
	return source{"pgx", fmt.Sprintf("host=%s user=app dbname=postgres %s", s.dir, settings)}
}

func (s *postgresServer) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), "LC_ALL=C.UTF-8")
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: s.account}
	return cmd
}

func (s *postgresServer) run(program string, args ...string) {
	s.t.Helper()
	cmd := s.command(filepath.Join(s.bin, program), args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("%v: %v\n%s", cmd.Args, err, out)
	}
}

func (s *postgresServer) start(data string, port int) {
	s.t.Helper()
	s.run("pg_ctl", "start", "-D", data, "-l", data+".log", "-o", fmt.Sprintf("-k %s -p %d -c listen_addresses=''", s.dir, port))
}

func (s *postgresServer) crash(data string) {
	s.t.Helper()
	s.run("pg_ctl", "stop", "-D", data, "-m", "immediate")
}

// copy makes a replica that gets no further changes.
func (s *postgresServer) copy() {
	s.t.Helper()
	s.run("pg_basebackup", "--no-sync", "--checkpoint=fast", "-h", s.dir, "-U", "app", "-D", "replica")
	must(s.t, s.command("touch", "replica/standby.signal").Run())
}

// promote puts the replica in the place of a primary that has crashed. It is read-only for a moment.
func (s *postgresServer) promote() {
	s.t.Helper()
	primary := filepath.Join(s.dir, "primary")
	must(s.t, os.RemoveAll(primary))
	must(s.t, os.Rename(filepath.Join(s.dir, "replica"), primary))
	s.start("primary", primaryPort)
	s.run("pg_ctl", "promote", "-D", "primary")
}

// pooled starts PgBouncer in transaction mode, and returns its address. mode is how pgx sends statements.
func (s *postgresServer) pooled(mode string) source {
	s.t.Helper()
	config := fmt.Sprintf(`[databases]
postgres = host=%s user=app
[pgbouncer]
unix_socket_dir = %[1]s
listen_port = %d
auth_type = any
pool_mode = transaction
server_round_robin = 1
server_login_retry = 0.2
`, s.dir, poolerPort)
	must(s.t, os.WriteFile(filepath.Join(s.dir, "pooler.ini"), []byte(config), 0o644))
	cmd := s.command("/usr/sbin/pgbouncer", "pooler.ini")
	log, err := cmd.StderrPipe()
	must(s.t, err)
	if err := cmd.Start(); err != nil {
		s.t.Fatalf("%v: install Debian's package pgbouncer", err)
	}
	s.t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	for lines := bufio.NewScanner(log); !strings.Contains(lines.Text(), "process up"); {
		if !lines.Scan() {
			s.t.Fatal("PgBouncer didn't start")
		}
	}
	go io.Copy(io.Discard, log)
	return s.source(fmt.Sprintf("port=%d default_query_exec_mode=%s", poolerPort, mode))
}
