package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/cmd/exonode/internal/verified"
)

// TestExtractTable gives the command the table that all verifiers share, since it opens files in its own way.
func TestExtractTable(t *testing.T) {
	table, err := os.ReadFile("../../chain/extract/testdata/cases.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []struct {
		Name, Extract, Previous, Trust, Error, Says string
		Bytes                                       []byte
		Expect                                      map[string]any
		AllowLaterStart                             bool `json:"allow_later_start"`
		AllowIncomplete                             bool `json:"allow_incomplete"`
		Memory                                      []extract.Mark
		Summary                                     []string
		Result                                      extract.Result
	}
	if err := json.Unmarshal(table, &cases); err != nil || len(cases) == 0 {
		t.Fatalf("%d cases: %v", len(cases), err)
	}
	dir := t.TempDir()
	for i, c := range cases {
		if testing.Short() && i%7 != 0 { // package extract runs every case
			continue
		}
		for _, name := range []string{"XDG_CONFIG_HOME", "HOME", "APPDATA"} {
			t.Setenv(name, filepath.Join(dir, fmt.Sprint(i)))
		}
		args := []string{"verify", "--details", fmt.Sprint("--allow-later-start=", c.AllowLaterStart), fmt.Sprint("--allow-incomplete=", c.AllowIncomplete)}
		for flag, content := range map[string]string{"file": c.Extract + string(c.Bytes), "trust": c.Trust, "previous": c.Previous} {
			path := filepath.Join(dir, flag)
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			if content != "" || flag == "file" {
				args = append(args, "--"+flag, path)
			}
		}
		for name, value := range c.Expect {
			args = append(args, fmt.Sprintf("--expect-%s=%v", name, value))
		}
		for _, mark := range c.Memory {
			memory, err := verified.Open(filepath.Join(dir, "trust"), new(checkpoint.Policy))
			if err != nil || memory.Add(t.Context(), &mark) != nil {
				t.Fatalf("%s: failed to store a mark: %v", c.Name, err)
			}
		}
		want := min(len(c.Error), 1)
		if c.Result.Inconclusive != nil {
			want = 5
		}
		var said strings.Builder
		status := run(t.Context(), args, nil, &said, &said)
		if status != want || !strings.Contains(said.String(), c.Says) || !strings.HasPrefix(said.String(), strings.Join(c.Summary, "\n")) {
			t.Errorf("%s: status %d, want %d and %q: %s", c.Name, status, want, c.Says, &said)
		}
	}
}

// silentPipe interrupts the command when it is read, and then stays silent until the test ends.
type silentPipe struct {
	interrupt func()
	end       <-chan struct{}
}

func (p silentPipe) Read([]byte) (int, error) {
	p.interrupt()
	<-p.end
	return 0, io.EOF
}

func TestVerifyEndsOnSilentPipe(t *testing.T) {
	long := strings.Repeat("0", 1<<17)
	for _, start := range []string{"", `{"format":"exonode-extract/1","chain":"` + long, `{"format":"exonode-export/1","chain":"` + long} {
		ctx, interrupt := context.WithCancel(t.Context())
		in := io.MultiReader(strings.NewReader(start), silentPipe{interrupt, t.Context().Done()})
		var said strings.Builder
		status := run(ctx, []string{"verify", "--file", "-"}, in, &said, &said)
		if status == 0 || !strings.Contains(said.String(), "interrupted") {
			t.Errorf("after %.30q: status %d: %s", start, status, &said)
		}
	}
}

func TestOtherVerifiersEndOnSilentPipe(t *testing.T) {
	for _, line := range []string{
		"verify --file x --trust -", "receipt verify x --trust -", "audit verify x --trust -", "backup verify - --trust x",
	} {
		ctx, interrupt := context.WithCancel(t.Context())
		var said strings.Builder
		status := run(ctx, strings.Fields(line), silentPipe{interrupt, t.Context().Done()}, &said, &said)
		if status != 1 || !strings.Contains(said.String(), "(interrupted)") {
			t.Errorf("%s: status %d: %s", line, status, &said)
		}
	}
}
