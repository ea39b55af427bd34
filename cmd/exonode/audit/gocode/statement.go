package gocode

import (
	"regexp"
	"strings"
)

// hole stands for text that isn't known.
const hole = "\x00"

// sqlName matches a name, which may be quoted or unknown.
const sqlName = `[\w.@$"\x00]+`

var (
	// sqlNoise matches comments, strings and quoted names. MySQL runs a comment that begins with "!".
	sqlNoise = regexp.MustCompile(`(?s)--[^\n]*|/\*(\*/|[^!].*?\*/)|'[^']*'|"[^"]*"|` + "`[^`]*`" + `|\[\w+\]`)

	// sqlWrites matches the words of a write within a statement that begins as a read does, since SQL Server needs no
	// semicolon between statements. sqlHarmless matches their other uses.
	sqlWrites   = regexp.MustCompile(`\b(insert|update|delete|into|create|alter|drop|grant|revoke|setval|dbcc|(exec|execute|deny)( ?\(| [\w@"\x00])|truncate table|(backup|restore) (database|log)|kill [\d\x00])`)
	sqlHarmless = regexp.MustCompile(`\bfor (no key )?update\b|\binsert ?\(|^show create\b|\b(exec|execute|deny) (from|as|is|in|and|or)\b|([.@:$]|\bas )\w+|\b(insert|update|delete|into|create|alter|drop|grant|revoke|setval|dbcc)\w+`)
	// sqlPersists matches the settings that outlast a connection.
	sqlPersists = regexp.MustCompile(`^set (.*, ?)?(@@)?(global|persist|persist_only|password)\b|^reset (master|slave|replica|persist|binary)\b|` +
		`^pragma (\w+\.)?(incremental_vacuum|(application_id|auto_vacuum|encoding|page_size|schema_version|user_version) ?[=(])`)

	// sqlReads matches the statements that change no data.
	sqlReads = regexp.MustCompile(`^(` + strings.Join([]string{
		`(select|values|table|show|fetch|lock|prepare)\b.*`,
		`(begin|start transaction|commit|end|rollback|abort)(,? (work|transaction|tran|deferred|immediate|exclusive|isolation level|serializable|` +
			`repeatable|read|committed|uncommitted|only|write|not|deferrable|with consistent snapshot|and|no|chain))*`,
		`(begin|commit|rollback|save) tran(saction)? ` + sqlName,
		`(rollback (work |transaction )?to|release)( savepoint)? ` + sqlName,
		`(savepoint|use|listen|unlisten|discard|close|deallocate( prepare)?|reset( session)?|describe|desc) ` + sqlName + `( ` + sqlName + `)?`,
		`set (session |local )?(` + sqlName + ` ?(:?=|to\b)|(transaction|names|role|time zone|constraints|characteristics|authorization|schema|character set|charset)\b).*`,
		`set \w+ -?\d+`,
		`declare @[^\x00]*`,
		`pragma (` + sqlName + `\.)?\w+( ?[=(].*)?`,
		`explain [\w."]+`,
	}, "|") + `)$`)
	// sqlPrefix matches the beginning of a statement that does what its remainder does.
	sqlPrefix = regexp.MustCompile(`^(\(|(explain|describe|desc)\b( ?\([^()]*\)| (analy[sz]e|verbose|query plan|plan for|extended|format ?= ?\w+))*|` +
		`declare ` + sqlName + ` [a-z ]*?cursor [a-z ]*?for\b|set [\w., ]+? (on|off)\b) ?`)

	sqlWith  = regexp.MustCompile(`^with\b`)
	sqlQuery = regexp.MustCompile(`\b(select|values|table)\b`)
	sqlAs    = regexp.MustCompile(`\b(as|materialized) ?$`)
	// sqlClauses matches what precedes the query of a WITH statement, without the parentheses, if only names are unknown.
	sqlClauses = regexp.MustCompile(`^([^\x00]|\x00[\w"]* +as\b)*$`)
)

// plainSQL returns statements in lower case, without comments, strings, the text of quoted names and repeated blanks.
func plainSQL(text string) string {
	text = sqlNoise.ReplaceAllStringFunc(text, func(noise string) string {
		if strings.ContainsAny(noise[:1], "\"`[") {
			return `""`
		}
		return " "
	})
	return strings.Join(strings.Fields(strings.ToLower(text)), " ")
}

// judgeSQL returns whether one of several statements changes data. Only a statement that is recognised as a read doesn't.
// The answer is unknown if a hole hides a verb.
func judgeSQL(text string) truth {
	writes := no
	for part := range strings.SplitSeq(plainSQL(text), ";") {
		part = strings.TrimSpace(part)
		if sqlPersists.MatchString(part) || sqlWrites.MatchString(sqlHarmless.ReplaceAllString(part, " ? ")) {
			return yes
		}
		writes = max(writes, judgeForm(part))
	}
	return writes
}

// writesSQL reports whether text may change data.
func writesSQL(text string) bool { return judgeSQL(text) != no }

// judgeForm judges one plain statement by how it begins.
func judgeForm(statement string) truth {
	statement = strings.TrimSpace(statement)
	switch {
	case statement == "" || sqlReads.MatchString(statement):
		return no
	case sqlPrefix.MatchString(statement):
		return judgeForm(sqlPrefix.ReplaceAllString(statement, ""))
	case sqlWith.MatchString(statement):
		return judgeWith(statement)
	}
	if known, _, found := strings.Cut(statement, hole); found && (known == "" || known == "begin " || known == "set " || known == "pragma ") {
		return unknown
	}
	return yes
}

// judgeWith judges a WITH statement: each query that it names must be a read, and so must the one that follows them.
func judgeWith(statement string) truth {
	writes := no
	depth := 0
	start := 0
	var outside []byte
	for i := range len(statement) {
		switch c := statement[i]; {
		case c == '(':
			depth++
			if depth == 1 {
				start = i + 1
			}
		case c == ')' && depth > 0:
			depth--
			if depth > 0 {
				continue
			}
			inside := statement[start:i]
			switch {
			case sqlQuery.Match(outside):
			case sqlAs.Match(outside):
				writes = max(writes, judgeForm(inside))
			case inside != "" && judgeForm(inside) == no: // WITH a AS (…) (SELECT …)
				outside = append(outside, " select"...)
			}
			outside = append(outside, ' ')
		case depth == 0:
			outside = append(outside, c)
		}
	}
	if at := sqlQuery.FindIndex(outside); at != nil && sqlClauses.Match(outside[:at[0]]) {
		return writes
	}
	if strings.Contains(statement, hole) {
		return max(writes, unknown)
	}
	return yes
}
