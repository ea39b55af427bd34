package ledger

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/archive"
	"github.com/exonode/exonode/node/ledger/segments"
)

// halfEvicted returns a leader that has evicted its first segment. It may evict the second once widen is called.
func halfEvicted(t *testing.T) (m *member, widen func()) {
	m = newMember(t, nil, nil)
	m.archiver.Keep = 5000 - 100
	m.expect("", 607, false)
	return m, func() { m.archiver.Keep = 0 }
}

// rot flips a bit in the second block of the first pack's object, and leaves its tag as it is.
func (m *member) rot(suffix string) (name string) {
	name = m.bucket.names(suffix)[0]
	m.bucket.tags = map[string]string{name: m.bucket.objectOf(name).Tag}
	content := []byte(m.bucket.objects[name][0])
	content[len(content)*45/100] ^= 1
	m.bucket.objects[name] = []string{string(content)}
	ok(m.t, m.files.Reopen())
	return name
}

func (m *member) hasFaults(want string) {
	m.t.Helper()
	var got []string
	for _, f := range m.ArchiveUsage().Faults {
		got = append(got, fmt.Sprint(f.From, "-", f.To, map[bool]string{true: " headers"}[f.Headers], map[bool]string{true: " erased"}[f.Erased], map[bool]string{true: " local"}[f.Local]))
	}
	if strings.Join(got, ", ") != want {
		m.t.Fatalf("the faults are %q, want %q", got, want)
	}
}

// refill supplies records, unless they are nil.
func (m *member) refill(records []chain.Record, erased bool) archive.Refilled {
	m.t.Helper()
	request := archive.Refill{Current: func(context.Context) bool { return true }, Erased: erased}
	if records != nil {
		request.Supplied, request.Supply = segments.Range{To: 1500}, func(seq uint64) (chain.Record, error) { return records[seq], nil }
	}
	result, err := m.archiver.Refill(m.t.Context(), request)
	ok(m.t, err)
	m.files.AwaitPlans()
	return result
}

// TestFailedCheckStopsEviction damages an evicted object silently. Each way of finding that must have the same effect.
func TestFailedCheckStopsEviction(t *testing.T) {
	for name, find := range map[string]func(*member){
		"a read":      func(m *member) { _, _ = m.Record(300) },
		"a redaction": func(m *member) { m.redact(10) },
		"the scrub": func(m *member) {
			if result, err := m.archiver.Scrub(m.t.Context(), 9, func() error { return nil }); err != nil || result != (archive.Scrubbed{Read: 1500}) {
				m.t.Errorf("the scrub gave %+v, %v", result, err)
			}
		},
		"another node": func(m *member) {
			m.archiver.Others = func(context.Context) (bool, []segments.Range) { return true, []segments.Range{{From: 256, To: 512}} }
		},
	} {
		if testing.Short() && name != "the scrub" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			m, widen := halfEvicted(t)
			object, erasing := m.rot(".payloads"), name == "a redaction"
			find(m)
			m.files.AwaitPlans()
			widen()
			m.expect("object: "+object, 607, erasing)
			m.hasFaults("256-512")

			// Neither an outage nor a restart ends the disagreement.
			m.bucket.hook = func(string) error { return errors.New("connection refused") }
			m.expect("object: "+object, 607, erasing)
			m = m.join(m.bucket)
			m.expect("object: ", 607, erasing)
			m.bucket.hook = nil
			m.expect("object: "+object, 607, erasing)

			// Voters that replay the chain make no checkpoint final until the payloads are back.
			m.bucket.tags = nil
			m.hold()
			m.archiver.Finalize = func(context.Context, uint64) error { return errors.New("the replay waits") }
			if result := m.refill(m.unredacted, false); result.Entries != 607 || result.Failure != nil || len(result.Faults) > 0 {
				t.Errorf("the refill gave %+v", result)
			}
			m.archiver.Finalize = nil
			m.expect("", 1500, false)
			m.readsAll()
			m.hasRightObjects()
		})
	}
}

// TestDisputeStopsEviction has another node report a fault that this one can't find.
func TestDisputeStopsEviction(t *testing.T) {
	m, widen := halfEvicted(t)
	disputed := true
	m.archiver.Others = func(context.Context) (bool, []segments.Range) { return disputed, nil }
	widen()
	m.expect("", 607, false)
	disputed = false
	m.expect("", 1500, false)
}

