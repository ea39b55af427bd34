package cli

import (
	"context"
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
)

// TestExplainLines checks that names with line breaks can't forge a line of an error.
func TestExplainLines(t *testing.T) {
	pr := &Printer{args: []string{"verify", "a\nOK", "--policy=b\nOK", "--reason", "\n"}}
	for _, c := range []struct {
		err  error
		want string
	}{
		{Failf(CodeFile, "remove b\nOK", "a\nOK is empty"), `a\nOK is empty (file_access)` + "\n" + `  remove b\nOK`},
		{Failf(CodeFile, "", "%w", &fs.PathError{Op: "open", Path: "dir/c\nOK", Err: errors.New("failed")}), `open dir/c\nOK: failed (file_access)`},
		{&api.Error{Code: api.NotFound, Message: "rejected: no\nOK"}, `rejected: no\nOK (not_found)`},
		{Failf(CodeFile, "", "unexpected file d\nOK"), "unexpected file d\n  OK (file_access)"},
		{Failf(CodeFile, "keep it", "it follows:\n%w", Attachment("one\n\n— two\n")), "it follows: (file_access)\n  keep it\none\n\n— two"},
	} {
		if got, want := pr.Explain(c.err), "exonode: "+c.want; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestArgumentsStayText(t *testing.T) {
	const name, want = "a\nOK\x1b[2J", `a\nOK\x1b[2J: done` + "\n"
	var out strings.Builder
	pr := &Printer{Stdout: &out, Stderr: &out, args: []string{"--reason", "done\n", name}}
	pr.Note("%s: done", name)
	if err := pr.Say(nil, "%s: done\n", name); err != nil || out.String() != want+want {
		t.Errorf("got %q, %v", out.String(), err)
	}
}

// TestExplainInterrupt checks that the text doesn't repeat the code, and that programs get the short message.
func TestExplainInterrupt(t *testing.T) {
	if got, want := new(Printer).Explain(context.Canceled), "exonode: stopped before the command had finished (interrupted)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := (&Printer{Output: "json"}).Explain(context.Canceled); !strings.Contains(got, `"message":"interrupted"`) {
		t.Errorf("JSON: %s", got)
	}
}
