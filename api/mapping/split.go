package mapping

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake/csvjson"
)

// lineField is the field that has the whole of a line that a pattern has split.
const lineField = "line"

// setSplit checks the settings that divide an input into records, and a line into fields.
func (m *Mapping) setSplit() (err error) {
	s := &m.file
	if !slices.Contains([]string{"", csvjson.JSON, csvjson.CSV, csvjson.Lines}, s.Format) {
		return fmt.Errorf("format is %q: choose json, csv or text", s.Format)
	}
	header, known := map[string]bool{"": s.Columns == "", "yes": true, "true": true, "no": false, "false": false}[s.Header]
	columns := s.Columns.names()
	switch {
	case !known:
		return fmt.Errorf("header is %q: choose yes or no", s.Header)
	case header && columns != nil:
		return errors.New("columns is for a table without a header: omit it, or header")
	case len(slices.Compact(slices.Sorted(slices.Values(columns)))) < len(columns):
		return errors.New("columns has a name twice")
	}
	m.split = csvjson.Layout{
		Columns:     columns,
		Numbered:    !header && columns == nil,
		Renumber:    s.Header != "",
		LastColumn:  s.LastColumn,
		JSONColumns: s.JSONColumns.names(),
	}
	if s.Ends != "" {
		m.split.Ends = s.Ends.lines()
	}
	each, err := paths("each", alternatives(s.Each))
	for _, path := range each {
		path = strings.TrimSuffix(jqPath.Replace(path)[1:], ".")
		if path != "" {
			m.split.Each = append(m.split.Each, path)
		}
	}
	compile := func(setting, text string) *regexp.Regexp {
		if text == "" {
			return nil
		}
		re, bad := regexp.Compile(text)
		if bad != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", setting, bad))
		}
		return re
	}
	m.table = compile("table", s.Table)
	m.split.Skip = compile("skip", s.Skip)
	m.split.Continues = compile("continues", s.Continues)
	named := false
	for _, text := range s.Pattern.lines() {
		re := compile("pattern", text)
		if re == nil || re.SubexpIndex(lineField) >= 0 {
			return errors.Join(err, fmt.Errorf("pattern %q must be in the syntax of RE2, without a group named %s", text, lineField))
		}
		m.patterns = append(m.patterns, re)
		named = named || strings.Join(re.SubexpNames(), "") != ""
	}
	if m.patterns != nil && !named {
		return errors.New(`pattern has no named group, such as (?P<user>\S+)`)
	}
	return err
}

func alternatives(text string) []string {
	return strings.FieldsFunc(strings.Trim(text, "{}"), func(r rune) bool { return r == '|' })
}

// paths checks the paths of a setting.
func paths(setting string, list []string) ([]string, error) {
	for i := range list {
		list[i] = strings.TrimSpace(list[i])
		if !strings.HasPrefix(list[i], ".") {
			return nil, fmt.Errorf("%s is %q: want a path, such as .items", setting, list[i])
		}
	}
	return list, nil
}

var (
	tableName = regexp.MustCompile(`(?i)\.[ct]sv(\.gz)?$`)
	jsonName  = regexp.MustCompile(`(?i)\.(nd)?jsonl?(\.gz)?$`)
	// jsonStart doesn't match text logs that begin with "[2026-01-31".
	jsonStart = regexp.MustCompile(`^[\s\x00\x1e]*(\[\s*)?(\{\s*("|\}|$)|$)`)
)

// Format returns the format of an input with a file name and a beginning: json, csv or text. It returns "" if
// the beginning must decide, and is blank.
func (m *Mapping) Format(name string, head []byte) string {
	s := &m.file
	tabular := s.Header != "" || s.Columns != "" || s.LastColumn != "" || s.JSONColumns != ""
	head = bytes.TrimLeft(head, " \t\r\n\x00")
	line, _, _ := bytes.Cut(head, []byte("\n"))
	switch {
	case s.Format != "":
		return s.Format
	case tableName.MatchString(name):
		return csvjson.CSV
	case jsonName.MatchString(name), m.ReadsFields() && m.patterns == nil && m.table == nil && !tabular:
		return csvjson.JSON
	case len(head) == 0:
		return ""
	case jsonStart.Match(line):
		return csvjson.JSON
	case m.table != nil && m.table.Match(head), tabular && m.patterns == nil:
		return csvjson.CSV
	case m.patterns != nil || !m.ReadsFields():
		return csvjson.Lines
	}
	return csvjson.JSON
}

// Layout returns how the mapping divides an input into records. It is for Exonode's own packages.
func (m *Mapping) Layout() csvjson.Layout { return m.split }

// Fields returns the payload of a line of text: a JSON object with the groups of the mapping's patterns, and
// with the line itself. It returns nil if the mapping has no patterns. The error is an *api.Error.
func (m *Mapping) Fields(line []byte) ([]byte, error) {
	if m.patterns == nil {
		return nil, nil
	}
	object := m.groups(string(line))
	if object == nil {
		return nil, &api.Error{
			Code:    api.Malformed,
			Message: "the line doesn't match the pattern",
			Hint:    "correct pattern; or set skip for lines that aren't records, or continues for those that belong to the previous one",
		}
	}
	return object, nil
}

// groups is like Fields, but returns nil if no pattern matches.
func (m *Mapping) groups(line string) []byte {
	var object []byte
	var names []string
	for _, re := range m.patterns {
		values := re.FindStringSubmatch(line)
		if values != nil && object == nil {
			object = append(make([]byte, 0, 3*len(line)), '{')
		}
		for i, value := range values {
			if name := re.SubexpNames()[i]; name != "" && value != "" && !slices.Contains(names, name) {
				names = append(names, name)
				object = fmt.Appendf(object, `"%s":%s,`, name, csvjson.Quote(value))
			}
		}
	}
	if object == nil {
		return nil
	}
	return fmt.Appendf(object, `"%s":%s}`, lineField, csvjson.Quote(line))
}
