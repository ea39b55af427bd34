package events

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/cli"
)

// rawFlags are --raw and the flags that depend on it.
type rawFlags struct {
	On     bool   `json:"on"`
	Format string `json:"format,omitempty"`
	Zone   string `json:"time_zone,omitempty"`
	mapping.Spec
}

var lineFormats = []string{string(client.JSONLines), string(client.CSVLines), string(client.TextLines)}

func (f *rawFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&f.On, "raw", false, "submit each JSON object, CSV row or line of text as a payload")
	flags.StringVar(&f.Format, "format", "", "`format` for --raw: json, csv or text (default: by the file's name and first line)")
	flags.StringVar(&f.Builtin, "mapping", "", "built-in `mapping` for --raw: falco, kubernetes or vault")
	flags.StringVar(&f.KindFrom, "kind-from", "", "`path` of each record's kind, with --raw")
	flags.StringVar(&f.IDFrom, "id-from", "", "`path` of each record's id, with --raw")
	flags.StringVar(&f.SubjectFrom, "subject-from", "", "`path` of each record's subject, with --raw")
	flags.StringVar(&f.TimeFrom, "time-from", "", "`path` of each record's time, with --raw")
	flags.StringVar(&f.Zone, "time-zone", "", "`zone` of times that have none, such as UTC or Europe/London")
	_ = cmd.RegisterFlagCompletionFunc("format", cobra.FixedCompletions(lineFormats, cobra.ShellCompDirectiveNoFileComp))
}

// mapping checks the flags. It returns nil without --raw.
func (f rawFlags) mapping(kind string) (*mapping.Mapping, error) {
	switch {
	case f == rawFlags{}:
		return nil, nil
	case !f.On:
		return nil, cli.Usagef("--format, --mapping, --time-zone and the flags that end in -from need --raw")
	case f.Format != "" && !slices.Contains(lineFormats, f.Format):
		return nil, cli.Usagef("--format is %q: choose %s", f.Format, strings.Join(lineFormats, ", "))
	case kind == "" && f.KindFrom == "" && f.Builtin == "":
		return nil, cli.Usagef("--raw needs a kind: pass --kind, as in --kind web.request, or --kind-from or --mapping")
	}
	f.Kind = kind
	m, err := cli.NewMapping(f.Spec, f.Zone)
	switch {
	case err != nil:
		return nil, cli.Usagef("--raw: %w", err)
	case m.ReadsHeaders():
		return nil, cli.Usagef("--raw: the mapping reads HTTP headers, which only hooks have")
	case m.ReadsFields() && f.Format == string(client.TextLines):
		return nil, cli.Usagef("--raw: the mapping reads fields, which --format text doesn't have")
	}
	return m, nil
}

var (
	tableName = regexp.MustCompile(`(?i)\.[ct]sv(\.gz)?$`)
	jsonName  = regexp.MustCompile(`(?i)\.(nd)?jsonl?(\.gz)?$`)
	// jsonStart doesn't match text logs that begin with "[2026-01-31".
	jsonStart = regexp.MustCompile(`^[\s\x00\x1e]*(\[\s*)?(\{\s*("|\}|$)|$)`)
)

// rest returns the text of the input from the run's position. For --raw, it first decides on the format.
// The state keeps that, so all later lines are read in the same way.
func (r *linesRun) rest(in *eventInput) (io.Reader, error) {
	s := r.state
	text, err := in.from(s.Last.Offset)
	if err != nil {
		return nil, fmt.Errorf("read the input: %w", err)
	}
	switch {
	case r.mapping == nil || s.Syntax != "":
		return text, nil
	case s.Raw.Format != "":
		s.Syntax = client.LineFormat(s.Raw.Format)
	case tableName.MatchString(r.f.file):
		s.Syntax = client.CSVLines
	case jsonName.MatchString(r.f.file) || r.mapping.ReadsFields():
		s.Syntax = client.JSONLines
	default:
		var start bytes.Buffer
		line, err := firstLine(io.TeeReader(text, &start))
		if err != nil {
			return nil, fmt.Errorf("read the input: %w", err)
		}
		if line == "" {
			return &start, nil // what a writer adds meanwhile must wait for the decision
		}
		text, s.Syntax = io.MultiReader(&start, text), client.JSONLines
		if !jsonStart.MatchString(line) {
			s.Syntax = client.TextLines
			r.a.Note("reading the input as plain text; --format chooses json or csv")
		}
	}
	return text, s.save()
}

// firstLine returns the beginning of the first line that isn't blank, or "".
func firstLine(r io.Reader) (string, error) {
	for lines := bufio.NewReader(r); ; {
		b, err := lines.ReadSlice('\n')
		if line := strings.Trim(string(b), " \t\r\n\x00"); line != "" || errors.Is(err, io.EOF) {
			return line, nil
		} else if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return "", err
		}
	}
}
