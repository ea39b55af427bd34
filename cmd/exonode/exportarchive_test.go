package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/archive"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/segments"
)

// branch is one history of a chain.
type branch []chain.Record

// grown returns a history that continues b with events of a source, up to a size.
func (b branch) grown(source string, size int) branch {
	b = slices.Clone(b)
	for len(b) < size {
		in := chain.SealInput{ChainID: chain.ID{1}, Stamp: int64(len(b) + 1), Principal: "p", SealingNode: "n"}
		in.Event = &chain.Event{Workspace: "w", Source: source, ID: fmt.Sprint(len(b)), Kind: "t.e", Payload: fmt.Append(nil, len(b))}
		if len(b) == 0 {
			in.Event.Workspace, in.Event.Kind = "system", "chain.genesis"
		} else {
			in.Prev = chain.Head{Size: uint64(len(b)), Hash: b.hash(len(b)), Time: int64(len(b))}
		}
		b = append(b, sure(chain.Seal(&in)).Record)
	}
	return b
}

func (b branch) hash(size int) chain.Hash { return chain.HeaderHash(b[size-1].Header) }

// upload adds a pack to an archive, and returns the name of its payloads.
func (b branch) upload(t *testing.T, to archive.Bucket, from, end uint64) string {
	files := segments.Open(vfs.NewMem(), "")
	defer files.Close()
	d := sure(files.Draft(segments.Range{From: from, To: end}, func(from, to uint64, yield func(uint64, *segments.Entry)) error {
		for _, r := range b[from:to] {
			yield(r.Sequence, &segments.Entry{r.Header, r.Envelope})
		}
		return nil
	}))
	p := archive.Pack{Name: to.Name(d.Range, d.Last)}
	for _, part := range []segments.Part{segments.Header, segments.Envelope} {
		sure(0, d.Send(part, func(r io.Reader, size int64) error { return to.Put(t.Context(), p.Object(part), r, size, time.Time{}) }))
	}
	return p.Object(segments.Envelope)
}

// publish adds a checkpoint with a made-up signature.
func (b branch) publish(t *testing.T, to archive.Bucket, size uint64) {
	var tree chain.Tree
	for _, r := range b[:size] {
		tree.Append(r.Header, nil)
	}
	note := (&checkpoint.Checkpoint{Origin: "log", Size: size, Root: tree.Root()}).Text() + "\n— log AAAAAAAA\n"
	sure(0, to.PutCheckpoint(t.Context(), size, []byte(note), time.Time{}))
}

