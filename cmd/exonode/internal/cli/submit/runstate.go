package submit

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/oklog/ulid/v2"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/logfollow"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/files/smallfile"
)

// runFormat names the format of a --resume file.
const runFormat = "exonode-run/1"

// maxRunState limits that file. It grows by about 3 KiB per file of a followed log.
const maxRunState = 256 << 20

// runState is the progress of a run of submit. The file of --resume may be behind: later events may be in
// the chain already. Submitting them again with the same ids is harmless.
type runState struct {
	Format string `json:"format"`
	// Run names the run. The ids of events without one derive from it.
	Run string `json:"run"`
	// Workspace, Source and Kind are the defaults. Other defaults would make other events.
	Workspace string `json:"workspace"`
	Source    string `json:"source"`
	Kind      string `json:"kind,omitempty"`
	Payloads  bool   `json:"data_lines,omitempty"`
	// Shares is set if Source is the default, which gives way to sharedSource. Earlier releases didn't record it.
	Shares bool `json:"shares,omitempty"`
	// Raw holds the flags of --raw, and Syntax is the input's format once it is known.
	Raw    rawFlags          `json:"raw,omitzero"`
	Syntax client.LineFormat `json:"syntax,omitempty"`
	// Follow is nil without --follow.
	Follow *logfollow.State `json:"follow,omitempty"`
	// Done is the number of answered events. LastID is the id of the last one. Version 0.1 wrote "" if it was
	// malformed.
	Done   uint64 `json:"done"`
	LastID string `json:"last_id"`
	// Last is the position of that event. Version 0.1 didn't record it, and counted lines in Done.
	Last client.LinePosition `json:"last,omitzero"`
	// Equal counts the lines up to it.
	Equal equalLines `json:"equal,omitzero"`
	// Header is that of the followed log's previous table.
	Header string `json:"header,omitempty"`
	// Rotations is the number of the followed file that Last refers to. Ids derive from it, too.
	Rotations uint64 `json:"rotations,omitempty"`

	Sealed     uint64 `json:"sealed"`
	Duplicates uint64 `json:"duplicates"`
	Refused    uint64 `json:"refused"`
	// Waiting counts the refused events that became requests for approval.
	Waiting uint64 `json:"waiting,omitempty"`
	// Erased counts the events that were recorded before, and whose payloads are gone.
	Erased uint64 `json:"erased,omitempty"`
	// Queued counts the events that an agent accepted, and that weren't in the chain then.
	Queued uint64 `json:"queued,omitempty"`

	// Unreadable counts the records of a followed log that became FAMILY.unreadable events. Unrecorded has
	// those events that the cluster refused.
	Unreadable uint64       `json:"unreadable,omitempty"`
	Unrecorded []unrecorded `json:"unrecorded,omitempty"`

	// Reached is the position after the newest entry that has an answered event. Earlier releases didn't record it.
	Reached client.Position `json:"reached,omitzero"`

	path string // "" keeps nothing
}

// sameFlags is the remedy if the flags don't fit a state file.
const sameFlags = "use the same flags; a new state file is for another input, since it would record this one again"

// openRun begins a run, or reads the one that --resume names.
func openRun(f *submitFlags) (*runState, error) {
	fresh := &runState{
		Format:    runFormat,
		Run:       cmp.Or(f.run, ulid.Make().String()),
		Workspace: f.workspace,
		Source:    f.source,
		Kind:      f.kind,
		Payloads:  f.payloads,
		Shares:    !f.ownSource,
		Raw:       f.raw,
		path:      f.resume,
	}
	if f.follow {
		fresh.Follow = new(logfollow.State)
	}
	if f.resume == "" {
		return fresh, nil
	}
	b, err := smallfile.Read(f.resume, maxRunState)
	if errors.Is(err, fs.ErrNotExist) {
		// The name must be on disk before the first event: ids derive from it.
		if err := fresh.save(); err != nil {
			return nil, cli.Misuse(cli.CodeFile, "", err)
		}
		return fresh, nil
	}
	if err != nil {
		return nil, cli.Misuse(cli.CodeFile, "", fmt.Errorf("read --resume: %w", err))
	}
	s := &runState{path: f.resume}
	if err := json.Unmarshal(b, s); err != nil || s.Format != runFormat || s.Run == "" {
		return nil, cli.Usagef("--resume %s is not a state file of `exonode submit`: give the file of an earlier run, or a new name", f.resume)
	}
	if f.run != "" && f.run != s.Run {
		return nil, cli.Usagef("--resume %s belongs to run %s, not %s", f.resume, s.Run, f.run)
	}
	if !f.ownSource && strings.HasPrefix(s.Source, "exonode-cli:") { // a container has a new name each time
		f.source = s.Source
	}
	if !continuesWorkspace(s.Workspace, f.workspace) || s.Source != f.source || s.Kind != f.kind || s.Payloads != f.payloads {
		return nil, cli.Usagef("--resume %s was begun with --workspace %q --source %q --kind %q --data-lines=%t: "+sameFlags,
			f.resume, s.Workspace, s.Source, s.Kind, s.Payloads)
	}
	if s.Workspace == cli.EmptyWorkspace {
		s.Workspace = f.workspace
	}
	if s.Done == 0 && s.Raw != f.raw && s.Raw.On && f.raw.On { // the run may have ended by asking for a flag
		s.Raw = f.raw
		s.Syntax = ""
	}
	if s.Raw != f.raw || (s.Follow != nil) != f.follow {
		begun, _ := json.Marshal(s.Raw) // can't fail for strings
		return nil, cli.Usagef("--resume %s was begun with --follow=%t and the mapping %s: "+sameFlags, f.resume, s.Follow != nil, begun)
	}
	return s, nil
}

// answered records that an event needs no further attempt.
func (s *runState) answered(h *inputRecord) {
	at := h.at()
	id := h.id()
	s.Done++
	s.Equal.add(h)
	s.Last = at
	s.LastID = id
	if s.Follow != nil {
		s.Follow.Current.Last = at
		s.Follow.Current.LastID = id
	}
}

// checkHistory returns an error if the chain has lost events that the run counts as done. Otherwise, it
// extends Reached to a size. Agents and clusters that are down can't tell, so the next call checks again.
func (s *runState) checkHistory(ctx context.Context, r client.Reader, size uint64) error {
	if s.path == "" {
		return nil
	}
	head, err := r.Continues(ctx, s.Reached)
	if api.CodeOf(err) == api.Precondition {
		return fmt.Errorf("the chain may lack events that --resume %s counts as done: %s", s.path, api.AsError(err).Message)
	}
	if err == nil && head.Size > 0 {
		s.Reached.Chain = head.Chain
		s.Reached.Epoch = head.Epoch
	}
	if s.Reached.Chain != (chain.ID{}) {
		s.Reached.Next = max(s.Reached.Next, size)
	}
	return nil
}

// stream names the input that ids derive from.
func (s *runState) stream() string {
	if s.Rotations == 0 {
		return s.Run
	}
	return fmt.Sprintf("%s/%d", s.Run, s.Rotations)
}

// linesToSkip returns how many answered lines will be read again.
func (s *runState) linesToSkip() uint64 {
	switch {
	case s.Last.Line > 0:
		return 1
	case s.Rotations > 0, s.path == "":
		return 0
	}
	return s.Done
}

// save replaces the file.
func (s *runState) save() error {
	if s.path == "" {
		return nil
	}
	b, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return outfile.WriteBytes(context.Background(), s.path, 0o600, append(b, '\n'))
}
