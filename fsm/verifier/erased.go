package verifier

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"sort"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/internal/files/outfile"
)

// erased remembers the entries that lack their payload. A chain is read only once, and the redaction that names such an
// entry comes later. The replay then checks that no hold or review covered the entry.
type erased struct {
	// rows has an erasedRow for each entry, in order. names has their texts, each once while known has room.
	rows, names spool
	known       map[string]uint64 // offsets in names
}

// erasedRow is an entry's sequence, time and emergency, and the offset and length of its names.
type erasedRow [5]uint64

const (
	erasedRowSize = 8 * len(erasedRow{})
	maxKnownNames = 1 << 14
)

// note remembers an entry if it lacks its payload.
func (x *erased) note(e *chain.Entry) error {
	h := &e.Header
	request := about.IsRequest(h)
	if e.Envelope != nil && (!request || e.Beside != nil) {
		return nil
	}
	subject, payload := heldBy(e)
	names := strings.Join([]string{h.Workspace, h.Source, h.Kind, string(payload), subject}, "\x00") // none contains a zero byte
	at, ok := x.known[names]
	if !ok {
		if x.known == nil || len(x.known) == maxKnownNames {
			x.known = make(map[string]uint64)
		}
		at = x.names.size()
		x.known[names] = x.names.size()
		if err := x.names.append([]byte(names)); err != nil {
			return err
		}
	}
	row := make([]byte, 0, erasedRowSize)
	for _, n := range (erasedRow{h.Sequence, uint64(h.Time), gates.BasisOf(h.Verdict).Emergency, at, uint64(len(names))}) {
		row = binary.LittleEndian.AppendUint64(row, n)
	}
	return x.rows.append(row)
}

// heldBy returns an entry's subject and a request's payload, both cut down to what holds depend on.
func heldBy(e *chain.Entry) (subject string, payload []byte) {
	event, _ := about.SubmittedIn(e) // an unknown event has no names, and so every hold selects it
	if about.IsRequest(&e.Header) && e.Envelope != nil {
		payload, _ = json.Marshal(map[string]string{"workspace": event.Workspace, "source": event.Source, "kind": event.Kind})
	}
	operation := event.Operation()
	switch {
	case event.IsCall():
		subject = gates.CallSubject(operation.Kind, "")
	case event.IsPermit():
		subject = gates.PermitSubject(operation.Workspace, operation.Kind, operation.Source, "")
	}
	return subject, payload
}

// header returns the fields of a noted entry that holds and reviews depend on, or nil if the entry has its payload.
func (x *erased) header(seq uint64) (_ *chain.Header, payload []byte, err error) {
	var row erasedRow
	i, found := sort.Find(int(x.rows.size()/uint64(erasedRowSize)), func(i int) int {
		if err == nil {
			row, err = x.row(i)
		}
		return cmp.Compare(seq, row[0])
	})
	if err == nil && found {
		row, err = x.row(i)
	}
	if err != nil || !found {
		return nil, nil, err
	}
	b := make([]byte, row[4])
	if err := x.names.read(b, row[3]); err != nil {
		return nil, nil, err
	}
	names := strings.SplitN(string(b), "\x00", 5)
	if names[3] != "" {
		payload = []byte(names[3])
	}
	return &chain.Header{
		Sequence: seq, Time: int64(row[1]), Verdict: &chain.Verdict{Emergency: row[2]},
		Workspace: names[0], Source: names[1], Kind: names[2], Subject: names[4],
	}, payload, nil
}

func (x *erased) row(i int) (row erasedRow, _ error) {
	var b [erasedRowSize]byte
	err := x.rows.read(b[:], uint64(i)*uint64(erasedRowSize))
	for k := range row {
		row[k] = binary.LittleEndian.Uint64(b[8*k:])
	}
	return row, err
}

func (x *erased) close() {
	x.rows.close()
	x.names.close()
}

// spoolMemory is how many bytes a spool keeps before it writes them to its file.
const spoolMemory = 4 << 20

// spool is a growing list of byte strings, in bounded memory.
type spool struct {
	file    *outfile.ScratchFile
	written uint64
	tail    []byte
}

func (s *spool) size() uint64 { return s.written + uint64(len(s.tail)) }

func (s *spool) append(b []byte) (err error) {
	s.tail = append(s.tail, b...)
	if len(s.tail) < spoolMemory {
		return nil
	}
	if s.file == nil {
		s.file, err = outfile.Scratch("")
	}
	if err == nil {
		_, err = s.file.Write(s.tail)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrTemporary, err)
	}
	s.written = s.size()
	s.tail = s.tail[:0]
	return nil
}

// read reads the bytes of one call of append.
func (s *spool) read(b []byte, at uint64) error {
	if at >= s.written {
		copy(b, s.tail[at-s.written:])
	} else if _, err := s.file.ReadAt(b, int64(at)); err != nil {
		return fmt.Errorf("%w: %w", ErrTemporary, err)
	}
	return nil
}

func (s *spool) close() {
	if s.file != nil {
		_ = s.file.Close()
	}
}
