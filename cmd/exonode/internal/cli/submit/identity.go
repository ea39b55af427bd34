package submit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
)

// sharedSource is the default source of records whose ID means the same on every machine. It begins like a host's, so that
// conditions on that prefix apply, but no host has that name.
const sharedSource = "exonode-cli:/import"

// identify gives a record the key by which every import knows it. Its local key has the run's source and the ID from
// id-from, which may depend on the machine and the file.
func (r *linesRun) identify(h *inputRecord) {
	h.local = h.Event.Key()
	if h.Err != nil {
		return
	}
	if h.Identity.Own != "" {
		h.Event.ID = h.Identity.ID
	}
	// An earlier release's state file may be one of many whose machines use the same IDs for different records.
	shared := r.state.Shares || !r.f.ownSource && h.Identity.ByContent
	if h.Identity.Portable && shared {
		h.Event.Source = sharedSource
	}
}

// equalLines counts the equal lines among adjacent ones that have the same own ID, as those of an event of auditd do.
type equalLines struct {
	Own    string         `json:"own,omitempty"`
	Counts map[string]int `json:"counts,omitempty"`
}

// add counts a record, and returns the suffix that tells its ID from those of its predecessors.
func (e *equalLines) add(h *inputRecord) string {
	id := &h.Identity
	if id.Own == "" || !id.ByPlace {
		return ""
	}
	if e.Own != id.Own || e.Counts == nil {
		*e = equalLines{id.Own, make(map[string]int)}
	}
	e.Counts[id.ID]++
	return suffix(e.Counts[id.ID])
}

// suffix returns what the nth of several equal IDs gets.
func suffix(n int) string {
	if n == 1 {
		return ""
	}
	return fmt.Sprintf("/%d", n)
}

// rights is what the caller may do.
type rights struct {
	relay   bool
	submits []gates.Scope
}

// learnRights asks the cluster for the caller's rights, if the records may have IDs.
func (r *linesRun) learnRights(ctx context.Context) error {
	if r.mapping == nil || r.mapping.File().IDFrom == "" {
		return nil
	}
	me, err := r.c.At(client.Stale).WhoAmI(ctx)
	if err != nil && api.CodeOf(err) != api.Unimplemented {
		return err
	}
	r.rights = &rights{relay: err != nil}
	if r.rights.relay && !r.f.ownSource {
		r.a.Note("through a relay, records get this host's source, so they don't match those that were imported directly or on other hosts; for records that this host has never imported, pass `--source %s`", sharedSource)
	}
	if me.Open {
		r.rights.submits = []gates.Scope{{}}
	}
	for _, g := range me.Grants {
		if scope, err := gates.ParseScope(g.Scope); err == nil && g.Role == string(gates.Submitter) {
			r.rights.submits = append(r.rights.submits, scope)
		}
	}
	return nil
}

// mayRead reports whether the caller may read entries. The chain would record a read without that right as refused.
func (r *linesRun) mayRead(ctx context.Context) bool {
	if r.reads != nil {
		return *r.reads
	}
	ctx, cancel := context.WithTimeout(ctx, r.a.Timeout)
	defer cancel()
	me, err := r.c.At(client.Stale).WhoAmI(ctx)
	if unanswered(err) { // ask again next time
		return false
	}
	reads := func(g client.Grant) bool { return g.Role == string(gates.Reader) || g.Role == string(gates.Auditor) }
	r.reads = new(me.Open || slices.ContainsFunc(me.Grants, reads))
	return *r.reads
}

func (g *rights) allow(ev *chain.Event, source string) bool {
	want := gates.Scope{Workspace: ev.Workspace, Kind: ev.Kind, Source: source}
	return slices.ContainsFunc(g.submits, func(s gates.Scope) bool { return s.Covers(want) })
}

// errNoProbe takes the place of a probe for a record that needs none.
var errNoProbe = errors.New("no probe")

// probe returns an event that asks whether a record's local key is taken, which needs no right to read. It can't become an
// entry, since no chain has its cause. Nodes look at the key first, so only a free key gets the refusal of that cause.
func (r *linesRun) probe(h *inputRecord) (chain.Event, error) {
	ev := &h.Event
	if h.Err != nil {
		return chain.Event{}, errNoProbe
	}
	if r.rights.relay { // it would keep each probe as a refused event
		if h.local.Source != sharedSource { // no earlier release has used that source
			ev.Source = h.local.Source
			ev.ID = h.local.ID
		}
		return chain.Event{}, errNoProbe
	}
	if !r.rights.allow(ev, ev.Source) {
		ev.Source = h.local.Source
	}
	if ev.Key() == h.local || !r.rights.allow(ev, h.local.Source) {
		return chain.Event{}, errNoProbe
	}
	probe := *ev
	probe.Source = h.local.Source
	probe.ID = h.local.ID
	probe.Causes = []uint64{intake.ProbeCause}
	r.sign(&probe)
	return probe, nil
}

// keyIsFree reports whether the answer to a probe is the refusal of its cause.
func keyIsFree(answer error) bool {
	e, _ := errors.AsType[*api.Error](answer)
	return e != nil && e.Code == api.BadField && e.Field == "causes"
}

