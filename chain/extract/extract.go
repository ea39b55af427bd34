// Package extract writes and verifies extracts: chosen entries of a chain, with a proof against one checkpoint.
// docs/FORMAT.md specifies the file. Nodes and reports write extracts; commands and the verifier for browsers read them.
//
// Both directions are streamed. The checkpoint comes last, so that a writer can still add the redaction of a payload that
// disappeared while it was writing. The package must not know who may see an entry, and does no I/O of its own.
package extract

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
)

// Format is the member "format" of an extract's first line.
const Format = "exonode-extract/1"

// namesFormat replaces Format if Info.ErasableNames is set. It has the same rules.
const namesFormat = Format + "+names"

// stepsSuffix ends the format if Info.WithSteps is set. Such an extract may always have erasable names.
const stepsSuffix = "+steps"

var formats = []string{Format, namesFormat, Format + stepsSuffix, CompleteFormat, CompleteFormat + stepsSuffix, ExpiryFormat}

// StartSize is how many bytes Begins needs.
const StartSize = 128

// Begins reports whether a text is meant as an extract, even if it has another version or was reformatted.
func Begins(text []byte) bool {
	start := text[:min(len(text), StartSize)]
	compact := bytes.Join(bytes.Fields(start), nil)
	return bytes.Contains(compact, []byte(`"format":"exonode-extract/`))
}

// A verifier's error wraps one of these, ErrExpected, ErrMemory, chain.ErrProof, or an error of checkpoint.Policy.Verify, unless reading failed.
var (
	// ErrFormat means that the file is no extract, or was cut off or reformatted. Get it again.
	ErrFormat = errors.New("not an intact extract")
	// ErrEntry means that an entry was changed, or that a claim about the entries is false.
	ErrEntry = errors.New("the extract was altered")
	// ErrPrevious means that the extract doesn't continue the previous one.
	ErrPrevious = errors.New("the extract does not continue the previous one")
	// ErrMissing is the ErrPrevious of a log that has only grown: the extract lacks entries of the previous one.
	ErrMissing = fmt.Errorf("%w", ErrPrevious)
	// ErrLaterStart is the ErrMissing of an extract that claims to start after those entries. If the caller asked for
	// that start, it can set Options.AllowLaterStart.
	ErrLaterStart = fmt.Errorf("%w", ErrMissing)
)

// Selection is the exporter's claim about what it looked for.
type Selection struct {
	// From (inclusive) and To (exclusive) are the sequences that were searched.
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
	// Filter comes from Claim. If it is empty and Partial isn't set, the extract must have the whole range.
	Filter map[string]string `json:"filter,omitempty"`
	// Partial is set if the exporter may not see every entry that could match.
	Partial bool `json:"partial,omitempty"`
}

// TimeFilters are the names in a Filter that describe a period.
var TimeFilters = []string{"time_from", "time_to", "event_time_from", "event_time_to"}

// Claim returns the parameters of GET /v1/entries as a Filter: in valid UTF-8, and with times that sort as texts.
func Claim(parameters map[string]string) map[string]string {
	filter := make(map[string]string)
	for name, value := range parameters {
		if t, err := time.Parse(time.RFC3339, value); err == nil && slices.Contains(TimeFilters, name) {
			value = entryjson.Time(t.UnixNano())
		}
		filter[name] = strings.ToValidUTF8(value, "\ufffd")
	}
	return filter
}

// Info is the first line of an extract.
type Info struct {
	Chain     chain.ID  `json:"chain"`
	Selection Selection `json:"selection"`
	// ErasableNames tells a Writer that envelopes may have names. Earlier verifiers then ask for an upgrade, instead of
	// calling those envelopes altered.
	ErasableNames bool `json:"-"`
	// WithSteps is set if the extract has an appendix. Release 0.4.0 refuses such an extract.
	WithSteps bool `json:"-"`
	// ProvesExpiry is set if the appendix may have shares of sweeps. It needs WithSteps. Release 0.5.0 refuses such an extract.
	ProvesExpiry bool `json:"-"`
}

// Marks are the exporter's claims about one entry.
type Marks struct {
	// Withheld says that the exporter left out the envelope that a redaction would delete.
	Withheld bool `json:"withheld,omitempty"`
	// Explains marks a redaction, sweep or loss that wasn't selected, but explains an absent payload. It also marks a tally, and a sweep's root.
	Explains bool `json:"explains,omitempty"`
}

// Consistency proves that an extract's tree extends an earlier one.
type Consistency struct {
	Size  uint64     `json:"size"`
	Root  chain.Hash `json:"root"`
	Proof Hashes     `json:"proof,omitempty"`
}

type firstLine struct {
	Format string `json:"format"`
	Info
	Complete *Complete `json:"complete,omitempty"`
}

type entryLine struct {
	Sequence uint64 `json:"sequence"`
	Gap      Hashes `json:"gap,omitempty"`
	Header   []byte `json:"header"`
	Envelope []byte `json:"envelope,omitempty"`
	Beside   []byte `json:"beside,omitempty"`
	Marks
	View json.RawMessage `json:"entry,omitempty"`
}

type lastLine struct {
	Size       uint64       `json:"size"`
	Gap        Hashes       `json:"gap,omitempty"`
	Checkpoint string       `json:"checkpoint"`
	Previous   *Consistency `json:"previous,omitempty"`
}

// encode returns the only allowed form of a value, without a newline.
func encode(v any) ([]byte, error) {
	var buf bytes.Buffer
	enc := json.NewEncoder(&buf)
	enc.SetEscapeHTML(false)
	err := enc.Encode(v)
	return bytes.TrimSuffix(buf.Bytes(), []byte("\n")), err
}
