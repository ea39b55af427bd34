package cli

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/receipt"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/internal/text/textfile"
)

// ReadLimited reads a text file of at most limit bytes, or standard input for -.
func (a *App) ReadLimited(path string, limit int64) (text []byte, err error) {
	text, err = unlessInterrupted(a, func() ([]byte, error) {
		if path == "-" {
			return smallfile.TextOf(a.Stdin, FileName(path), limit)
		}
		return smallfile.Text(path, limit)
	})
	return textfile.Signed(printed(text)), err
}

// FileName returns the name that messages use for a path given to ReadLimited.
func FileName(path string) string {
	if path == "-" {
		return "standard input"
	}
	return path
}

// ReadTrustPolicy reads a file from `exonode trust export`.
func (a *App) ReadTrustPolicy(file string) (*checkpoint.Policy, error) {
	if file == "" {
		return nil, Usagef("--trust is missing: give a trust file, such as `exonode trust export` writes")
	}
	b, err := a.ReadLimited(file, checkpoint.MaxPolicy)
	if err != nil {
		return nil, Misuse(CodeFile, "`exonode trust export` writes one", fmt.Errorf("read the trust file: %w", err))
	}
	p, err := checkpoint.ParsePolicy(b)
	if err != nil {
		return nil, Misuse(CodePolicy, "use a C2SP tlog-policy file, such as `exonode trust export` writes", fmt.Errorf("trust file %s: %w", file, err))
	}
	return p, nil
}

// ReadCheckpoint reads a file from `exonode checkpoint`.
func (a *App) ReadCheckpoint(path string) (*checkpoint.Note, error) {
	return a.readNote(path, checkpoint.MaxNote, checkpoint.ParseNote, "create one with `exonode checkpoint`")
}

// KnownCheckpoint reads the checkpoint in a saved file, such as a receipt. It doesn't need a running node.
func (a *App) KnownCheckpoint(path string) (*checkpoint.Note, error) {
	return a.readNote(path, receipt.MaxSize, checkpointIn, "pass a checkpoint that someone saved, a receipt, or a monitor's state.json")
}

func (a *App) readNote(path string, limit int64, parse func([]byte) (*checkpoint.Note, error), hint string) (*checkpoint.Note, error) {
	b, err := a.ReadLimited(path, limit)
	if err != nil {
		return nil, Misuse(CodeFile, "", fmt.Errorf("read the checkpoint: %w", err))
	}
	note, err := parse(b)
	if err != nil {
		return nil, Misuse(CodeNoCheckpoint, hint, fmt.Errorf("%s: %w", path, err))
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
