package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
)

func TestSelectionShowsResolvedTimes(t *testing.T) {
	var notes strings.Builder
	var flags FilterFlags
	cmd := new(cobra.Command)
	cmd.SetErr(&notes)
	flags.Register(cmd, true)
	if err := cmd.ParseFlags([]string{"--person", "Lee, Ann", "--person", "$id", "--to-event-time", "3m"}); err != nil {
		t.Fatal(err)
	}
	filter, err := flags.Selection(cmd, time.Date(2028, 5, 31, 12, 0, 0, 0, time.UTC))
	if err != nil {
		t.Fatal(err)
	}
	const want = `--to-event-time 2028-05-31T11:57:00Z --person 'Lee, Ann' --person '$id' --to 9`
	if got := SelectionText(api.Selection(filter, 0, 9)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if !strings.Contains(notes.String(), "for months, write 3mo") {
		t.Errorf("no warning of minutes in %q", &notes)
	}
}

func TestDoubtsPrintEachHintOnce(t *testing.T) {
	var notes strings.Builder
	a := &App{Printer: Printer{Stderr: &notes}}
	note := a.DoubtsAtOnce(func(print func()) { print() })
	note(0, []string{"first"})
	note(2, []string{"first", "second"})
	const want = "hint: first\nwarning: left out 2 entries that the filters couldn't decide\nhint: second\n"
	if notes.String() != want {
		t.Errorf("got %q, want %q", &notes, want)
	}
}
