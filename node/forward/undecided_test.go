package forward

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const mark = `"undecided":true`

// readAll returns what a destination with some settings gets of a chain.
func readAll(t *testing.T, c *testChain, settings string) portion {
	t.Helper()
	all, err := parse(nil, []byte("a: {directory: x, "+settings+"}"), "", "")
	must(t, err)
	_, size := c.Extent()
	read, err := (&Forwarder{chain: c}).read(t.Context(), all[0], 0, size, limits{count: window, bytes: batchBytes})
	must(t, err)
	return read
}

func TestUndecidedEntries(t *testing.T) {
	const sent, marked, withheld, ignored = "sent", "marked", "withheld", "ignored"
	const acme = `where: 'data.customer == "acme" && data.amount > 100'`
	const block = `where: 'data.tenant >= 1000 && data.tenant < 2000'`
	for _, test := range []struct{ filter, payload, want string }{
		{acme, `{"customer":"acme","amount":1250}`, sent},
		{acme, `{"customer":"acme","amount":"1,250.00"}`, marked},
		{acme, `{"customer":"acme","amount":"1.250,00 €"}`, marked},
		{acme, `{"customer":"acme","amount":"12,50"}`, withheld},
		{acme, `{"customer":"acme","amount":"n/a"}`, withheld},
		{acme, `{"customer":"acme","amount":{"value":500}}`, withheld},
		{acme, `{"customer":{"name":"globex"},"amount":500}`, withheld},
		{acme, `{"customer":{"name":"globex"},"amount":"1,250.00"}`, withheld},
		{acme, `customer globex, amount 500`, withheld},
		{acme, `{"customer":"globex","amount":"1,250.00"}`, ignored},
		{acme, `{"amount":"1,250.00"}`, ignored},
		{acme, `{"customer":"acme","amount":null}`, ignored},
		{acme, `{"customer":"acme"}`, ignored},
		{acme + ", workspace: other", `{"customer":"acme","amount":"1,250.00"}`, ignored},
		{acme + ", text: refund", `{"customer":"acme","amount":"1,250.00"}`, ignored},
		{acme + ", person: Ann", `{"customer":"acme","amount":"1,250.00"}`, ignored},
		{block, `{"tenant":"1,500"}`, marked},
		{block, `{"tenant":"2,500"}`, withheld},
		{block, `{"tenant":"globex"}`, withheld},
		{`where: data.tenant < 1000`, `{"tenant":"2,500"}`, withheld},
		{`where: data.tenant == 1250`, `{"tenant":"1,250"}`, withheld},
		{`where: data.tenant != 1250`, `{"tenant":"12,50"}`, withheld},
		{`where: '!(data.amount <= 100)'`, `{"amount":"1,250.00"}`, marked},
		{`where: '!(data.amount <= 100)'`, `{"amount":"n/a"}`, withheld},
		{`where: 'data.items.exists(i, i.price > 100)'`, `{"items":[{"price":5},{"price":"1,250.00"}]}`, marked},
	} {
		c := newChain(t)
		c.add("order.paid", test.payload)
		read := readAll(t, c, "filter: {"+test.filter+"}")
		got := ignored
		switch {
		case len(read.withheld) > 0 && len(read.batch) == 0:
			got = withheld
		case len(read.batch) > 0 && bytes.Contains(read.batch[0].json, []byte(mark)):
			got = marked
		case len(read.batch) > 0:
			got = sent
		}
		if got != test.want {
			t.Errorf("with %s, %s is %s, want %s", test.filter, test.payload, got, test.want)
		}
	}
}

// TestEveryFormHasTheMark covers all sinks, since each sends a message's JSON whole.
func TestEveryFormHasTheMark(t *testing.T) {
	e := entry(t, 0, 0, `"`+strings.Repeat("x", minSize)+`"`)
	for _, f := range []format{{payloads: true}, {}, {payloads: true, limit: minSize}, {payloads: true, limit: 300}} {
		f.undecided = true
		m := f.message(e, false, 0)
		for _, form := range append(m.standIns(), m) {
			if !bytes.Contains(form.json, []byte(mark)) {
				t.Errorf("%+v: %s", f, form.json)
			}
			for name, p := range protocols {
				if body := p.enclose(p.add(nil, &form, 0)); !bytes.Contains(body, []byte("undecided")) {
					t.Errorf("%+v as %s: %q", f, name, body)
				}
			}
		}
	}
}

