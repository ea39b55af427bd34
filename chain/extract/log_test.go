package extract

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
)

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

const epochStart = 1_700_000_000_000_000_000

// testLog is a chain whose entry n has the time epochStart + n seconds.
type testLog struct {
	id      chain.ID
	records []chain.Record
	head    chain.Head
	tree    chain.Tree
	full    map[[2]uint64][]byte
	reads   int
	// epoch is that of new entries. Unless it is 0, the origin ends with it.
	epoch uint64
	// signed is the time of cosignatures, in Unix seconds.
	signed uint64
	// The next three fields are for the next extract.
	complete     *Complete
	appendix     *Appendix
	provesExpiry bool
	// signers, unless nil, sign checkpoints in place of the epoch's keys.
	signers []*checkpoint.Signer
}

func (l *testLog) ReadTile(level int, index uint64, _ int) ([]byte, error) {
	l.reads++
	return l.full[[2]uint64{uint64(level), index}], nil
}

func (l *testLog) tiles() chain.TileReader { return l.tree.Reader(l) }

func (l *testLog) add(workspace, kind, payload string, edits ...func(*chain.SealInput)) *chain.Record {
	n := len(l.records)
	in := chain.SealInput{
		ChainID: l.id, Epoch: l.epoch, Prev: l.head, Stamp: epochStart + int64(n)*1e9, Principal: "app", SealingNode: "n1", Salt: [32]byte{byte(n)},
		Event: &chain.Event{Workspace: workspace, Kind: kind, Source: "shop", ID: fmt.Sprint(n), Payload: []byte(payload)},
	}
	for _, edit := range edits {
		edit(&in)
	}
	sealed := must(chain.Seal(&in))
	l.head, l.records = sealed.Head, append(l.records, sealed.Record)
	l.tree.Append(sealed.Header, func(level int, index uint64, tile []byte) { l.full[[2]uint64{uint64(level), index}] = tile })
	return &l.records[n]
}

func newLog(id byte) *testLog {
	l := &testLog{id: chain.ID{id}, full: make(map[[2]uint64][]byte)}
	l.add(system, "chain.genesis", "{}")
	return l
}

// shop returns the log of most cases. Another amount makes it a fork.
func shop(id byte, amount int) *testLog {
	l := newLog(id)
	text := func(in *chain.SealInput) { in.Event.ContentType = "text/plain" }
	l.add("acme", "app.order", fmt.Sprintf(`{"amount":%d}`, amount)) // 1
	l.add("other", "app.order", `{"secret":1}`)
	l.add("acme", "app.order", `{"name":"Ann"}`) // 3, redacted
	l.add("acme", "debug.trace", `{"step":1}`)   // 4, expired
	l.add("acme", "app.order", `{"amount":5}`)   // 5, lost
	waiting := newLog(id).add("acme", "app.refund", `{"amount": 900}`).Envelope
	l.add(system, "governance.escalate",
		fmt.Sprintf(`{"workspace":"acme","source":"shop","kind":"app.refund","envelope_hash":"%v"}`, chain.EnvelopeHash(waiting))).Beside = waiting
	l.add("acme", "chain.redact", `{"target_seq":1}`) // 7, an application's event
	l.add(system, "chain.redact", `{"target_seq":3}`)
	sweep := chain.Sweep{Size: 9, Clock: 1, Rules: []chain.Cutoff{{What: "debug.*", Before: epochStart + 9e9}}}
	l.add(system, "chain.expire", string(sweep.Encode()))
	l.add(system, "chain.loss", `{"ranges":[{"first":4,"last":5,"headers":false}]}`) // 10
	l.add(system, "chain.redact", `{"target_seq":5}`)
	l.add(system, "chain.redact", `{"target_seq":6}`)
	// 13 to 22 have each form of VIEW.
	l.add("acme", "app.note", "a \"b\" \\ <é>\b\f\n\r\t\x01\x7f\u2028\u2029😀", text, func(in *chain.SealInput) {
		e := in.Event
		e.Subject, e.Causes, e.ClientTime = "user/<\"é\">", []uint64{1, 3}, 1e9
		e.Extensions = []chain.Extension{{Name: "aa", Value: "é"}, {Name: "authid", Value: int64(-5)}, {Name: "c", Value: false}}
		in.Verdict = &chain.Verdict{Gate: "event.submit", Decision: chain.Warn}
	})
	l.add("acme", "app.note", " {\"a b\" :\t[1.50e999, \"\\ud800\\\" \u2028\"],\r\n\"a b\":null}\n")
	for _, payload := range []string{
		"", "\xff", `1,"kind":"forged"`, "NaN", "\ufeff{}", strings.Repeat("[", 64) + `"\"[["` + strings.Repeat("]", 64),
		strings.Repeat("[", 65) + strings.Repeat("]", 65),
	} {
		l.add("acme", "app.note", payload)
	}
	l.add("acme", "app.note", "5", text)
	// An honest log has none of 23 to 25, 27 and 28.
	l.add(system, "chain.redact", `{"target_seq":23}`)
	l.add(system, "chain.expire", `{"size":1}`)
	l.add(system, "chain.loss", `{"ranges":[]}`)
	l.add("acme", "app.order", "{}")
	l.add("acme", "app.order", "{}", func(in *chain.SealInput) { in.Prev.Hash[0]++ })
	l.add("acme", "app.order", "{}", func(in *chain.SealInput) { in.ChainID[0]++ })
	for len(l.records) < 600 {
		l.add("other", "app.order", "{}")
	}
	return l
}

