package submit

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/api/intake/csvjson"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/textfile"
)

// rawFlags are --raw and the flags that depend on it.
type rawFlags struct {
	On bool `json:"on"`
	mapping.Spec
}

func (f *rawFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&f.On, "raw", false, "submit each JSON object, CSV row or line of text as a payload")
	for _, setting := range []struct {
		to         *string
		name, help string
	}{
		{&f.Builtin, "mapping", "built-in `mapping` or mapping file, which supplies the other settings of --raw"},
		{&f.Format, "format", "`format` for --raw: json, csv or text (default: guessed from the file's name and first line)"},
		{&f.WorkspaceFrom, "workspace-from", "`path` of each record's workspace, with --raw"},
		{&f.KindFrom, "kind-from", "`path` of each record's kind, with --raw"},
		{&f.IDFrom, "id-from", "`path` of each record's ID, with --raw"},
		{&f.SubjectFrom, "subject-from", "`path` of each record's subject, with --raw"},
		{&f.ActorFrom, "actor-from", "`path` of each record's actor, with --raw"},
		{&f.TimeFrom, "time-from", "`path` of each record's time, with --raw"},
		{&f.TimeZone, "time-zone", "time `zone` for times that have no offset, such as UTC or Europe/London"},
		{&f.TimeLayout, "time-layout", "`layout` of times: dmy, mdy, or one such as '%d/%m/%Y %H:%M'"},
		{&f.TimeYear, "time-year", "`year` for times that have none, such as 2025, or the log's last month, such as 2026-01 (default: the twelve months before the file last changed)"},
		{&f.Each, "each", "`path` of an array in each object, whose items are the records; use . if each object is one record"},
		{&f.Inner, "inner", "`path` of a field that wraps the real record, such as .log; it may contain JSON, or text for --pattern"},
		{&f.Header, "header", "`yes` or no: whether the first row of a table names its columns"},
		{(*string)(&f.Columns), "columns", "`names` of the columns, separated by commas, if the table has no header"},
		{&f.LastColumn, "last-column", "`name` for the last column, if the rows have one more column than the header"},
		{(*string)(&f.JSONColumns), "json-columns", "`names` of the columns that contain JSON, separated by commas"},
		{&f.Skip, "skip", "regular `expression` for lines that aren't records"},
		{&f.Continues, "continues", "regular `expression` for lines that belong to the previous one"},
		{(*string)(&f.Varies), "varies", "`paths` of fields, separated by commas; a record still counts as a duplicate if only these fields differ"},
	} {
		flags.StringVar(setting.to, setting.name, "", setting.help)
	}
	flags.Var((*patterns)(&f.Pattern), "pattern", "regular `expression` whose named groups, such as (?P<user>\\S+), are the fields of a line; repeatable")
	formats := []string{csvjson.JSON, csvjson.CSV, csvjson.Lines}
	_ = cmd.RegisterFlagCompletionFunc("format", cobra.FixedCompletions(formats, cobra.ShellCompDirectiveNoFileComp))
	_ = cmd.RegisterFlagCompletionFunc("mapping", cobra.FixedCompletions(mapping.Builtins(), cobra.ShellCompDirectiveDefault))
}

// patterns is the value of --pattern.
type patterns mapping.List

func (p *patterns) String() string     { return strings.TrimSuffix(string(*p), "\n") }
func (p *patterns) Set(s string) error { *p += patterns(s + "\n"); return nil }
func (p *patterns) Type() string       { return "stringArray" }

// mapping checks the flags. It returns nil without --raw.
func (f rawFlags) mapping(kind, file string) (*mapping.Mapping, error) {
	switch {
	case f == rawFlags{}:
		return nil, nil
	case !f.On:
		return nil, cli.Usagef("--format, --mapping, the flags that end in -from and the other settings for records need --raw")
	case kind == "" && f.KindFrom == "" && f.Builtin == "":
		if name := recognised(file); name != "" {
			return nil, cli.Usagef("--raw needs a kind: pass --kind, or --mapping %s, which knows the file's format", name)
		}
		return nil, cli.Usagef("--raw needs a kind: pass --kind, as in --kind web.request, or --kind-from or --mapping (%s)", strings.Join(mapping.Builtins(), ", "))
	}
	f.Kind = kind
	m, err := cli.NewMapping(f.Spec, "")
	switch {
	case err != nil:
		return nil, cli.Usagef("--raw: %w", err)
	case m.ReadsHeaders():
		return nil, cli.Usagef("--raw: the mapping reads HTTP headers, which only hooks have")
	case m.ReadsFields() && m.File().Format == csvjson.Lines && m.File().Pattern == "":
		return nil, cli.Usagef("--raw: the mapping reads fields, which --format text doesn't have without --pattern")
	}
	return m, nil
}

