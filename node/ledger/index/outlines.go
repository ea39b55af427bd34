package index

import (
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Outlines passes the outlines of the entries [from, to) to visit, newest first. visit must not keep its argument.
// Outlines reads entries only if the search index lacks their section, and then leaves out those whose headers are
// recorded as lost.
func (r Reader) Outlines(from, to uint64, visit func(*seek.Outline)) error {
	size := r.index.store.Size()
	stored := r.index.summaries()
	var buffers [2][]int64
	for to = min(to, size); from < to; {
		if err := r.ctx.Err(); err != nil {
			return err
		}
		first := (to - 1) &^ placeMask
		part := span{max(from, first), to}
		s := section{reader: r, first: first, summary: stored.of(first / SectionSize)}
		if s.summary == nil && first+SectionSize > size {
			s.open = r.openSection(to)
		}
		var err error
		if s.summary == nil && s.open == nil {
			err = r.readOutlines(part, visit)
		} else {
			err = s.outlines(part, &buffers, visit)
		}
		if err != nil {
			return err
		}
		to = part.from
	}
	return nil
}

// outlines visits a part of the section, newest first.
func (s *section) outlines(part span, buffers *[2][]int64, visit func(*seek.Outline)) error {
	times, err := s.times(columnTime, buffers)
	if err != nil {
		return err
	}
	eventTimes, err := s.times(columnEventTime, buffers)
	if err != nil {
		return err
	}
	topics, err := s.names(columnTopic)
	if err != nil {
		return err
	}
	name, err := s.scopeNames()
	if err != nil {
		return err
	}
	var o seek.Outline
	for place := int(part.to-s.first) - 1; place >= int(part.from-s.first); place-- {
		o = seek.Outline{Time: times[place], EventTime: eventTimes[place]}
		if len(topics.value(place)) > 0 {
			if o.Topic, _, err = s.topic(place); err != nil {
				return err
			}
		}
		o.Sequence = s.first + uint64(place)
		o.Entry.Workspace = name(columnWorkspace, place)
		o.Entry.Kind = name(columnKind, place)
		o.Entry.Source = name(columnSource, place)
		visit(&o)
	}
	return nil
}

// scopeNames returns a function that gives an entry's workspace, kind or source without allocating.
func (s *section) scopeNames() (func(c column, place int) string, error) {
	var texts [columnSource + 1][]string
	for c := range columnSource + 1 {
		n, err := s.names(c)
		if err != nil {
			return nil, err
		}
		for _, value := range n.values {
			texts[c] = append(texts[c], string(value))
		}
	}
	return func(c column, place int) string { return texts[c][s.named[c].number(place)] }, nil
}

// readOutlines visits a part of a section that the index lacks, newest first.
func (r Reader) readOutlines(part span, visit func(*seek.Outline)) error {
	var list []seek.Outline
	for _, run := range withHeaders(part, r.index.erasures.Losses()) {
		err := r.eachHeader(run, func(record *chain.Record) error {
			o, err := r.outlineOf(record)
			list = append(list, o)
			return err
		})
		if err != nil {
			return err
		}
	}
	for i := range slices.Backward(list) {
		visit(&list[i])
	}
	return nil
}

// outlineOf returns the outline of a record that may have only its header.
func (r Reader) outlineOf(record *chain.Record) (seek.Outline, error) {
	h, err := r.index.decodeHeader(record.Sequence, record.Header)
	if err != nil {
		return seek.Outline{}, err
	}
	encoded, err := encodeTopic(&h, func() ([]byte, error) { return r.source.Part(h.Sequence, segments.Envelope) })
	if err != nil {
		return seek.Outline{}, err
	}
	topic, known := seek.DecodeTopic(h.Sequence, encoded)
	if !known {
		topic = seek.Topic{Sequence: h.Sequence, Entry: about.Own(&h).Scope()}
	}
	return seek.Outline{Topic: topic, Time: h.Time, EventTime: h.EventTime()}, nil
}

// withHeaders returns the runs of some entries whose headers aren't recorded as lost.
func withHeaders(entries span, losses chain.Losses) (runs []span) {
	for seq := entries.from; seq < entries.to; seq++ {
		if _, lost := losses.Of(seq, true); lost {
			continue
		}
		if last := len(runs) - 1; last >= 0 && runs[last].to == seq {
			runs[last].to++
		} else {
			runs = append(runs, span{seq, seq + 1})
		}
	}
	return runs
}
