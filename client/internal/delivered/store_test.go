package delivered_test

import (
	"encoding/binary"
	"hash/crc32"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client/internal/delivered"
	"github.com/exonode/exonode/client/resend"
)

var (
	first  = api.History{Chain: chain.ID{1}, Epoch: 10}
	second = api.History{Chain: chain.ID{1}, Epoch: 11}
)

func open(t *testing.T, dir string, limits delivered.Limits) *delivered.Store {
	t.Helper()
	f, err := delivered.Open(dir, limits, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Close)
	return f
}

var roomy = delivered.Limits{Age: time.Minute, Bytes: 1 << 20}

func record(sequence uint64) *delivered.Record {
	return &delivered.Record{Item: chain.Item{Queue: "q", Number: sequence}, Sequence: sequence, Entry: sequence, Time: time.Unix(7, 0), HasSkip: true, Refused: api.Conflict, Data: make([]byte, 100)}
}

func sequences(t *testing.T, f *delivered.Store, h api.History) (all []uint64) {
	t.Helper()
	for _, file := range f.Files(h) {
		records, _, err := f.Read(file, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range records {
			all = append(all, r.Sequence)
		}
	}
	return all
}

func TestTornFileKeepsItsWholeRecords(t *testing.T) {
	dir := t.TempDir()
	f := open(t, dir, roomy)
	f.Add(first, record(1))
	f.Add(first, record(2))
	f.Close()
	paths, _ := filepath.Glob(filepath.Join(dir, "*"))
	whole, err := os.ReadFile(paths[0])
	if err != nil {
		t.Fatal(err)
	}
	for size := range len(whole) + 1 {
		if err := os.WriteFile(paths[0], whole[:size], 0o600); err != nil {
			t.Fatal(err)
		}
		want := uint64(2 * size / len(whole))
		newest, ok, err := open(t, dir, roomy).Newest()
		if err != nil || ok != (want > 0) || ok && !reflect.DeepEqual(&newest, record(want)) {
			t.Fatalf("%d bytes: got %+v, %v, %v", size, newest, ok, err)
		}
	}
}

func TestReassignedFileHasOnlySharedRecords(t *testing.T) {
	dir := t.TempDir()
	f := open(t, dir, roomy)
	f.Add(first, record(7))
	f.Add(first, record(3))
	if err := f.Reassign(f.Files(first)[0], 5, second); err != nil {
		t.Fatal(err)
	}
	f = open(t, dir, roomy)
	if got := sequences(t, f, second); !reflect.DeepEqual(got, []uint64{3}) || len(f.Files(first)) > 0 {
		t.Errorf("got %v in %v", got, f.Histories())
	}
}

func TestSizeBoundDropsTheOldest(t *testing.T) {
	const bound = 10_000
	f := open(t, t.TempDir(), delivered.Limits{Age: time.Hour, Bytes: bound})
	for n := range uint64(500) {
		f.Add(first, record(n))
	}
	got := sequences(t, f, first)
	if len(got) < bound/300 || len(got) > bound/100 || got[len(got)-1] != 499 {
		t.Errorf("kept %v", got)
	}
}

func TestUnconfirmedRecordsStayLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := open(t, t.TempDir(), roomy)
		f.Add(second, record(1))
		f.Add(first, record(2)) // the old site answers again
		<-time.After(time.Hour)
		f.Trim(first)
		if len(f.Histories()) != 2 {
			t.Errorf("after an hour: %v", f.Histories())
		}
		<-time.After(resend.Unconfirmed)
		f.Trim(first)
		if len(f.Histories()) > 0 {
			t.Errorf("after a week: %v", f.Histories())
		}
	})
}

// TestRecordWithoutItsEntry reads the form that 0.5.0 wrote.
func TestRecordWithoutItsEntry(t *testing.T) {
	dir := t.TempDir()
	f := open(t, dir, roomy)
	f.Add(first, record(1))
	f.Close()
	paths, _ := filepath.Glob(filepath.Join(dir, "*"))
	body := []byte("\x09\x00\x00\x00\x00\x00\x00\x00" + "\x02\x00\x00\x00\x00\x00\x00\x00" + "\x01" + "\x01q" + "\x00" + "event")
	frame := binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(nil, uint32(len(body))), crc32.ChecksumIEEE(body))
	if err := os.WriteFile(paths[0], append(frame, body...), 0o600); err != nil {
		t.Fatal(err)
	}
	got, _, err := open(t, dir, roomy).Newest()
	want := delivered.Record{Item: chain.Item{Queue: "q", Number: 2}, Sequence: 9, Entry: 9, Time: got.Time, HasSkip: true, Data: []byte("event")}
	if err != nil || got.Time.IsZero() || !reflect.DeepEqual(got, want) {
		t.Errorf("the record is %+v, %v", got, err)
	}
}