// probeLocalKeys yields the records in order, with their local keys unless those are known to be free. Earlier releases, hooks and
// imports through a relay record under those keys. The probes have a pump of their own, which runs ahead.
func (r *linesRun) probeLocalKeys(ctx context.Context, records iter.Seq2[inputRecord, error]) iter.Seq2[inputRecord, error] {
	if r.rights == nil {
		return records
	}
	type record struct {
		inputRecord
		err error
	}
	const window = 4096
	return func(yield func(inputRecord, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		asked := make(chan *record, 2*window)
		answered := make(chan *record, window)
		probes := func(yield func(chain.Event, error) bool) {
			for h, err := range records {
				probe := chain.Event{}
				probeErr := errNoProbe
				if err == nil {
					probe, probeErr = r.probe(&h)
				}
				asked <- &record{h, err}
				if !yield(probe, probeErr) {
					return
				}
			}
		}
		answer := func(_ uint64, _ client.Ack, err error) error {
			next := <-asked
			switch {
			case errors.Is(err, errNoProbe), keyIsFree(err): // the event keeps its key
			case unanswered(err):
				next.err = err
			default:
				next.Event.Source = next.local.Source
				next.Event.ID = next.local.ID
			}
			answered <- next
			return nil
		}
		go func() {
			defer close(answered)
			if _, err := r.c.Pump(ctx, probes, client.PumpOptions{Window: window, Acked: answer}); err != nil {
				answered <- &record{err: err}
			}
		}()
		for next := range answered {
			if !yield(next.inputRecord, next.err) {
				break
			}
		}
		cancel()
		for range answered { // until the pump has stopped reading
		}
	}
}

// maxCompared is the number of other forms after which a run trusts that its settings are those of the earlier import.
const maxCompared = 100

// duplicateInOtherForm takes the conflict of a record, which is a duplicate if a sealed entry has that record in another wrapper, or from another
// principal. An ID with the record's digest shows that without the entry. It remains a conflict if only the settings differ.
func (r *linesRun) duplicateInOtherForm(ctx context.Context, h *inputRecord, conflict error) (client.Ack, error) {
	ev := &h.Event
	repeats := h.Identity.ByContent
	ack := client.Ack{Key: ev.Key(), Sequence: api.AsError(conflict).Sequence, Duplicate: true}
	sealed := api.ReasonOf(conflict) == api.EventSealed
	trusted := sealed && repeats && r.otherForms >= maxCompared
	if !trusted && r.mayRead(ctx) {
		ctx, cancel := context.WithTimeout(ctx, r.a.Timeout)
		defer cancel()
		e, err := r.c.Get(ctx, ack.Sequence)
		isEvent := err == nil && e.Header.Workspace == ev.Workspace // a request is in another one
		if isEvent && e.Envelope == nil {
			return client.Ack{}, r.compareErased(h, &e.Header, conflict)
		}
		if err == nil && e.Envelope != nil && r.rights != nil {
			sealed = isEvent
			if samePayload(e.Envelope.Payload, ev.Payload) {
				repeats = h.hasFieldsOf(&e.Header)
			}
		}
	}
	if !sealed || !repeats {
		return client.Ack{}, conflict
	}
	r.otherForms++
	return ack, nil
}

// hasFieldsOf is sameFields for a record, as this release or the previous one maps it.
func (h *inputRecord) hasFieldsOf(entry *chain.Header) bool {
	former, _ := h.from.Former(h.Item)
	return sameFields(entry, &h.Event) || sameFields(entry, &former)
}

// sameFields reports whether an entry has the kind, subject, time and extensions of an event.
func sameFields(entry *chain.Header, ev *chain.Event) bool {
	return entry.Kind == ev.Kind && entry.Subject == ev.Subject && entry.ClientTime == ev.ClientTime &&
		chain.SameExtensions(entry.Extensions, ev.Extensions)
}

// samePayload reports whether two payloads differ at most in JSON's indentation, escapes and order of keys.
func samePayload(a, b []byte) bool {
	decode := func(text []byte) (value any) {
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		if !json.Valid(text) || d.Decode(&value) != nil {
			return text
		}
		return value
	}
	return reflect.DeepEqual(decode(a), decode(b))
}

// withConflictHint replaces the advice to use a new ID, which would record a record twice.
func (r *linesRun) withConflictHint(h *inputRecord, refusal error) error {
	code := api.CodeOf(refusal)
	idTaken := code == api.Conflict || code == api.NotComparable
	if r.mapping == nil && h.exported == nil || !idTaken || h.meetsErased {
		return refusal
	}
	e := *api.AsError(refusal)
	switch reason := api.ReasonOf(refusal); {
	case h.exported != nil:
		e.Hint = exportConflictHint(h, refusal)
	case reason == api.EventRefused:
		e.Hint = "the record was refused before, and its ID stays taken: once the policy allows it, import only such records with a new `--source`"
	case code == api.NotComparable:
		e.Hint = "an earlier import has recorded this record, and its payload is gone since: leave it out"
	case !h.Identity.ByContent && r.f.raw.IDFrom == "" && r.f.raw.Builtin != "" && cli.MappingFile(r.f.raw.Spec, "") == "":
		e.Hint = "an earlier import has submitted this record's ID, so leave it out: with the role reader, the command can tell a repeat in another form"
	case !h.Identity.ByContent:
		e.Hint = "if machines count their own IDs, import all of this machine's records, not only the refused ones, with a `--source` of its own; " +
			"otherwise an earlier import has submitted this ID, so keep the source: from another principal, a repeat is a duplicate only " +
			"once it is sealed, and if you may read it; a new source would record erased data again, so first ask a reader whether this is a repeat"
	case reason == api.EventSealed:
		e.Hint = "an earlier import has recorded this record with other settings, and an entry can't be changed: `exonode get` shows it"
	default:
		e.Hint = "an earlier import has submitted this record, but it may still await approval: see `exonode request list`"
	}
	return &e
}