func TestRoutineScrubsTakeTurns(t *testing.T) {
	m := newMember(t, nil, nil)
	m.expect("", 1500, false)
	var read uint64
	for range 2 {
		result, err := m.archiver.Scrub(t.Context(), 1, func() error { return nil })
		ok(t, err)
		if result.Read+result.Skipped != 1500 || result.Skipped == 0 {
			t.Errorf("the scrub gave %+v", result)
		}
		read += result.Read
	}
	m.leads = false
	if result, _ := m.archiver.Scrub(t.Context(), 9, nil); read != 1500 || result != (archive.Scrubbed{Skipped: 1500}) {
		t.Errorf("the leader has read %d entries, and a follower's scrub gave %+v", read, result)
	}
}

// TestRefillEmptiedArchive tries wrong copies first. The right one is older than a redaction and a sweep.
func TestRefillEmptiedArchive(t *testing.T) {
	m, widen := halfEvicted(t)
	m.redact(10)
	m.expect("", 607, false)
	clear(m.bucket.objects)
	m.expire("agent.*", 100)
	widen()
	m.unchanged(func() { m.expect("if it is a share, mount it", 607, true) })
	m.hasFaults("0-607 headers, 607-1500 headers local")
	for _, m.leads = range []bool{false, true} { // only its own share may be missing
		request := archive.Refill{Current: func(context.Context) bool { return true }, Elsewhere: func(context.Context) bool { return m.leads }}
		m.unchanged(func() {
			if _, err := m.archiver.Refill(t.Context(), request); err == nil {
				t.Errorf("leads: %t; the node has claimed its bare mount point", m.leads)
			}
		})
	}
	if result := m.refill(nil, false); result.Entries != 893 || len(result.Faults) != 1 {
		t.Errorf("the refill from the disk gave %+v", result)
	}
	m.expect("object: ", 607, true)
	other := newVictim(t, 602, nil)
	for why, change := range map[string]func([]chain.Record){
		"not those of this chain":       func(r []chain.Record) { copy(r, other.unredacted) },
		"does not link":                 func(r []chain.Record) { r[400] = other.unredacted[400] },
		"does not match its own header": func(r []chain.Record) { r[400].Envelope = r[401].Envelope },
		"entry 400 lacks its payload":   func(r []chain.Record) { r[400].Envelope = nil },
	} {
		records := slices.Clone(m.unredacted)
		change(records)
		m.unchanged(func() {
			if result := m.refill(records, false); result.Entries != 0 || result.Failure == nil || !strings.Contains(result.Failure.Error(), why) {
				t.Errorf("want %q, but the refill gave %+v", why, result)
			}
		})
	}
	m.refill(m.unredacted, false)
	m.hasRightObjects() // not even for a moment did the archive have an erased payload
	m.expect("", 1500, false)
	m.readsAll()
}

// TestErasedElsewhere recovers a cluster from a disk that has missed two redactions. One is repeated, and one undone.
func TestErasedElsewhere(t *testing.T) {
	for _, window := range []archive.Window{{}, {Bytes: 1}} {
		lost, m := newMember(t, nil, nil), (*member)(nil)
		lost.sync()
		m = newMember(t, lost.bucket, nil)
		m.archiver.Window = window
		m.sync()
		lost.redact(20)
		lost.redact(256) // the first entry of a block
		lost.sync()
		m.epoch = 1
		m.take()
		evicted, local := m.Usage().Archived.Entries, map[bool]string{true: " local"}[window.Bytes == 0]
		m.expect("object: ", evicted, false)
		m.hasFaults("20-21 erased" + local + ", 256-257 erased" + local)
		if r, err := m.Reader(segments.AllowErased(t.Context()), ReachArchive).Record(20); err != nil || (r.Envelope == nil) != (evicted > 0) {
			t.Errorf("a replay reads %v, %v", r, err)
		}
		m.unchanged(func() { m.refill(m.unredacted, false) })
		m.redact(20)
		m.expect("object: ", evicted, true)
		m.hasFaults("256-257 erased" + local)
		// The refill reads the entry's neighbours from the old object, and must not judge its upload by those blocks.
		if result := m.refill(m.unredacted, true); result.Entries != 607 || result.Failure != nil || len(result.Faults) > 0 {
			t.Errorf("the refill gave %+v", result)
		}
		m.expect("", evicted, false)
		m.readsAll()
		m.hasRightObjects()
	}
}