// recognised returns the built-in mapping for a regular file, or "".
func recognised(path string) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	f, err := os.Open(path)
	if err != nil {
		return "" // reading the file reports that
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(textfile.Reader(f), intake.HeadSize))
	return mapping.Recognise(head)
}

// remainingText returns the text of the input from the run's position. For --raw, it first decides on the format.
// The state keeps that, so all later lines are read in the same way.
func (r *linesRun) remainingText(in *eventInput) (io.Reader, error) {
	s := r.state
	text, err := in.from(s.Last.Offset)
	if err != nil {
		return nil, fmt.Errorf("read the input: %w", err)
	}
	decided := s.Syntax != "" && (s.Done > 0 || r.looked)
	if r.mapping == nil || decided {
		return text, nil
	}
	head, err := readHead(text, r.mapping.Format(r.f.file, nil) == "")
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) { // reading on reports that
		return nil, fmt.Errorf("read the input: %w", err)
	}
	if err == nil && r.mapping.Format(r.f.file, head) == "" {
		return bytes.NewReader(head), nil // what a writer adds meanwhile must wait for the decision
	}
	noted := r.looked
	r.looked = true
	s.Syntax = cmp.Or(s.Syntax, client.LineFormat(r.mapping.Format(r.f.file, head)))
	if r.f.raw.Builtin == "" {
		r.recognisedAs = mapping.Recognise(head[:min(len(head), intake.HeadSize)])
	}
	if !noted && s.Syntax == client.TextLines && r.mapping.File().Pattern == "" {
		r.a.Note("reading the input as plain text, so entries get no time or subject from their lines; --pattern finds those, and --format chooses json or csv")
	}
	if !noted && r.recognisedAs != "" {
		r.a.Note("the input looks like a format that `--mapping %s` knows: it finds each record's kind, id, time and subject, "+
			"but would record again what was imported without it", r.recognisedAs)
	}
	return io.MultiReader(bytes.NewReader(head), text), s.save()
}

// readHead reads what is available of a text. If line is set, it reads at least the first line that isn't blank.
func readHead(text io.Reader, line bool) ([]byte, error) {
	var head []byte
	b := make([]byte, intake.HeadSize)
	for {
		n, err := text.Read(b)
		head = append(head, b[:n]...)
		if errors.Is(err, io.EOF) {
			return head, nil
		}
		if err != nil {
			return head, err
		}
		rest := bytes.TrimLeft(head, " \t\r\n\x00")
		if len(rest) == 0 {
			continue
		}
		if !line || len(rest) >= len(b) || bytes.IndexByte(rest, '\n') >= 0 {
			return head, nil
		}
	}
}

// checkWrapper returns an error if the first record of a run shows that the user must decide how to read the input.
func (r *linesRun) checkWrapper(it *intake.Item) error {
	if r.f.follow || r.state.Syntax != client.JSONLines || it.At.Wrapper != "" {
		return nil
	}
	if r.f.raw.Each != "" { // checkSettings reports it if it fits no record
		return nil
	}
	path, count, sure := intake.Holds(it.Text)
	hasSubjectIfAny := it.Event.Subject != "" || !r.mapping.ReadsSubject()
	pathsFitObject := it.Err == nil && r.mapping.ReadsFields() && hasSubjectIfAny
	flag := "`--each " + cli.Quoted([]string{path}) + "`"
	if sure && !pathsFitObject {
		return cli.Failf(cli.Code(api.Malformed), "pass "+flag+" for an entry per record, or `--each .` for one with the whole object",
			"line %d holds an array of records at %s: is that one record or many?", it.At.Line, path)
	}
	if count > 1 {
		r.eachNote = fmt.Sprintf("the input was one record; for an entry for each of the %d objects in it, pass %s", count, flag)
	}
	return nil
}

// commandError returns an error of the API as one that ends the command.
func commandError(err error) error {
	e := api.AsError(err)
	return cli.Failf(cli.Code(e.Code), e.Hint, "%s", e.Message)
}
