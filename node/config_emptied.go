package node

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/fields"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/node/journal"
)

// listFile is a followed file that a node can start without. An empty one is a mistake if it had items before, as after a
// template that failed. A running node knows that, and a starting node learns it from the chain. It doesn't refuse to
// start, since the same mistake on every node would stop the ledger.
type listFile struct {
	flag string
	// prefix begins the line of each item in boot.config.
	prefix string
	// warning and hint are for the log.
	warning, hint string
}

var allListFiles = []listFile{
	{"--forward", "forward ", "the --forward file has become empty, so this node delivers to no destination", "restore the file, or write {} to have no destinations"},
	{"--hooks", "hook ", "the --hooks file has become empty, so this node refuses all webhooks", "restore the file, or write {} to have no hooks"},
}

func (l listFile) isEmpty(settings []string) bool {
	return slices.Contains(settings, reread.Empty(l.flag).Name)
}

func (l listFile) hasItems(settings []string) bool {
	return slices.ContainsFunc(settings, func(s string) bool { return strings.HasPrefix(s, l.prefix) })
}

// listState is what a node knows of a listFile.
type listState struct {
	empty bool
	// hadItems describes the last content that wasn't empty, once known is set.
	hadItems, known bool
}

func (s listState) emptied() bool { return s.empty && s.hadItems }

// emptiedFiles tracks which list files have become empty. Safe for concurrent use.
type emptiedFiles struct {
	log *slog.Logger

	mu     sync.Mutex // guards states
	states map[listFile]listState
}

// update changes a file's state, and warns if the file then counts as emptied.
func (e *emptiedFiles) update(l listFile, change func(*listState)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	old := e.states[l]
	next := old
	change(&next)
	e.states[l] = next
	if next.emptied() && !old.emptied() {
		e.log.Warn(l.warning, "hint", l.hint)
	}
}

func (e *emptiedFiles) state(l listFile) listState {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.states[l]
}

// follow takes note of the settings in use.
func (e *emptiedFiles) follow(settings []string) {
	for _, l := range allListFiles {
		e.update(l, func(s *listState) {
			s.empty = l.isEmpty(settings)
			if !s.empty {
				s.hadItems = l.hasItems(settings)
				s.known = true
			}
		})
	}
}

// findEmptiedFiles asks the chain about the files that have been empty since the start.
func (s *storage) findEmptiedFiles(ctx context.Context) error {
	for _, l := range allListFiles {
		if s.emptied.state(l).known {
			continue
		}
		had := s.hadItems(ctx, l)
		s.emptied.update(l, func(state *listState) {
			if !state.known {
				state.hadItems = had
			}
		})
	}
	return nil
}

// hadItems reports whether a file had items when it last wasn't empty. If this node has no such record, as after a
// replacement or a restore, the newest of another node counts.
func (s *storage) hadItems(ctx context.Context, l listFile) bool {
	var others []bool
	for b := range s.recentConfigs(ctx) {
		payload := fields.Read(b)
		sources := fields.Texts[string](payload, "sources")
		id := payload.Text("node_id") // a shortened entry has none
		if id == "" || len(sources) == 0 || l.isEmpty(sources) {
			continue
		}
		if id == s.id {
			return l.hasItems(sources)
		}
		others = append(others, l.hasItems(sources))
	}
	return len(others) > 0 && others[0]
}

// configsSearched limits recentConfigs, since each start searches them all for a file that has always been empty.
const configsSearched = 1000

// recentConfigs yields the payloads of boot.config, newest first. It begins with those that are still in the outbox, and
// ends at an entry that can't be read.
func (s *storage) recentConfigs(ctx context.Context) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var waiting [][]byte
		for item := range s.journal.Outbox.Items(0) { // Drain reports errors
			var n journal.Note
			if json.Unmarshal(item.Data, &n) == nil && n.Kind == catalog.KindBootConfig {
				waiting = append(waiting, n.Payload)
			}
		}
		for _, payload := range slices.Backward(waiting) {
			if !yield(payload) {
				return
			}
		}
		searched := 0
		filter := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindBootConfig}
		for r, err := range s.read(ctx).Scan(filter, 0, s.head().Size, true) {
			searched++
			if err != nil || searched > configsSearched {
				return
			}
			envelope, _ := chain.DecodeEnvelope(r.Envelope) // a redacted entry has no payload
			if !yield(envelope.Payload) {
				return
			}
		}
	}
}

// unusableFiles returns the flags whose files have a change that the node can't use, now or at its next start. The reasons
// stay in the log, since they can quote the files.
func (p *process) unusableFiles() (flags []string) {
	refused := make(map[string]bool)
	if file := p.cfg.ForwardFile; file != nil {
		refused["--forward"] = file.Unusable()
	}
	if file := p.cfg.API.HookFile; file != nil {
		_, problem := file.State()
		refused["--hooks"] = problem != nil
	}
	for _, l := range allListFiles {
		if refused[l.flag] || p.emptied.state(l).emptied() {
			flags = append(flags, l.flag)
		}
	}
	flags = append(flags, p.cfg.Files.UnusableFlags()...)
	for _, flag := range *cmp.Or(p.unfit.Load(), new([]string)) {
		if !slices.Contains(flags, flag) {
			flags = append(flags, flag)
		}
	}
	return flags
}
