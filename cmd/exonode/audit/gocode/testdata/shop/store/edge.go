// Package store has changes for each rule. A comment at the end of a line says what the audit must find.
package store

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"example.com/shop/audit"
)

type Store struct {
	dir string
	db  *sql.DB
	log *audit.Log
}

// Rule 1: functions outside the module are judged by their names.

func (s *Store) Save(name string, data []byte) error {
	return os.WriteFile(filepath.Join(s.dir, name), data, 0o600) // gap
}

func (s *Store) Load(name string) ([]byte, error) {
	fmt.Println("loading", name)
	fmt.Fprintln(os.Stderr, "loading", name)
	f, err := os.Open(filepath.Join(s.dir, name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}

func (s *Store) Append(name string, r io.Reader) error {
	f, err := os.OpenFile(name, os.O_APPEND|os.O_WRONLY, 0o600) // gap
	if err != nil {
		return err
	}
	_, err = io.Copy(f, r)
	return errors.Join(err, f.Close())
}

func (s *Store) Read(name string) (*os.File, error) { return os.OpenFile(name, os.O_RDONLY, 0) }

func (s *Store) Restart() error { return exec.Command("systemctl", "restart", "shop").Run() } // gap

func (s *Store) Revision() ([]byte, error) { return exec.Command("git", "rev-parse", "HEAD").Output() }

func (s *Store) Thumbnail(data []byte) ([]byte, error) {
	dir, err := os.MkdirTemp("", "thumb")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if err := os.WriteFile(filepath.Join(dir, "in"), data, 0o600); err != nil {
		return nil, err
	}
	return os.ReadFile(filepath.Join(dir, "out"))
}

func Logger(path string) (*log.Logger, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	return log.New(f, "", 0), nil
}

func send(ctx context.Context, method, url string, body io.Reader) error {
	req, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return err
	}
	res, err := http.DefaultClient.Do(req) // gap
	if err != nil {
		return err
	}
	return res.Body.Close()
}

func (s *Store) Ping(ctx context.Context) error {
	return send(ctx, http.MethodGet, "https://example.com", nil)
}
func (s *Store) Notify(ctx context.Context) error {
	return send(ctx, http.MethodPost, "https://example.com", nil)
}

func request(ctx context.Context, method, url string) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("User-Agent", "shop")
	return req, nil
}

func (s *Store) Fetch(ctx context.Context) error {
	req, err := request(ctx, http.MethodGet, "https://example.com")
	if err != nil {
		return err
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	return res.Body.Close()
}

func get(ctx context.Context, method, url string) error {
	req, err := request(ctx, method, url)
	if err != nil {
		return err
	}
	_, err = http.DefaultClient.Do(req)
	return err
}

func (s *Store) Poll(ctx context.Context) error {
	return get(ctx, http.MethodGet, "https://example.com")
}

// Rule 2: a constant statement that only reads is no change.

func (s *Store) Count(ctx context.Context, table string) (n int, err error) {
	if _, err := s.db.ExecContext(ctx, "SET search_path = shop"); err != nil {
		return 0, err
	}
	err = s.db.QueryRowContext(ctx, "SELECT count(*) FROM "+table).Scan(&n)
	return n, err
}

func (s *Store) exec(ctx context.Context, query string, args ...any) error {
	_, err := s.db.ExecContext(ctx, query, args...) // gap
	return err
}

func (s *Store) Insert(ctx context.Context, id string) error {
	return s.exec(ctx, "INSERT INTO items VALUES ($1)", id)
}

func (s *Store) Explain(ctx context.Context) error { return s.exec(ctx, "EXPLAIN SELECT 1") }

func (s *Store) Create(ctx context.Context, id string) (n int64, err error) {
	err = s.db.QueryRowContext(ctx, `
		INSERT INTO items VALUES ($1) RETURNING n`, id).Scan(&n) // gap:-1
	return n, err
}

func (s *Store) Encode(w io.Writer) error { return json.NewEncoder(w).Encode(s.dir) }

// Files that stay open are state, unless they are standard output.

type Journal struct {
	file *os.File
	at   Blocks
}

func Open(path string) (*Journal, error) {
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0o600) // gap
	if err != nil {
		return nil, err
	}
	return &Journal{file: f, at: block{f}}, nil
}

func (j *Journal) Add(line string) error {
	_, err := fmt.Fprintln(j.file, line) // gap
	return err
}

// Blocks is written to by way of an embedded interface of the standard library.
type Blocks interface {
	io.WriterAt
	Sync() error
}

type block struct{ *os.File }

func (j *Journal) Put(data []byte) error {
	_, err := j.at.WriteAt(data, 0) // gap
	return err
}

// Only _test.go files are tests.

func (s *Store) Rebuild() error {
	if testing.Testing() {
		return nil
	}
	return os.Remove(s.dir) // gap
}

func Prepare(t *testing.T) error { return os.Remove(t.Name()) }

// A statement that only reads is no change, whatever runs it.

type Conn interface{ Execute(query string) error }

func (s *Store) run(c Conn, query string) error { return c.Execute(query) } // gap

func (s *Store) Look(c Conn) error { return s.run(c, "SELECT 1 FROM items") }

func (s *Store) Drop(c Conn) error { return s.run(c, "DROP TABLE items") }

func (s *Store) Show(c Conn) error { return c.Execute("PRAGMA busy_timeout = 1") }

// A method that implements a record counts as the record.

type Trail interface{ Commit(line string) error }

type trail struct{ path string }

func (t trail) Commit(line string) error { return os.WriteFile(t.path, []byte(line), 0o600) }

func NewTrail() Trail { return trail{} }

func (s *Store) Trailed(t Trail) error {
	if err := os.Remove(s.dir); err != nil { // recorded
		return err
	}
	return t.Commit("removed")
}

func (s *Store) Filter(ctx context.Context, words []string) error {
	query := "SELECT 1 FROM items WHERE true"
	for range words {
		query += " AND word = ?"
	}
	_, err := s.db.ExecContext(ctx, query)
	return err
}

func (s *Store) Finish(name string) {
	defer os.Remove(name) // gap
	go os.Remove(s.dir)   // gap
}