const origin = "example.com/log"

// originOf returns the origin for which the keys with a seed sign. From firstEpoch on, it ends with the epoch of seedOf.
func originOf(seed byte) string {
	switch {
	case seed < firstEpoch:
		return origin
	case seed < 100:
		return fmt.Sprint(origin, "/", seed)
	}
	return fmt.Sprintf("%s/%d%04d", origin, seed/100, seed%100)
}

// seedOf returns the seed of an epoch's keys: 11 for epoch 11, and 201 for epoch 20001.
func seedOf(epoch uint64) byte { return byte(max(1, epoch/10000*100+epoch%100)) }

func signers(seed byte) []*checkpoint.Signer {
	key := func(n byte) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, 32)) }
	return []*checkpoint.Signer{must(checkpoint.NewLogSigner(originOf(seed), key(seed))), must(checkpoint.NewCosigner("node", key(seed+1)))}
}

func trustFile(seed byte) string {
	s := signers(seed)
	log, node := s[0].Key(), s[1].Key()
	return fmt.Sprintf("log %s\nwitness node %s\nquorum node\n", log.String(), node.String())
}

func (l *testLog) note(size uint64) *checkpoint.Note {
	seed := seedOf(l.epoch)
	n := &checkpoint.Note{Checkpoint: checkpoint.Checkpoint{Origin: originOf(seed), Size: size, Root: must(chain.RootAt(size, l.tiles()))}}
	by := l.signers
	if by == nil {
		by = signers(seed)
	}
	for _, s := range by {
		n.Add(must(s.Sign(&n.Checkpoint, max(l.signed, 1))))
	}
	return n
}

// file is the lines of an extract, with their newlines.
type file []string

// extract returns an extract against the checkpoint of a size, with a consistency proof unless previous is 0. Each pick is
// a sequence with letters: "3a" lacks its payload, "3w" withholds it, and "8x" is an explanation.
func (l *testLog) extract(s Selection, size, previous uint64, picks string) file {
	var out strings.Builder
	w := must(NewCompleteWriter(&out, Info{Chain: l.id, Selection: s, WithSteps: l.appendix != nil, ProvesExpiry: l.provesExpiry}, l.complete, FromTiles(l.tiles())))
	if l.appendix != nil {
		w.Appendix = *l.appendix
	}
	for pick := range strings.FieldsSeq(picks) {
		var seq int
		must(fmt.Sscanf(pick, "%d", &seq))
		r := l.records[seq]
		if strings.Contains(pick, "a") && r.Beside != nil {
			r.Beside = nil
		} else if strings.Contains(pick, "a") {
			r.Envelope = nil
		}
		check(w.Add(&r, Marks{Withheld: strings.Contains(pick, "w"), Explains: strings.Contains(pick, "x")}))
	}
	var proof *Consistency
	if previous > 0 {
		proof = &Consistency{previous, must(chain.RootAt(previous, l.tiles())), must(chain.ConsistencyProof(previous, size, l.tiles()))}
	}
	check(w.Close(l.note(size), proof))
	return slices.Collect(strings.Lines(out.String()))
}

func (f file) String() string { return strings.Join(f, "") }