// TestUndecidedCountsSurvive counts each entry once, despite a batch that fails half-way and a change of leader.
func TestUndecidedCountsSurvive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const filter, likely, unreadable = `where: data.n > 100`, `{"n":"1,250.00"}`, `{"n":"n/a"}`
		want := func(f *Forwarder, marked, withheld, last uint64) {
			t.Helper()
			if s := f.Status()[0]; s.Marked != marked || s.Withheld != withheld || s.LastWithheld != last || s.Behind != 0 {
				t.Errorf("want %d marked and %d withheld, up to entry %d: %+v", marked, withheld, last, s)
			}
		}
		refusals := 0
		c := newChain(t)
		r := &receiver{refuse: func(m message) error {
			if m.sequence == 4 && refusals < 3 {
				refusals++
				return errors.New("not now")
			}
			return nil
		}}
		c.add("order.paid", likely, unreadable, likely, unreadable, likely, unreadable)
		first, stop := lead(t, c, nil, filter, r)
		r.expect(t, 0, 2, 4)
		want(first, 3, 3, 5)
		stop()

		c.add("order.paid", unreadable, likely)
		second, stop := lead(t, c, first, filter, r)
		r.expect(t, 7)
		want(second, 4, 4, 6)
		want(first, 4, 4, 6)
		stop()

		c.add("order.paid", unreadable)
		third, _ := lead(t, c, second, `where: data.n > 200`, r)
		r.expect(t)
		want(third, 0, 1, 8)
	})
}

// TestUndecidedBetweenObjects checks the counts of a bucket, whose entries are read twice.
func TestUndecidedBetweenObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := newChain(t), new(receiver)
		f, _ := lead(t, c, nil, "", r)
		all, err := parse(nil, []byte("a: {directory: x, filter: {where: data.n > 100}}"), "", "")
		must(t, err)
		all[0].sink = r
		all[0].maxAge = time.Second
		f.Replace(all)
		r.expect(t)
		c.add("order.paid", `{"n":"n/a"}`, `{"n":"1,250.00"}`, `{"n":"n/a"}`, `{"n":500}`, `{"n":"n/a"}`)
		r.expect(t, 1, 3)
		if s := f.Status()[0]; s.Marked != 1 || s.Withheld != 3 {
			t.Errorf("%+v", s)
		}
	})
}

// TestThresholdGetsRedactions erases an entry that a destination may have got with the mark.
func TestThresholdGetsRedactions(t *testing.T) {
	c := newChain(t)
	c.add("mine.paid", `{"n":"1,250.00"}`)
	c.add("theirs.paid", `{"n":"1,250.00"}`)
	c.redact(0) // 2
	c.redact(1)
	for settings, want := range map[string]string{
		"filter: {workspace: app, kind: mine.*, where: data.n > 100}":     "[2]",
		"filter: {workspace: other, where: data.n > 100}":                 "[]",
		"filter: {workspace: app, where: 'data.n > 100 && data.n < 2e3'}": "[]",
		"filter: {where: data.n > 100}":                                   "[]",
		"filter: {where: data.n > 100}, redactions: true":                 "[2 3]",
	} {
		read := readAll(t, c, settings)
		var got []uint64
		for _, m := range read.batch {
			got = append(got, m.sequence)
			if bytes.Contains(m.json, []byte("Globex")) {
				t.Errorf("%s: sends %s", settings, m.json)
			}
		}
		if fmt.Sprint(got) != want || len(read.withheld) > 0 {
			t.Errorf("%s: sends %v, want %s; withholds %v", settings, got, want, read.withheld)
		}
	}
}
