package forward

import (
	"fmt"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
)

// redact adds the redaction of an entry, with a reason that customers must not see.
func (c *testChain) redact(target uint64) {
	c.add(chain.RedactKind, fmt.Sprintf(`{"target_seq":%d,"payload_hash":"","reason":"for Globex","method":"delete"}`, target))
	r := &c.records[len(c.records)-1]
	h, err := chain.DecodeHeader(r.Header)
	must(c.t, err)
	h.Workspace = "system"
	h.Subject = fmt.Sprint(target)
	h.Source = strings.Repeat("s", 200)
	r.Header, err = h.AppendBinary(nil)
	must(c.t, err)
	c.records[target].Envelope = nil
}

func TestRedactionsOfOwnEntries(t *testing.T) {
	c := newChain(t)
	c.add("mine.view", "{}")
	c.add("theirs.view", "{}")
	c.redact(0) // 2
	c.redact(1)
	c.add("mine.view", "{}") // 4
	c.redact(4)
	for settings, want := range map[string]string{
		"filter: {kind: mine.*}":                                   "[0 2 4 5]",
		"filter: {kind: mine.*}, redactions: false":                "[0 4]",
		"filter: {kind: mine.*}, redactions: true":                 "[0 2 4 5]",
		"filter: {kind: mine.*}, redactions: true, batch: 1":       "[0 2 4 5]",
		"filter: {kind: mine.*}, redactions: yes, payloads: false": "[0 2 4 5]",
		"filter: {kind: theirs.*}, redactions: true":               "[1 3]",
		"filter: {workspace: other}, redactions: true":             "[]",
		"filter: {id_prefix: '4'}, redactions: true":               "[4 5]",
		"payloads: false, redactions: true":                        "[0 1 2 3 4 5]",
	} {
		all, err := parse(nil, []byte("a: {directory: x, "+settings+"}"), "", "")
		must(t, err)
		var got []uint64
		for next := uint64(0); next < 6; {
			read, err := (&Forwarder{chain: c}).read(t.Context(), all[0], next, 6, limits{count: all[0].batch, bytes: batchBytes})
			must(t, err)
			next = read.end
			for _, m := range read.batch {
				got = append(got, m.sequence)
				for _, form := range append(m.standIns(), m) {
					text := string(form.json)
					redacts := strings.Contains(string(m.json), chain.RedactKind)
					if strings.Contains(text, "Globex") || redacts && !strings.Contains(text, `"subject":"`) {
						t.Errorf("%s: sends %s", settings, text)
					}
				}
			}
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s: sends %v, want %s", settings, got, want)
		}
	}
}

func TestRedactionsNeedLastingFilters(t *testing.T) {
	for _, filter := range []string{"text: acme", "where: data.tenant == 1", "person: Ann", "subject: a/1", "actor: a/1"} {
		_, err := parse(nil, []byte("a: {directory: x, redactions: true, filter: {workspace: a, "+filter+"}}"), "", "")
		if err == nil || !strings.Contains(err.Error(), "no longer matches") {
			t.Errorf("%s: %v", filter, err)
		}
	}
}
