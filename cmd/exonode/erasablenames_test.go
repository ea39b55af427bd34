package main

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/residue"
)

var privateWord = regexp.MustCompile(`private-[a-z]+`)

// TestErasableNamesLookTheSame runs one script with and without erasable names. The command `same LABEL [FILE]` notes the
// names in a file or in the last output, and both runs must note the same ones.
func TestErasableNamesLookTheSame(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	seen := map[bool][]string{}
	t.Cleanup(func() { // after both scripts
		if diff := cmp.Diff(seen[false], seen[true]); diff != "" && !t.Failed() {
			t.Errorf("erasable names (+) are shown differently from others (-):\n%s", diff)
		}
	})
	for _, erasable := range []bool{false, true} {
		params := routeParams(t, "testdata/names")
		params.Condition = func(string) (bool, error) { return erasable, nil }
		params.Cmds["crawlcommands"] = crawlCommands
		params.Cmds["wakes"] = wakes
		params.Cmds["residue"] = findResidue
		params.Cmds["same"] = func(ts *testscript.TestScript, _ bool, args []string) {
			text := ts.ReadFile(append(args, "stdout")[1])
			shown := distinctNames(text)
			if len(shown) == 0 {
				ts.Fatalf("%s shows no name", args[0])
			}
			if strings.HasPrefix(args[0], "crawl") { // each line has its route or command
				shown = strings.Split(text, "\n")
			}
			mu.Lock()
			defer mu.Unlock()
			for _, name := range shown {
				seen[erasable] = append(seen[erasable], args[0]+" "+name)
			}
		}
		t.Run(fmt.Sprint("erasable=", erasable), func(t *testing.T) { testscript.Run(t, params) })
	}
}

func TestPlainInitForgetsAPerson(t *testing.T) {
	t.Parallel()
	params := routeParams(t, "testdata/forget")
	params.Cmds["residue"] = findResidue
	testscript.Run(t, params)
}

func distinctNames(text string) []string {
	names := privateWord.FindAllString(text, -1)
	slices.Sort(names)
	return slices.Compact(names)
}

// crawlCommands implements `crawlcommands PRINCIPAL SEQUENCE…`. It is like crawl, for all commands that list or show something.
func crawlCommands(ts *testscript.TestScript, _ bool, args []string) {
	connection := []string{"--addr", ts.Getenv("EXONODE_ADDR"), "--token-file", ts.MkAbs("credentials/" + args[0] + ".token")}
	eachCommand(newApp(nil, nil, nil).Root(), func(c *cobra.Command, words string) {
		if isLocal(words) || !slices.Contains([]string{"get", "list", "show", "status"}, c.Name()) {
			return
		}
		for i, sequence := range append([]string{""}, args[1:]...) {
			for _, format := range []string{"text", "json", "csv"} {
				var out bytes.Buffer
				line := slices.Concat(connection, strings.Fields(words+" "+sequence), []string{"-o", format})
				run(context.Background(), line, strings.NewReader(""), &out, &out) // not every command takes each form
				for _, name := range distinctNames(out.String()) {
					fmt.Fprintln(ts.Stdout(), words, "#"+strconv.Itoa(i), format, name)
				}
			}
		}
	})
}

// wakes implements `wakes PRINCIPAL SUBJECT ACTOR`. Watches for either name must get each of several new events. The first
// ones may arrive while the watch still catches up.
func wakes(ts *testscript.TestScript, _ bool, args []string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c := scriptClient(ts, args[0])
	submit := func() {
		event := chain.Event{Source: "s", Kind: "test.note", Subject: args[1]}
		event.SetActor(args[2])
		_, err := c.Append(ctx, event)
		ts.Check(err)
	}
	for _, filter := range []chain.Filter{{Subject: args[1]}, {Actor: args[2]}} {
		begin := sync.OnceFunc(submit)
		left := 3
		for e, err := range c.Watch(ctx, client.WatchQuery{Filter: filter, NewOnly: true, Progress: func(uint64) { begin() }}) {
			ts.Check(err)
			fmt.Fprintln(ts.Stdout(), e.Header.Subject, e.Header.Actor())
			left--
			if left == 0 {
				break
			}
			submit()
		}
		ts.Check(ctx.Err())
	}
}

// findResidue implements `residue DIR TEXT`. It fails unless a file below the directory has the text.
func findResidue(ts *testscript.TestScript, neg bool, args []string) {
	file, err := residue.Find(ts.MkAbs(args[0]), args[1])
	ts.Check(err)
	if neg != (file == "") {
		ts.Fatalf("the file with %s is %q", args[1], file)
	}
}
