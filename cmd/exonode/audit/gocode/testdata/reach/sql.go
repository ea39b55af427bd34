package reach

import (
	"database/sql"
	"fmt"
	"strings"
)

type Store struct {
	db        *sql.DB
	add, list *sql.Stmt
	Text      string
}

func (s *Store) Prepare() {
	s.add, _ = s.db.Prepare("INSERT INTO t VALUES (1) RETURNING id")
	s.list, _ = s.db.Prepare("SELECT id FROM t")
}

func (s *Store) Ask(tx *sql.Tx, rest string) {
	s.add.QueryRow() // gap
	s.list.Query()
	tx.Stmt(s.add).Query() // gap
	tx.Stmt(s.list).Query()
	tx.Query(s.Text)                                          // gap
	tx.Query(fmt.Sprintf("%s FROM t RETURNING id", "DELETE")) // gap
	tx.Query(fmt.Sprintf("%s FROM t WHERE %s", "SELECT id", rest))
	tx.Query("WITH a AS (SELECT 1) " + rest) // gap
	tx.Query("WITH a AS (SELECT " + rest + ") SELECT * FROM a FOR UPDATE")
	tx.Query("WITH a AS (UPDATE t AS x SET n = 1 RETURNING n) SELECT * FROM a") // gap
	var read, write strings.Builder
	read.WriteString("SELECT id FROM t ")
	read.WriteString(rest)
	tx.Query(read.String())
	fmt.Fprintf(&write, "UPDATE t SET %s RETURNING id", rest)
	tx.Query(write.String()) // gap
}

func (s *Store) Edit(table, rest string) {
	s.db.Query(strings.Replace("SELECT * FROM t", "SELECT *", "DELETE", 1)) // gap
	s.db.Query(strings.Replace("SELECT * FROM t", "SELECT *", rest, 1))     // gap
	s.db.Query(strings.ReplaceAll("SELECT * FROM {t}", "{t}", table))
	s.db.Query(strings.NewReplacer("{t}", table).Replace("SELECT * FROM {t}"))
	s.db.Query(strings.NewReplacer("{t}", table, "SELECT *", "DELETE").Replace("SELECT * FROM {t}")) // gap
	s.db.Query(fmt.Sprintf("WITH x AS (%s) SELECT 1", rest))                                         // gap
	next := "SELECT 1"
	if rest == "" {
		next = "VACUUM"
	}
	s.db.Exec("BEGIN; " + next) // gap
}

type Handle interface {
	Exec(query string, args ...any) (sql.Result, error)
}

func Own(h Handle) { h.Exec("DELETE FROM t") } // gap

//exonode:exempt migrations
var Migrations = []func(*sql.Tx){
	func(tx *sql.Tx) { tx.Exec("CREATE TABLE t (id int)") }, // exempt
	func(tx *sql.Tx) { tx.Exec("DROP TABLE u") },            // exempt
}
