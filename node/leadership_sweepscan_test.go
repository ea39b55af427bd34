package node

import (
	"errors"
	"iter"
	"testing"

	"github.com/exonode/exonode/chain"
)

// headerList is a chain of headers. Reading the one at broken fails.
type headerList struct {
	headers []chain.Header
	broken  uint64
}

func (l headerList) Scan(f chain.Filter, from, to uint64, _ bool) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		for _, h := range l.headers {
			if h.Sequence < from || h.Sequence >= to || !f.Match(&h) {
				continue
			}
			header, err := h.MarshalBinary()
			if h.Sequence == l.broken {
				err = errors.New("the archive is down")
			} else if err != nil {
				panic(err)
			}
			if !yield(chain.Record{Sequence: h.Sequence, Header: header}, err) {
				return
			}
		}
	}
}

func TestSweepsOnlyWhenDue(t *testing.T) {
	var list headerList
	for i, e := range [][3]string{{"a.x", "s"}, {"a.x", "held"}, {"b.x", "s"}, {"governance.call", "s", "a.x"}, {"a.x", "s"}} {
		list.headers = append(list.headers, chain.Header{
			Version: 1, Sequence: uint64(i + 1), Time: int64(i+1) * 10, Workspace: "w", Kind: e[0], Source: e[1], Subject: e[2], ID: "i", Principal: "p",
		})
	}
	sweep := func(before int64, held bool, open ...uint64) *chain.Sweep {
		s := &chain.Sweep{Size: 9, Clock: before + 100, Rules: []chain.Cutoff{{What: "a.*", Before: before}}, Open: open}
		if held {
			s.Holds = []chain.SweepHold{{Source: "held"}}
		}
		return s
	}
	shorter := sweep(15, true)
	shorter.Rules[0].What = "*"
	wider := sweep(35, true)
	wider.Rules[0].What = "*"
	for name, test := range map[string]struct {
		done, next *chain.Sweep
		broken     uint64
		want       bool
	}{
		"nothing is old enough":    {nil, sweep(10, true), 0, false},
		"the first payload":        {nil, sweep(11, true), 0, true},
		"only held and other ones": {sweep(11, true), sweep(35, true), 0, false},
		"an unreadable entry":      {sweep(11, true), sweep(35, true), 2, true},
		"a call's arguments":       {sweep(35, true), sweep(45, true), 0, true},
		"an open call":             {sweep(35, true), sweep(45, true, 4), 0, false},
		"a call that has ended":    {sweep(45, true, 4), sweep(46, true), 0, true},
		"a released hold":          {sweep(35, true), sweep(36, false), 0, true},
		"a wider rule":             {sweep(35, true), wider, 0, true},
		"a rule that adds nothing": {sweep(15, true), shorter, 0, false},
	} {
		var expired *chain.Expiry
		list.broken = test.broken
		if test.done != nil {
			expired = expired.With(test.done)
		}
		if addsTo(list, expired, test.done, test.next) != test.want {
			t.Errorf("%s: due is %v", name, !test.want)
		}
	}
}
