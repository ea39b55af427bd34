package integrations_test

import (
	"encoding/base64"
	"encoding/csv"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// These tests run docs/connect/SHIPPERS.md. They don't run in parallel, since each loads the machine.

var backlog = flag.Int("backlog", 30_000, "how many records wait for a shipper when it starts")

// lines returns the next lines of an authentication log, each after a prefix. Ann has every tenth, and every
// third is a day late.
func (s *shipment) lines(count int, prefix, note string) string {
	var text strings.Builder
	for range count {
		user, day := "bob", "2026-01-31"
		if len(s.sent)%10 == 0 {
			user = "ann"
		}
		if len(s.sent)%3 == 1 {
			day = "2026-02-01"
		}
		mark := s.record(user == "ann" && day == "2026-01-31")
		fmt.Fprintf(&text, "%s%sT12:00:00.000001+00:00 web1 sshd[7]: Accepted publickey for %s from 192.0.2.7 port 40100 ssh2: %s %s\n", prefix, day, user, mark, note)
	}
	return text.String()
}

// awkward returns a line with a stray byte, a long one, and the same line twice.
func (s *shipment) awkward(prefix string, long int) string {
	text := s.lines(1, prefix, stray)
	if s.undecoded {
		s.sent[len(s.sent)-1].sought = false
	}
	text += s.lines(1, prefix, strings.Repeat("x", long))
	twice := s.lines(1, prefix, "")
	s.sent[len(s.sent)-1].copies++
	return text + twice + twice
}

// shipFile has a program send auth.log: a backlog, then lines while its node is down, then lines after its own
// restart. failure is what the program logs before a retry.
func (s *shipment) shipFile(program, failure string, kinds ...string) {
	t, node := s.t, s.n.Nodes()[0].Name
	s.append("log/auth.log", s.lines(*backlog/2, "", "")+s.awkward("", 100_000)+"not syslog "+s.record(false)+"\n"+s.lines(*backlog/2, "", ""))
	stop := s.start("shipper", program)
	s.arrive(0)

	must(t, s.n.Stop(t.Context(), node))
	before := len(s.read("shipper.log"))
	s.append("log/auth.log", s.lines(100, "", ""))
	await(t, "the shipper to fail twice", func() bool { return strings.Count(s.read("shipper.log")[before:], failure) >= 2 })
	must(t, s.n.Start(node))
	s.arrive(0)

	stop(syscall.SIGTERM)
	s.append("log/auth.log", s.lines(100, "", ""))
	stop = s.start("restarted", program)
	s.arrive(0)
	stop(syscall.SIGTERM)
	if strings.Contains(s.read("restarted.log"), failure) {
		t.Error("the shipper took an answer for a failure")
	}
	s.check(0, kinds...)
}

func TestCollector(t *testing.T) {
	for _, exporter := range []string{"otlp_http", "otlp_grpc"} {
		t.Run(exporter, func(t *testing.T) {
			s := ship(t, "OpenTelemetry Collector", "otlp_http", exporter)
			s.undecoded = true
			// Otherwise it serves its own metrics on a fixed port.
			s.append("collector.yaml", "  telemetry: {metrics: {level: none}}\n")
			s.shipFile("env TOKEN", "Will retry", "syslog.sshd", "syslog.unreadable")
		})
	}
}

// need skips a test whose program install.sh can't install.
func need(t *testing.T, program string) {
	if _, err := exec.LookPath(program); err != nil {
		t.Skipf("%s isn't on the PATH, and Debian has no package of it", program)
	}
}

func TestFluentBit(t *testing.T) {
	need(t, "fluent-bit")
	s := ship(t, "Fluent Bit")
	s.stray = "caf\ue0e9 au lait"
	s.shipFile("env TOKEN", "retry in", "syslog.log", "syslog.sshd")
}

func TestFluentd(t *testing.T) {
	need(t, "fluentd")
	ship(t, "Fluentd").shipFile("fluentd", "failed to flush the buffer", "syslog.log", "syslog.sshd", "syslog.unreadable")
}

// TestRsyslog rotates the log in between. rsyslog keeps writing to the renamed file until it is restarted.
func TestRsyslog(t *testing.T) {
	port := freePort(t)
	s := ship(t, "rsyslog", "10514", port)
	send := func(lines string) {
		var conn net.Conn
		await(t, "rsyslog", func() bool { conn, _ = net.Dial("tcp", "127.0.0.1:"+port); return conn != nil })
		_, err := io.WriteString(conn, lines)
		must(t, errors.Join(err, conn.Close()))
		await(t, "rsyslog's file", func() bool { return strings.Contains(s.read("log/remote.log*"), mark(len(s.sent)-1)) })
	}
	stop := s.start("rsyslog", "rsyslogd")
	send(s.lines(*backlog/2, "<86>", "") + s.awkward("<86>", 7000) + s.lines(*backlog/2, "<86>", ""))
	s.start("importer", "exonode submit")
	s.arrive(0)
	s.run("mv log/remote.log log/remote.log.1")
	send(s.lines(100, "<86>", ""))
	stop(syscall.SIGTERM)
	s.start("rsyslog", "rsyslogd")
	send(s.lines(100, "<86>", ""))
	s.check(0, "syslog.sshd", "syslog.unreadable")
}

func TestPython(t *testing.T) {
	for _, protocol := range []string{"grpc", "http/protobuf"} {
		t.Run(protocol, func(t *testing.T) {
			s := ship(t, "Python", append(today(), "PROTOCOL=grpc", "PROTOCOL="+protocol)...)
			count := *backlog / 6 // the SDK sends slowly, and for only 30 seconds after the program's end
			for i := range count {
				s.record(i%10 == 0)
			}
			s.unmarked, s.stray = 2, base64.StdEncoding.EncodeToString([]byte(stray))
			s.env = append(s.env, "REQUESTS_CA_BUNDLE=", "CURL_CA_BUNDLE=") // they would override the recipe's certificate
			s.append("app.py", fmt.Sprintf(`for i in range(%d):
    log.info("record-%%d;", i, extra={"exonode.subject": "bob" if i %% 10 else "ann", "file": b%q if i == 5 else "tea"})
`, count, stray))
			if out := s.run(s.read("run.sh") + "\n"); strings.Contains(out, ":opentelemetry") {
				t.Errorf("the SDK complains:\n%.2000s", out[strings.Index(out, ":opentelemetry"):])
			}
			s.check(2, "otel.log", "user.promoted")
		})
	}
}

// today returns replacements that make the page's search cover the test's own time.
func today() []string {
	now := time.Now().UTC()
	return []string{"2026-01-31", now.Format(time.DateOnly), "2026-02-01", now.Add(25 * time.Hour).Format(time.DateOnly)}
}

func TestPostgreSQL(t *testing.T) {
	for _, format := range []string{"csv", "json"} {
		t.Run(format+"log", func(t *testing.T) {
			s := ship(t, "PostgreSQL", append(today(), "'csvlog'", "'"+format+"log'", "audit.csv", "audit."+format)...)
			sql, stop := s.startPostgres()
			inserts := func(count int, note string) (text string) {
				for range count {
					text += fmt.Sprintf("INSERT INTO notes\n\tVALUES ('%s \"a\", \\ %s');\n", s.record(false), note)
				}
				return text
			}
			sql("postgres", "postgres", `CREATE EXTENSION pgaudit; CREATE ROLE ann LOGIN SUPERUSER; CREATE TABLE notes (note text);
				CREATE DATABASE old ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0;`)
			sql("postgres", "old", "CREATE TABLE notes (note text);\n"+inserts(1, stray))
			sql("postgres", "postgres", inserts(*backlog/6, "é")+inserts(1, strings.Repeat("x", 100_000)))
			s.start("importer", "exonode submit")
			await(t, "the importer", func() bool { return len(s.fetch()) > 0 })

			s.run("mv log/postgresql/audit." + format + " log/postgresql/audit." + format + ".1")
			sql("postgres", "postgres", "SELECT pg_rotate_logfile();")
			sql("ann", "postgres", fmt.Sprintf("DELETE FROM notes WHERE note = '%s';\nSELECT 1/0 AS \"%s\";\n", s.record(true), s.record(true)))
			stop()

			// The server adds messages of its own.
			log := s.read("log/postgresql/audit." + format + "*")
			records := strings.Count(log, "\n")
			if format == "csv" {
				rows, err := csv.NewReader(strings.NewReader(log)).ReadAll()
				must(t, err)
				records = len(rows)
			}
			s.check(records-len(s.sent), "postgresql.ddl", "postgresql.error", "postgresql.log", "postgresql.role", "postgresql.unreadable", "postgresql.write")
		})
	}
}

// startPostgres starts a server with the recipe's settings, which listens only on a socket in its own directory.
func (s *shipment) startPostgres() (sql func(user, database, text string), stop func()) {
	t, data := s.t, filepath.Join(s.dir, "lib/postgresql")
	found, _ := filepath.Glob("/usr/lib/postgresql/*/lib/pgaudit.so")
	if len(found) == 0 {
		t.Fatal("pgaudit is missing: run install.sh")
	}
	bin := filepath.Join(filepath.Dir(found[0]), "../bin") + "/"
	s.run("mkdir lib/postgresql log/postgresql")
	if os.Geteuid() == 0 { // PostgreSQL refuses to run as root
		s.run("chmod a+x .. . lib log; chown postgres lib/postgresql log/postgresql")
		bin = "runuser -u postgres -- " + bin
	}
	s.run(bin + "initdb --no-sync --auth trust --username postgres --encoding UTF8 --locale C " + data)
	s.append("lib/postgresql/postgresql.conf", s.read("postgresql.conf")+"listen_addresses = ''\nfsync = off\nunix_socket_directories = '"+data+"'\n")
	s.run(bin + "pg_ctl start --log " + data + "/start.log --pgdata " + data)
	stop = func() { _ = s.shell(bin + "pg_ctl stop --pgdata " + data).Run() } // it may have ended
	t.Cleanup(stop)
	return func(user, database, text string) {
		s.write("input.sql", text)
		s.run(fmt.Sprintf("psql --no-psqlrc --quiet --host %s --port 5432 --file input.sql %s %s", data, database, user))
	}, stop
}
