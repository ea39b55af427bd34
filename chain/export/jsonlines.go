package export

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/internal/ordered"
)

// The JSON form has one object per line: first the info, then each entry with its exact bytes in
// base64 and its view, and finally the trailer.

type jsonInfo struct {
	Format string     `json:"format"`
	Chain  chain.ID   `json:"chain"`
	From   uint64     `json:"from"`
	To     uint64     `json:"to"`
	Start  *jsonStart `json:"start,omitempty"`
}

type jsonStart struct {
	Hash  chain.Hash `json:"hash"`
	Time  string     `json:"time"`
	Epoch uint64     `json:"epoch"`
	Edge  []byte     `json:"edge"`
}

type jsonTrailer struct {
	Size uint64     `json:"size"`
	Hash chain.Hash `json:"hash"`
	// Time is omitted if the chain is empty.
	Time string     `json:"time,omitempty"`
	Root chain.Hash `json:"root"`
}

type jsonEncoder struct{ buf bytes.Buffer }

func (e *jsonEncoder) line(v any) ([]byte, error) {
	e.buf.Reset()
	err := writeLine(&e.buf, v)
	return e.buf.Bytes(), err
}

// writeLine encodes v with a newline, without escaping characters for HTML.
func writeLine(buf *bytes.Buffer, v any) error {
	enc := json.NewEncoder(buf)
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

func (e *jsonEncoder) info(i *Info) ([]byte, error) {
	j := jsonInfo{Format: formatName, Chain: i.ChainID, From: i.From, To: i.To}
	if i.From > 0 {
		j.Start = &jsonStart{
			Hash: i.Start.Head.Hash, Time: entryjson.Time(i.Start.Head.Time), Epoch: i.Start.Epoch,
			Edge: appendEdge([]byte{}, i.Start.Tree),
		}
	}
	return e.line(&j)
}

func (e *jsonEncoder) record(r *chain.Record) ([]byte, error) {
	e.buf.Reset()
	writeParts(&e.buf, r)
	e.buf.WriteString(viewMember)
	if err := writeView(&e.buf, r); err != nil {
		return nil, err
	}
	e.buf.WriteString(lineEnd)
	return e.buf.Bytes(), nil
}

func (e *jsonEncoder) trailer(t *Trailer) ([]byte, error) {
	j := jsonTrailer{Size: t.Head.Size, Hash: t.Head.Hash, Root: t.Root}
	if t.Head.Size > 0 {
		j.Time = entryjson.Time(t.Head.Time)
	}
	return e.line(&j)
}

type jsonDecoder struct {
	r *bufio.Reader
	// unread counts the entries whose lines are still to be read. Other cores parse the lines in ahead. ready has the
	// results of the oldest job.
	unread uint64
	ahead  ordered.Queue[[]jsonResult]
	ready  []jsonResult
}

// jsonResult is what jsonDecoder.record returns for a line.
type jsonResult struct {
	record chain.Record
	err    error
}

// read returns the next line, with its newline.
func (d *jsonDecoder) read() (line []byte, _ error) {
	for {
		part, err := d.r.ReadSlice('\n')
		line = append(line, part...)
		switch {
		case len(line) > 4*MaxFrame:
			return nil, fmt.Errorf("%w: a line has more than %d bytes", ErrFormat, 4*MaxFrame)
		case err == io.EOF && len(line) > 0:
			return nil, fmt.Errorf("%w: the last line has no newline", ErrFormat)
		case !errors.Is(err, bufio.ErrBufferFull):
			return line, err
		}
	}
}

// line reads a line into v. The line must be identical to v's own encoding. This rejects unknown members, names in
// another case, other base64 for the same bytes, and extra white space.
func (d *jsonDecoder) line(v any) error {
	line, err := d.read()
	if err != nil {
		return err
	}
	if err := decodeLine(line, v); err != nil {
		return err
	}
	var again bytes.Buffer
	if err := writeLine(&again, v); err != nil {
		return fmt.Errorf("%w: %w", ErrFormat, err)
	}
	if !bytes.Equal(line, again.Bytes()) {
		return errNotCanonical
	}
	return nil
}

var errNotCanonical = fmt.Errorf("%w: a line is not in the canonical form", ErrFormat)

// decodeLine decodes a line into v, which must have a field for each member.
func decodeLine(line []byte, v any) error {
	dec := json.NewDecoder(bytes.NewReader(line))
	dec.DisallowUnknownFields()
	if err := dec.Decode(v); err != nil {
		return fmt.Errorf("%w: %w", ErrFormat, unexpected(err))
	}
	return nil
}

func (d *jsonDecoder) info() (Info, error) {
	var j jsonInfo
	if err := d.line(&j); err != nil {
		return Info{}, err
	}
	if j.Format != formatName {
		return Info{}, fmt.Errorf("%w: format is %q", ErrFormat, j.Format)
	}
	i := Info{ChainID: j.Chain, From: j.From, To: j.To}
	d.unread = j.To - j.From // NewReader rejects a negative range
	if (j.Start != nil) != (i.From > 0) {
		return Info{}, fmt.Errorf("%w: the start point and the first entry, %d, do not match", ErrFormat, i.From)
	}
	if j.Start == nil {
		return i, nil
	}
	t, err := parseTime(j.Start.Time)
	if err != nil {
		return Info{}, err
	}
	i.Start = &chain.Start{ChainID: j.Chain, Epoch: j.Start.Epoch, Head: chain.Head{Hash: j.Start.Hash, Time: t}}
	return i, openStart(&i, j.Start.Edge)
}

func (d *jsonDecoder) record() (chain.Record, error) {
	if len(d.ready) == 0 {
		for d.unread > 0 && !d.ahead.Full() {
			d.readAhead()
		}
		d.ready, _ = d.ahead.Next() // a Reader stops at the last entry, or at an error
	}
	next := d.ready[0]
	d.ready = d.ready[1:]
	return next.record, next.err
}

// readAhead reads the next lines, and starts to parse them.
func (d *jsonDecoder) readAhead() {
	var lines [][]byte
	var failed error
	size := 0
	for d.unread > 0 && len(lines) < ordered.JobItems && size < ordered.JobBytes {
		line, err := d.read()
		if err != nil {
			failed = err
			d.unread = 0
			break
		}
		lines = append(lines, line)
		size += len(line)
		d.unread--
	}
	d.ahead.Go(size, func() []jsonResult {
		var buf bytes.Buffer
		results := make([]jsonResult, len(lines), len(lines)+1)
		for i, line := range lines {
			results[i].record, results[i].err = parseRecord(line, &buf)
		}
		if failed != nil {
			results = append(results, jsonResult{err: failed})
		}
		return results
	})
}

func (d *jsonDecoder) trailer() (Trailer, error) {
	var j jsonTrailer
	if err := d.line(&j); err != nil {
		return Trailer{}, err
	}
	t := Trailer{Head: chain.Head{Size: j.Size, Hash: j.Hash}, Root: j.Root}
	if j.Size == 0 && j.Time == "" {
		return t, nil
	}
	var err error
	t.Head.Time, err = parseTime(j.Time)
	return t, err
}

func (d *jsonDecoder) end() error {
	if _, err := d.r.ReadByte(); err != io.EOF {
		return errors.Join(fmt.Errorf("%w: data after the trailer", ErrFormat), err)
	}
	return nil
}

// parseTime is the inverse of view.Time. It is stricter than time.Parse.
func parseTime(s string) (int64, error) {
	t, err := time.Parse(time.RFC3339Nano, s)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	n := t.UnixNano()
	if entryjson.Time(n) != s {
		return 0, fmt.Errorf("%w: time %q is not in the canonical form", ErrFormat, s)
	}
	return n, nil
}