// TestLostPayloads loses a block of payloads, two of which can't be erased.
func TestLostPayloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, widen := halfEvicted(t)
		keeper := newMember(t, m.bucket, nil)
		keeper.leads, keeper.archiver.Window = false, archive.Window{}
		keeper.sync()
		object := m.rot(".payloads")
		m.bucket.tags = nil
		widen()
		m.expect("object: ", 607, false)
		m.SetLosses(chain.Losses{{First: 256, Last: 399, Entry: 9000}})
		m.expect("object: ", 607, false)
		m.hasFaults("400-512")

		losses := chain.Losses{m.erasures.Losses()[0], {First: 400, Last: 511, Entry: 9001}}
		m.SetLosses(losses)
		m.bucket.objects[object] = append([]string{"perhaps the right one"}, m.bucket.objects[object]...)
		m.expect("may have what is recorded as lost", 607, false)
		m.bucket.objects[object] = m.bucket.objects[object][1:]
		<-time.After(time.Minute)
		m.expect("", 1500, false)
		m.redact(10)
		m.expect("", 1500, false)
		for seq, want := range m.want[:607] {
			r, err := m.Record(uint64(seq))
			lost, isLost := errors.AsType[*chain.LostError](err)
			if seq >= 256 && seq < 512 {
				want.Envelope, want.Beside = nil, nil
			}
			if h, _ := chain.DecodeHeader(want.Header); seq >= 256 && h.Workspace == systemWorkspace {
				if !isLost || lost.Loss.Entry != 9000 {
					t.Errorf("entry %d: %v", seq, err)
				}
			} else if err != nil || string(r.Envelope) != string(want.Envelope) {
				t.Fatalf("entry %d is %v, %v", seq, r, err)
			}
		}

		// A loss erases nothing. A node that has the payloads keeps their segment.
		keeper.SetLosses(losses)
		keeper.redact(10)
		keeper.archiver.Window = archive.Window{Bytes: 1}
		<-time.After(time.Minute)
		keeper.expect("", 893, false)
		keeper.readsAll()
	})
}

// TestLossOfLocalEntries records a loss right after this node has verified the pack, and without its knowing of the damage.
func TestLossOfLocalEntries(t *testing.T) {
	m := newMember(t, nil, nil)
	m.archiver.Window = archive.Window{}
	m.expect("", 0, false)
	m.rot(".headers")
	m.SetLosses(chain.Losses{{Last: 606, Headers: true}})
	m.archiver.Window = archive.Window{Bytes: 1}
	m.expect("", 893, false)
	m.readsAll()
}

func TestLostHeaders(t *testing.T) {
	m, widen := halfEvicted(t)
	m.rot(".headers")
	m.bucket.tags = nil
	m.redact(10)
	widen()
	m.expect("object: ", 607, true)
	m.hasFaults("256-512 headers")
	m.SetLosses(chain.Losses{{First: 256, Last: 511, Headers: true}})
	m.expect("move it out of the archive", 1500, true)
	if _, err := m.Header(300); !errors.As(err, new(*chain.LostError)) {
		t.Errorf("the read of a lost header gave %v", err)
	}
	h, _ := chain.DecodeHeader(m.want[600].Header)
	for r, err := range m.Scan(chain.Filter{TimeFrom: h.Time}, 0, 601, false) {
		if err != nil || r.Sequence != 600 {
			t.Errorf("a search by a later time gave entry %d, %v", r.Sequence, err)
		}
	}
	m.files.AwaitPlans()
	delete(m.bucket.objects, m.bucket.names(".payloads")[0])
	m.expect("object: ", 1500, true)
	m.hasFaults("0-607")
	m.SetLosses(append(m.erasures.Losses(), chain.Loss{Last: 606}))
	m.expect("", 1500, false)
}

// TestRedactionOfLostHeaders loses a block that has two requests, and five permanent entries.
func TestRedactionOfLostHeaders(t *testing.T) {
	m, _ := halfEvicted(t)
	m.rot(".headers")
	_, err := m.Patient().StagedHeader(300)
	if fault, is := errors.AsType[*segments.ArchiveError](err); !is || !fault.Wrong() {
		t.Fatalf("the read of a lost header gave %v", err)
	}
	var requests, refused int
	for _, record := range m.want[256:512] {
		h, err := chain.DecodeHeader(record.Header)
		ok(t, err)
		want := chain.Redaction{Sequence: h.Sequence, Beside: h.Kind == escalateKind}
		got, err := m.RedactionOf(h.Sequence)
		if permanent := h.Workspace == systemWorkspace && !want.Beside; permanent && err != nil {
			refused++
		} else if err != nil || got != want {
			t.Errorf("got %+v, %v, want %+v", got, err, want)
		}
		if want.Beside {
			requests++
		}
	}
	if requests != 2 || refused != 5 {
		t.Errorf("the block has %d requests, and %d entries were refused", requests, refused)
	}
	if _, err := m.RedactionOf(m.Meta().Head.Size); !errors.Is(err, chain.ErrNotFound) {
		t.Errorf("beyond the head: %v", err)
	}
}
