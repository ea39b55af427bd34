package confirmations

import (
	"context"
	"encoding/json"
	"iter"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// sealedChain is a Chain that can only be scanned.
type sealedChain struct {
	Chain
	head    chain.Head
	entries []chain.Entry
}

// seal appends an entry of workspace system, and returns its hash.
func (c *sealedChain) seal(t *testing.T, principal, kind string, payload any) chain.Hash {
	t.Helper()
	text, err := json.Marshal(payload)
	if err != nil {
		t.Fatal(err)
	}
	event := chain.Event{Workspace: catalog.SystemWorkspace, Source: source, ID: kind, Kind: kind, Subject: subject, Payload: text, ContentType: "application/json"}
	sealed, err := chain.Seal(&chain.SealInput{ChainID: chain.ID{1}, Prev: c.head, Stamp: 1, Event: &event, Principal: principal, SealingNode: "n1"})
	if err != nil {
		t.Fatal(err)
	}
	entry, err := sealed.Record.Decode()
	if err != nil {
		t.Fatal(err)
	}
	c.head = sealed.Head
	c.entries = append(c.entries, entry)
	return entry.Hash
}

func (c *sealedChain) Scan(_ context.Context, f chain.Filter, from, to uint64, _ bool) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		for _, e := range c.entries[from:min(to, uint64(len(c.entries)))] {
			if f.Match(&e.Header) && !yield(e.Record, nil) {
				return
			}
		}
	}
}

// TestWhichStatementsCount checks that only a node's complete statement about this history confirms an erasure.
func TestWhichStatementsCount(t *testing.T) {
	done := Member{NodeID: "n1", Gone: time.Unix(1, 0)}
	for name, test := range map[string]struct {
		principal string
		change    func(*payload)
		counts    bool
	}{
		"of a node":             {"node:n1", func(*payload) {}, true},
		"of a person":           {"olga", func(*payload) {}, false},
		"about another history": {"node:n1", func(p *payload) { p.HeadHash = chain.Hash{1}.String() }, false},
		"without answers":       {"node:n1", func(p *payload) { p.Erased = nil }, false},
		"without members":       {"node:n1", func(p *payload) { p.Erased.Members = nil }, false},
		"with a silent member":  {"node:n1", func(p *payload) { p.Erased.Members = []Member{done, {NodeID: "n2"}} }, false},
	} {
		c := new(sealedChain)
		c.seal(t, "cluster", catalog.KindChainGenesis, struct{}{})
		redaction := c.seal(t, "olga", chain.RedactKind, struct{}{})
		stated := payload{catalog.ChainVerify{FromSeq: 1, ToSeq: 1, HeadHash: redaction.String(), Ok: true}, &Statement{Members: []Member{done}}}
		test.change(&stated)
		c.seal(t, test.principal, statements.Kind, stated)
		got, err := firstStatement(t.Context(), c, 0, 3, false, func(*payload) bool { return true })
		if err != nil || (got.Erased != nil) != test.counts {
			t.Errorf("a statement %s: got %+v, %v", name, got.Erased, err)
		}
	}
}

// TestRunEndsWhereAnAnswerDiffers checks that a later redaction doesn't get the earlier time of another one.
func TestRunEndsWhereAnAnswerDiffers(t *testing.T) {
	known := Member{ServerID: "n1.i1", Gone: time.Unix(1, 0)}
	for name, change := range map[string]func(*Member){
		"disk":     func(m *Member) { m.ServerID = "n1.i2" },
		"time":     func(m *Member) { m.Gone = time.Unix(2, 0) },
		"lateness": func(m *Member) { m.Late = true },
	} {
		other := known
		change(&other)
		if sameAnswer(known, other) || !sameAnswer(other, other) {
			t.Errorf("the %s makes no difference, or an answer differs from itself", name)
		}
	}
}
