package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/clienttest"
)

// submittedPart returns what the submitter of an entry chose.
func submittedPart(e client.Entry) chain.Event {
	h := &e.Header
	return chain.Event{
		Workspace: h.Workspace, Source: h.Source, ID: h.ID, Kind: h.Kind, Subject: h.Subject,
		Payload: e.Envelope.Payload, ContentType: h.Envelope.ContentType, DataSchema: h.Envelope.DataSchema,
		Priority: h.Priority, ClientTime: h.ClientTime, Traceparent: h.Traceparent, Extensions: h.Extensions,
	}
}

// TestSubmitExportKeepsEvents moves the hard events to another chain, in each file that `exonode export` writes.
func TestSubmitExportKeepsEvents(t *testing.T) {
	from, entries := withHardEvents(t)
	to := clienttest.Start(t)
	first := fmt.Sprint(entries[0].Sequence)
	want := fmt.Sprintf("%d sealed, 0 duplicates, 0 refused", len(entries))
	for _, flags := range []string{"--format binary", "--format jsonl", "--from " + first, "--format binary --from " + first, "--kind " + hardKind} {
		file := filepath.Join(t.TempDir(), "saved")
		succeed(t, from, "", append([]string{"export", "--out", file}, strings.Fields(flags)...)...)
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, input := range []string{"-", file} {
			if got, _ := succeed(t, to, string(content), "submit", "--file", input); !strings.Contains(got, want) {
				t.Errorf("%s, from %s: %s, want %s", flags, input, got, want)
			}
			want = fmt.Sprintf("0 sealed, %d duplicates, 0 refused", len(entries))
		}
	}
	moved := to.Entries(hardKind)
	if len(moved) != len(entries) {
		t.Fatalf("%d entries, want %d", len(moved), len(entries))
	}
	for i := range entries {
		if diff := cmp.Diff(submittedPart(entries[i]), submittedPart(moved[i])); diff != "" {
			t.Errorf("event %d has changed:\n%s", i, diff)
		}
	}
}
