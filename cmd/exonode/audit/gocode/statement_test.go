package gocode

import (
	"strings"
	"testing"
)

// TestOnlyRecognisedStatementsRead uses ¿ for text that isn't known.
func TestOnlyRecognisedStatementsRead(t *testing.T) {
	for want, statements := range map[truth][]string{
		yes: {
			"BEGIN purge(:1); END;", "BEGIN purge; END;", "BEGIN\n TRUNCATE t;\nEND", "DECLARE @n int\nDELETE users WHERE id=@n",
			"DECLARE n number; BEGIN NULL; END;", "SET NOCOUNT ON\nEXEC purge", "SET NOCOUNT ON TRUNCATE TABLE t", "SELECT 1 EXEC('x')",
			"WITH x AS (SELECT 1) DELETE t FROM t JOIN x", "WITH x AS (SELECT 1) UPDATE t JOIN x ON t.a = x.a SET t.b = 1",
			`WITH x AS (SELECT 1) UPDATE"t"SET a=1`, "WITH x AS (SELECT 1) FROBNICATE t", "WITH x AS (FROBNICATE t) SELECT 1",
			"EXPLAIN ANALYZE EXECUTE p", "EXPLAIN (ANALYZE) REFRESH MATERIALIZED VIEW v", "SELECT * INTO u FROM t", "SET @@global.x = 1",
			"SET DEFAULT ROLE a TO b", "RESET MASTER", "PRAGMA user_version = ¿", "/*!40000 DROP TABLE t */", "USE db DROP TABLE t",
			`SELECT "it's"; DROP TABLE t; SELECT "it's"`, "COMMIT PREPARED 'x'", "CALL ¿",
		},
		unknown: {
			"¿", "WITH x AS (¿) SELECT 1", "WITH ¿ SELECT 1", "WITH x AS (SELECT 1) ¿", "WITH x AS (SELECT 1), ¿ SELECT 1", "BEGIN ¿",
			"EXPLAIN ANALYZE ¿", "SET NOCOUNT ON ¿", "DECLARE c CURSOR FOR ¿", "PRAGMA ¿",
		},
		no: {
			"SELECT created_at, updated, t.delete, \"update\", `drop`, [grant], is_deleted, 'delete' FROM inserts WHERE a = :update",
			"SELECT * FROM t FOR UPDATE SKIP LOCKED", "SELECT * FROM t FOR NO KEY UPDATE", "SELECT replace(a, 'b', 'c'), truncate(n, 1), insert(a, 1, 2, b)",
			"SELECT read, execute FROM rights", "SELECT¿ FROM ¿", "(SELECT 1) UNION (SELECT 2)", "/**/ SELECT 1 /* a */;", "SHOW CREATE TABLE t",
			"WITH RECURSIVE a(n) AS (VALUES (1) UNION SELECT n + 1 FROM a), b AS NOT MATERIALIZED (SELECT ¿) SELECT CAST(n AS (¿)) FROM a ¿",
			"WITH ¿ AS (SELECT 1) SELECT 1", "WITH a AS (WITH b AS (SELECT 1) SELECT 1) (SELECT 1)", "WITH a(¿) AS (SELECT 1) TABLE a",
			"BEGIN IMMEDIATE", "BEGIN TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY", "START TRANSACTION", "COMMIT", "END",
			"SAVEPOINT sp_¿", "ROLLBACK TO SAVEPOINT ¿", "RELEASE a", "SET LOCAL statement_timeout = ¿", "SET search_path TO a, b", "SET TIME ZONE 'UTC'",
			"SET NAMES utf8mb4", "SET SESSION TRANSACTION READ ONLY", "SET @a := 1", "SET NOCOUNT ON", "SET NOCOUNT ON\nSELECT 1", "RESET ALL",
			"DECLARE @n int = 1 SELECT @n", "DECLARE c NO SCROLL CURSOR WITH HOLD FOR SELECT 1", "FETCH 10 FROM c", "CLOSE c", "USE `a b`", "LISTEN ¿",
			"EXPLAIN QUERY PLAN SELECT 1", "EXPLAIN (ANALYZE, FORMAT JSON) SELECT 1", "DESCRIBE ¿", "PRAGMA table_info(¿)", "PRAGMA user_version",
			"PRAGMA journal_mode=WAL", "LOCK TABLE t IN SHARE MODE",
		},
	} {
		for _, statement := range statements {
			if got := judgeSQL(strings.ReplaceAll(statement, "¿", hole)); got != want {
				t.Errorf("judgeSQL(%q) = %d, want %d", statement, got, want)
			}
		}
	}
}