func TestExportArchive(t *testing.T) {
	dir, out := t.TempDir(), filepath.Join(t.TempDir(), "out.jsonl")
	b := archive.Bucket{Bucket: sure(bucket.Open(dir)), ChainID: chain.ID{1}.String()}
	type result struct {
		From, To, Covered uint64
		Hash              chain.Hash
		Absent            uint64  `json:"payloads_absent"`
		Unexplained       *uint64 `json:"first_unexplained"`
	}
	run := func(flags ...string) (int, string, string) {
		return typed(t, append([]string{"export", "--archive", dir, "--out", out, "-o", "json"}, flags...)...)
	}
	exports := func(want result, flags ...string) {
		t.Helper()
		status, stdout, stderr := run(flags...)
		var got result
		if err := json.Unmarshal([]byte(stdout), &got); status != 0 || err != nil || string(sure(json.Marshal(got))) != string(sure(json.Marshal(want))) {
			t.Fatalf("%q: status %d, want %+v:\n%s%s", flags, status, want, stdout, stderr)
		}
		r := sure(export.NewReader(strings.NewReader(string(sure(os.ReadFile(out))))))
		if report, err := export.Verify(t.Context(), r, chain.VerifyOptions{}); want.Unexplained == nil && (err != nil || report.Head.Hash != want.Hash) {
			t.Errorf("%q: the file doesn't verify: %v", flags, err)
		}
	}
	refuses := func(texts []string, flags ...string) {
		t.Helper()
		status, stdout, stderr := run(flags...)
		if status == 0 || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(stdout+stderr, text) }) {
			t.Errorf("%q: status %d, want %q:\n%s%s", flags, status, texts, stdout, stderr)
		}
	}
	refuses([]string{"has no archive"})

	trunk := branch{}.grown("trunk", 25)
	left, right := trunk.grown("left", 40), trunk.grown("right", 50)
	first, shared := trunk.upload(t, b, 0, 10), trunk.upload(t, b, 10, 20)
	trunk.upload(t, b, 5, 20) // two leaders can cut the same entries differently
	trunk.upload(t, b, 12, 15)
	leftBegins, leftEnds := left.upload(t, b, 20, 30), left.upload(t, b, 30, 40)
	left.publish(t, b, 30)
	exports(result{To: 40, Covered: 30, Hash: left.hash(40)})

	right[33].Envelope = nil
	rightBegins, rightEnds := right.upload(t, b, 20, 40), right.upload(t, b, 40, 50)
	right.publish(t, b, 40)
	both := []string{path.Base(leftEnds), path.Base(rightEnds), "--object"}
	refuses(both)
	refuses(both, "--object", shared)
	refuses([]string{"lacks nothing.headers"}, "--object", "nothing.payloads")
	refuses([]string{"entries 0 to 39"}, "--object", leftEnds, "--to", "41")
	exports(result{To: 20, Hash: trunk.hash(20)}, "--to", "20")
	exports(result{To: 40, Covered: 30, Hash: left.hash(40)}, "--object", leftBegins)
	exports(result{From: 7, To: 28, Hash: left.hash(28)}, "--object", path.Base(leftEnds), "--from", "7", "--to", "28")
	exports(result{To: 50, Covered: 40, Hash: right.hash(50), Absent: 1, Unexplained: new(uint64(33))}, "--object", rightBegins)
	exports(result{From: 34, To: 50, Covered: 40, Hash: right.hash(50)}, "--object", rightBegins, "--from", "34")

	other := archive.Bucket{Bucket: b.Bucket, ChainID: chain.ID{2}.String()}
	trunk.upload(t, other, 0, 10)
	refuses([]string{"--chain", b.ChainID, other.ChainID}, "--object", path.Base(leftEnds))
	exports(result{To: 40, Covered: 30, Hash: left.hash(40)}, "--object", path.Base(leftEnds), "--chain", b.ChainID)

	left[35].Envelope = left[36].Envelope
	left.upload(t, b, 30, 40)
	refuses([]string{"entry 35"}, "--object", leftEnds)
	sure(0, os.WriteFile(filepath.Join(dir, rightEnds), []byte("damage"), 0o600))
	refuses([]string{rightEnds + " is damaged"}, "--object", rightEnds)
	sure(0, os.Remove(filepath.Join(dir, rightEnds)))
	if _, _, stderr := typed(t, "export", "--archive", dir, "--out", out, "--object", rightBegins); !strings.Contains(stderr, "1 later segment") {
		t.Errorf("an incomplete segment is left out in silence: %q", stderr)
	}
	sure(0, os.Remove(filepath.Join(dir, first)))
	refuses([]string{"lacks the entries before 5"}, "--object", leftBegins, "--to", "30", "--data-dir", t.TempDir())

	// An operator has moved the beginning of a history away, and the node has another.
	data := t.TempDir()
	sure(0, os.WriteFile(filepath.Join(data, "FORMAT"), []byte("exonode-data/4\ngenesis\n"), 0o600))
	store := sure(ledger.Create(filepath.Join(data, "ledger"), ledger.Options{}))
	sure(0, errors.Join(store.Commit(ledgertest.NewBuilder(1).NextN(10, 10)), store.Flush(), store.Close()))
	refuses([]string{"the node has another history", "entries 5 to 29"}, "--object", leftBegins, "--to", "30", "--data-dir", data)
}
