package fsm_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"weak"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/test/kit/level"
)

// largeCommands returns commands that are prepared ahead, with a small one and repeated events among them.
func largeCommands(h *history) (logs []*raft.Log) {
	payload := fmt.Sprintf(`{"agent_id":"%s","pid":7}`, strings.Repeat("x", 500))
	for c, size := range []int{40, 60, 1, 50, 40} {
		var events []fsm.Proposal
		for i := range size {
			events = append(events, h.event(fmt.Sprint(30*c+i), payload))
		}
		logs = append(logs, h.batch(1, events...))
	}
	return logs
}

func TestCommandsPreparedAhead(t *testing.T) {
	together, h := begun(t, gates.Development)
	singly, _ := begun(t, gates.Development)
	logs := largeCommands(h)
	for i, got := range together.apply(logs...) {
		if diff := cmp.Diff(singly.apply(logs[i])[0], got); diff != "" {
			t.Errorf("command %d (-singly +together):\n%s", i, diff)
		}
	}
	if singly.everything() != together.everything() {
		t.Error("the ledgers differ")
	}
}

func TestDamagedCommandPreparedAhead(t *testing.T) {
	r, h := begun(t, gates.Development)
	logs := largeCommands(h)
	logs[1].Data = logs[1].Data[:len(logs[1].Data)-1]
	before := r.store.Meta()
	var halted error
	f, err := fsm.New(fsm.Config{Store: r.store, Staging: r.store, ChainID: testID, Fatal: func(err error) { halted = err }, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	f.ApplyBatch(logs)
	if !errors.Is(halted, fsm.ErrCommand) || r.store.Meta() != before {
		t.Errorf("halted with %v at %+v, want ErrCommand at %+v", halted, r.store.Meta(), before)
	}
}

// TestNoCommandStaysInMemory checks that neither reused memory nor a result refers to an applied command, whose payloads may
// be erased next.
func TestNoCommandStaysInMemory(t *testing.T) {
	r, h := begun(t, gates.Production)
	logs := []*raft.Log{h.gatedCommand(r.View(), 100), h.gatedCommand(r.View(), 50)}
	commands := []weak.Pointer[byte]{weak.Make(&logs[0].Data[0]), weak.Make(&logs[1].Data[0])}
	results := r.ApplyBatch(logs)
	if first := results[0].(*fsm.BatchResult).Results[0]; first.Status != fsm.Appended || first.Verdict == nil {
		t.Fatalf("the first result is %+v", first)
	}
	clear(logs)
	runtime.GC()
	for i, command := range commands {
		if command.Value() != nil {
			t.Errorf("command %d is still in memory", i)
		}
	}
	runtime.KeepAlive(results)
	runtime.KeepAlive(r)
}

// TestVerdictsAfterAModel changes, inserts and removes every byte of a verdict. After a similar verdict,
// each variant decodes as it does alone, or fails as it does alone.
func TestVerdictsAfterAModel(t *testing.T) {
	level.RaceNightly(t)
	model, err := (&chain.Verdict{
		Gate: "a.b", Decision: chain.Warn, Revision: 3, Rules: []chain.RuleOutcome{{ID: "r", Severity: "warning"}},
		Counts:  []chain.Count{{Name: "first_time"}, {Name: "rate(1)", Value: 200}, {Name: "rate(5)", Value: 70_000}},
		Profile: "cel/1", Reasons: []string{"r"},
	}).AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	step := 1
	if testing.Short() {
		step = 15
	}
	shared := 0
	for at := range len(model) + 1 {
		before, rest := model[:at], model[at:]
		variants := [][]byte{before, bytes.Join([][]byte{before, rest[min(1, len(rest)):]}, nil)}
		for b := 0; b < 256; b += step {
			variants = append(variants, bytes.Join([][]byte{before, rest}, []byte{byte(b)}), bytes.Join([][]byte{before, rest[min(1, len(rest)):]}, []byte{byte(b)}))
		}
		for _, variant := range variants {
			want := new(chain.Verdict)
			wantErr := want.UnmarshalBinary(variant)
			got, err := fsm.ReadVerdicts(model, variant)
			if (err == nil) != (wantErr == nil) || err == nil && !cmp.Equal(got[1], want) {
				t.Fatalf("%x: got %+v (%v), want %+v (%v)", variant, got[1:], err, want, wantErr)
			}
			if err == nil && got[1] != got[0] && len(got[1].Reasons) > 0 && &got[1].Reasons[0] == &got[0].Reasons[0] {
				shared++
			}
		}
	}
	if shared == 0 {
		t.Error("no variant shared memory with its model")
	}
}
