package gocode

import (
	"strings"
	"testing"
)

func TestSettings(t *testing.T) {
	s, err := parseSettings([]byte(`
witness: ["(*example.com/shop/audit.Log).Record", {call: example.com/shop/gate.Ask, permit: true}]
changes:
- call: (example.com/shop/billing.Gateway).Refund
  kind: refund.create
exempt:
- {in: example.com/shop/cache/..., effect: file, reason: rebuilt at start}
`))
	if err != nil {
		t.Fatal(err)
	}
	if len(s.records) != 2 || s.records[0].name != "example.com/shop/audit.Log.Record" || !s.records[1].permit {
		t.Errorf("witness: %+v", s.records)
	}
	if len(s.changes) != 1 || s.changes[0].kind != "refund.create" || s.changes[0].permit {
		t.Errorf("changes: %+v", s.changes)
	}
	if len(s.exempt) != 1 || s.exempt[0].effect != File {
		t.Errorf("exempt: %+v", s.exempt)
	}
}

func TestMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"witnes: []":                                       `audit.yaml:1: unknown field "witnes": did you mean "witness"?`,
		"state: []\nstate: []":                             `audit.yaml:2: "state" occurs twice`,
		"witness: example.com/a.F":                         "audit.yaml:1: witness is not a list",
		"witness:\n- Record":                               `audit.yaml:2: "Record" has no package`,
		"changes:\n- call: example.com/a.F\n  kid: x":      `audit.yaml:3: unknown field "kid": did you mean "kind"?`,
		"changes:\n- {call: example.com/a.F, permit: yes}": `audit.yaml:2: permit is "yes": want true or false`,
		"exempt:\n- in: example.com/a":                     "audit.yaml:2: an exemption needs",
		"exempt:\n- {in: a.b/c, reason: x, effect: disk}":  `audit.yaml:2: effect "disk" is unknown`,
		"\tstate: []":                                      "audit.yaml: line 1 is indented with a tab",
		"- a":                                              "audit.yaml:1: want fields: witness, state, changes, exempt",
	} {
		if _, err := parseSettings([]byte(text)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

func TestStatements(t *testing.T) {
	for statement, writes := range map[string]bool{
		"SELECT 1": false, "  -- all\n select * from t": false, "/* a */ (SELECT 1)": false, "WITH a AS (SELECT 1) SELECT * FROM a": false,
		"WITH a AS (DELETE FROM t RETURNING *) SELECT * FROM a": true, "insert into t values (1)": true, "UPDATE t SET a = 1": true,
		"CREATE TABLE t (a int)": true, "selection": true, "BEGIN": false, "PRAGMA foreign_keys = on": false, "TRUNCATE t": true, "CALL p()": true,
	} {
		if got := writesSQL(statement); got != writes {
			t.Errorf("writesSQL(%q) = %v", statement, got)
		}
	}
}
