package main

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/receipt"
	"github.com/exonode/exonode/internal/plaintext"
	"github.com/exonode/exonode/internal/smallfile"
)

// readLimited reads a text file of at most limit bytes, or standard input for -.
func (a *app) readLimited(path string, limit int64) (text []byte, err error) {
	if path == "-" {
		text, err = smallfile.TextOf(a.stdin, fileName(path), limit)
	} else {
		text, err = smallfile.Text(path, limit)
	}
	return plaintext.Signed(printed(text)), err
}

// fileName is the name of a file that readLimited reads, for people.
func fileName(path string) string {
	if path == "-" {
		return "standard input"
	}
	return path
}

func (a *app) readTrustPolicy(file string) (*checkpoint.Policy, error) {
	if file == "" {
		return nil, usagef("--policy is missing: give a policy file, such as `exonode trust export` writes")
	}
	b, err := a.readLimited(file, checkpoint.MaxPolicy)
	if err != nil {
		return nil, misuse(codeFile, "`exonode trust export` writes one", fmt.Errorf("read the policy: %w", err))
	}
	p, err := checkpoint.ParsePolicy(b)
	if err != nil {
		return nil, misuse(codePolicy, "use a C2SP tlog-policy file, such as `exonode trust export` writes", fmt.Errorf("policy %s: %w", file, err))
	}
	return p, nil
}

// readCheckpoint reads a file from `exonode checkpoint`.
func (a *app) readCheckpoint(path string) (*checkpoint.Note, error) {
	return a.readNote(path, checkpoint.MaxNote, checkpoint.ParseNote, "create one with `exonode checkpoint`")
}

// knownCheckpoint reads the checkpoint in a file that someone kept. No node may run.
func (a *app) knownCheckpoint(path string) (*checkpoint.Note, error) {
	return a.readNote(path, receipt.MaxSize, checkpointIn, "pass a checkpoint that someone saved, a receipt, or a monitor's state.json")
}

func (a *app) readNote(path string, limit int64, parse func([]byte) (*checkpoint.Note, error), hint string) (*checkpoint.Note, error) {
	b, err := a.readLimited(path, limit)
	if err != nil {
		return nil, misuse(codeFile, "", fmt.Errorf("read the checkpoint: %w", err))
	}
	note, err := parse(b)
	if err != nil {
		return nil, misuse(codeNoCheckpoint, hint, fmt.Errorf("%s: %w", path, err))
	}
	return note, nil
}

// checkpointIn returns the checkpoint in a file: a checkpoint, a receipt, or JSON from a monitor
// (state.json), `exonode checkpoint` or, for an anchor's entry, `exonode get`.
func checkpointIn(b []byte) (*checkpoint.Note, error) {
	if r, err := receipt.Parse(b); err == nil {
		return r.Note, nil
	}
	type noted struct{ Note string }
	var v struct {
		noted
		State   noted
		Payload struct{ Data noted }
	}
	if json.Unmarshal(b, &v) == nil {
		b = []byte(cmp.Or(v.Note, v.State.Note, v.Payload.Data.Note))
	}
	return checkpoint.ParseNote(b)
}

// policyFlag adds --policy to a command.
func policyFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "policy", "", "trust policy `file`, from exonode trust export")
}
