package sim

import (
	"bytes"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger"
)

// This file reports a fork that nothing can excuse. Its consequences would hide the cause, so the run ends early.

// stopsForked ends the line that a node logs when it stops as forked.
const stopsForked = "; it stops serving"

// unexpectedFork is part of each problem about such a fork.
const unexpectedFork = "unexpected fork: "

// noteFork is called with the line that a node logs when it stops as forked.
func (c *cluster) noteFork(name string, r slog.Record) {
	c.seen.forked.Store(true)
	if !c.forbidsForks {
		return
	}
	text := strings.TrimSuffix(r.Message, stopsForked)
	for a := range r.Attrs {
		if a.Key == "error" {
			text += ": " + a.Value.String()
		}
	}
	c.problem("%s%s stops: %s", unexpectedFork, name, text)
}

// forkedUnexpectedly reports whether the run has failed because of a fork.
func (c *cluster) forkedUnexpectedly() bool { return c.forbidsForks && c.seen.forked.Load() }

// locateFork makes the first entry in which the disks differ the first problem. All nodes must be down.
func (c *cluster) locateFork() {
	var chains []storedChain
	for _, m := range c.members() {
		chains = append(chains, storedChain{m.name, m.readHeaders()})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.problems = slices.Insert(c.problems, 0, unexpectedFork+firstDifference(chains))
}

// storedChain has the headers on a machine's disk.
type storedChain struct {
	machine string
	headers [][]byte
}

// readHeaders returns a stopped node's headers, up to the first one that it can't read.
func (m *machine) readHeaders() (headers [][]byte) {
	store, err := ledger.OpenReadOnly(m.dirOf(m.lives)+"/ledger", ledger.Options{FS: m.disk.files, CacheBytes: 1 << 20, MemTableBytes: 256 << 10})
	if err != nil {
		return nil
	}
	defer store.Close()
	for rec, err := range store.Scan(chain.Filter{}, 0, store.Meta().Head.Size, false) {
		if err != nil {
			break
		}
		headers = append(headers, bytes.Clone(rec.Header))
	}
	return headers
}

// firstDifference says what each chain has at the first sequence at which two of them differ.
func firstDifference(chains []storedChain) string {
	for seq := 0; ; seq++ {
		chains = slices.DeleteFunc(chains, func(c storedChain) bool { return len(c.headers) <= seq })
		if len(chains) < 2 {
			return "no two disks differ in a header, so look for a wrong root or a false alarm"
		}
		differs := func(c storedChain) bool { return !bytes.Equal(c.headers[seq], chains[0].headers[seq]) }
		if !slices.ContainsFunc(chains, differs) {
			continue
		}
		text := fmt.Sprintf("the disks first differ in entry %d", seq)
		for _, c := range chains {
			text += fmt.Sprintf("\n  %s has %s", c.machine, describeHeader(c.headers[seq]))
		}
		return text
	}
}

// describeHeader names an event as the timeline does.
func describeHeader(header []byte) string {
	h, err := chain.DecodeHeader(header)
	if err != nil {
		return fmt.Sprint("a malformed header: ", err)
	}
	event := path.Join(h.Workspace, h.Source, h.ID)
	stamped := time.Unix(0, h.Time).Sub(bubbleBegins)
	return fmt.Sprintf("%s, stamped at %v, with hash %.12s", event, stamped, chain.HeaderHash(header).String())
}
