package diskqueue_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/internal/files/diskqueue"
)

func mustOpen(t *testing.T, dir string, options diskqueue.Options) *diskqueue.Queue {
	t.Helper()
	q, err := diskqueue.Open(dir, options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := q.Close(); err != nil {
			t.Error(err)
		}
	})
	return q
}

func mustAppend(t *testing.T, q *diskqueue.Queue, items ...string) uint64 {
	t.Helper()
	var list [][]byte
	for _, item := range items {
		list = append(list, []byte(item))
	}
	last, err := q.Append(list...)
	if err != nil {
		t.Fatal(err)
	}
	return last
}

// content returns the items that wait, as "id:data".
func content(t *testing.T, q *diskqueue.Queue) []string {
	t.Helper()
	var list []string
	for item, err := range q.Items(0) {
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, fmt.Sprintf("%d:%s", item.ID, item.Data))
	}
	return list
}

func wantContent(t *testing.T, q *diskqueue.Queue, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, content(t, q)); diff != "" {
		t.Errorf("items (-want +got):\n%s", diff)
	}
	if q.Len() != len(want) {
		t.Errorf("Len is %d, want %d", q.Len(), len(want))
	}
}

func TestQueue(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	q := mustOpen(t, dir, diskqueue.Options{})
	wantContent(t, q)
	if last := mustAppend(t, q, "one", "two"); last != 2 {
		t.Errorf("last id is %d, want 2", last)
	}
	if last := mustAppend(t, q, ""); last != 3 {
		t.Errorf("last id is %d, want 3", last)
	}
	if last := mustAppend(t, q); last != 3 {
		t.Errorf("last id without items is %d, want 3", last)
	}
	wantContent(t, q, "1:one", "2:two", "3:")
	items, err := q.Peek(2)
	if err != nil || len(items) != 2 || items[1].ID != 2 {
		t.Errorf("Peek(2) is %v, %v", items, err)
	}
	if err := q.Ack(4); err == nil {
		t.Error("an item to come was acknowledged")
	}
	for _, id := range []uint64{1, 1, 0} {
		if err := q.Ack(id); err != nil {
			t.Error(err)
		}
	}
	wantContent(t, q, "2:two", "3:")

	// Acknowledgements survive Close, and IDs continue.
	if err := q.Close(); err != nil {
		t.Fatal(err)
	}
	q = mustOpen(t, dir, diskqueue.Options{})
	mustAppend(t, q, "four")
	wantContent(t, q, "2:two", "3:", "4:four")
}

func TestPermissions(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox")
	mustAppend(t, mustOpen(t, dir, diskqueue.Options{}), "secret")
	info, err := os.Stat(dir)
	if err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("directory: %v, %v", info.Mode(), err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 2 {
		t.Fatalf("files: %v, %v", entries, err)
	}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", e.Name(), info.Mode(), err)
		}
	}
}

func TestLocked(t *testing.T) {
	dir := t.TempDir()
	q := mustOpen(t, dir, diskqueue.Options{})
	if _, err := diskqueue.Open(dir, diskqueue.Options{}); !errors.Is(err, diskqueue.ErrLocked) {
		t.Errorf("second Open: %v, want ErrLocked", err)
	}
	if err := q.Close(); err != nil {
		t.Fatal(err)
	}
	mustOpen(t, dir, diskqueue.Options{})
}

func TestClosed(t *testing.T) {
	q := mustOpen(t, t.TempDir(), diskqueue.Options{})
	mustAppend(t, q, "one")
	ready := q.Ready(1)
	for range 2 {
		if err := q.Close(); err != nil {
			t.Fatal(err)
		}
	}
	<-ready
	<-q.Ready(1)
	_, appendErr := q.Append([]byte("two"))
	_, peekErr := q.Peek(1)
	for i, err := range []error{appendErr, peekErr, q.Ack(1)} {
		if !errors.Is(err, diskqueue.ErrClosed) {
			t.Errorf("call %d: %v, want ErrClosed", i, err)
		}
	}
}

func TestLimits(t *testing.T) {
	q := mustOpen(t, t.TempDir(), diskqueue.Options{MaxBytes: 2 * (10 + 8)})
	ten := []byte("0123456789")
	if _, err := q.Append(ten, ten); err != nil {
		t.Fatal(err)
	}
	if _, err := q.Append(nil); !errors.Is(err, diskqueue.ErrFull) {
		t.Errorf("got %v, want ErrFull", err)
	}
	if err := q.Ack(1); err != nil {
		t.Fatal(err)
	}
	if _, err := q.Append(ten); err != nil {
		t.Errorf("after an acknowledgement: %v", err)
	}
	if _, err := q.Append(make([]byte, diskqueue.MaxItem+1)); !errors.Is(err, diskqueue.ErrTooLarge) {
		t.Errorf("got %v, want ErrTooLarge", err)
	}
	if _, err := q.Append(slicesOf(make([]byte, diskqueue.MaxItem), 9)...); !errors.Is(err, diskqueue.ErrTooLarge) {
		t.Errorf("got %v, want ErrTooLarge", err)
	}
	wantContent(t, q, "2:0123456789", "3:0123456789")
	if _, err := diskqueue.Open(t.TempDir(), diskqueue.Options{MaxBytes: -1}); err == nil {
		t.Error("a negative limit was accepted")
	}
}

func slicesOf(item []byte, n int) (list [][]byte) {
	for range n {
		list = append(list, item)
	}
	return list
}

// TestSegmentsGo checks that files are removed once all in them is
// acknowledged, and that ids go on in the next life.
func TestSegmentsGo(t *testing.T) {
	dir := t.TempDir()
	options := diskqueue.Options{SegmentBytes: 200}
	q := mustOpen(t, dir, options)
	for i := range 20 {
		mustAppend(t, q, fmt.Sprintf("item %d %s", i, bytes.Repeat([]byte("x"), 60)))
	}
	if n := len(segments(t, dir)); n < 5 {
		t.Fatalf("%d segments of 20 items", n)
	}
	if err := q.Ack(20); err != nil {
		t.Fatal(err)
	}
	if n := len(segments(t, dir)); n > 2 {
		t.Errorf("%d segments of none", n)
	}
	if err := q.Close(); err != nil {
		t.Fatal(err)
	}
	q = mustOpen(t, dir, options)
	if last := mustAppend(t, q, "next"); last != 21 {
		t.Errorf("next id is %d, want 21", last)
	}
	wantContent(t, q, "21:next")
}

func segments(t *testing.T, dir string) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*.seg"))
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// TestReadSurvivesAck reads an item whose file is removed meanwhile.
func TestReadSurvivesAck(t *testing.T) {
	q := mustOpen(t, t.TempDir(), diskqueue.Options{SegmentBytes: 1})
	mustAppend(t, q, "one")
	mustAppend(t, q, "two")
	var got []string
	for item, err := range q.Items(0) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, string(item.Data))
		if err := q.Ack(item.ID); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff([]string{"one", "two"}, got); diff != "" {
		t.Error(diff)
	}
}

func TestReady(t *testing.T) {
	q := mustOpen(t, t.TempDir(), diskqueue.Options{})
	first := q.Ready(0)
	select {
	case <-first:
		t.Fatal("ready without an item")
	default:
	}
	mustAppend(t, q, "one")
	<-first
	<-q.Ready(0)
	second := q.Ready(1)
	select {
	case <-second:
		t.Fatal("ready for a second item")
	default:
	}
	mustAppend(t, q, "two")
	<-second
}

// TestGroupCommit holds the first sync until all other appenders wait: they
// share the second.
func TestGroupCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const appenders = 50
		files := newCrashFS()
		q, err := diskqueue.Open(t.TempDir(), diskqueue.Options{Wrap: func(diskqueue.FS) diskqueue.FS { return files }})
		if err != nil {
			t.Fatal(err)
		}
		defer q.Close()
		before := files.syncs
		held := make(chan struct{})
		files.onSync = func() { <-held }
		ids := make([]uint64, appenders)
		appendOne := func(i int) {
			id, err := q.Append(fmt.Append(nil, i))
			if err != nil {
				t.Error(err)
			}
			ids[i] = id
		}
		go appendOne(0)
		synctest.Wait()
		for i := range appenders - 1 {
			go appendOne(1 + i)
		}
		synctest.Wait()
		if q.Len() != 0 {
			t.Errorf("%d items before the first sync", q.Len())
		}
		close(held)
		synctest.Wait()
		if n := files.syncs - before; n != 2 {
			t.Errorf("%d syncs, want 2", n)
		}
		for i, id := range ids {
			items, err := q.Peek(appenders)
			if err != nil || id == 0 || string(items[id-1].Data) != fmt.Sprint(i) {
				t.Errorf("appender %d was told id %d (%v)", i, id, err)
			}
		}
	})
}

// TestConcurrent checks that the items of concurrent appenders come out once, each appender's in order.
func TestConcurrent(t *testing.T) {
	const appenders, each = 8, 50
	q := mustOpen(t, t.TempDir(), diskqueue.Options{SegmentBytes: 2000})
	var wait sync.WaitGroup
	for a := range appenders {
		wait.Go(func() {
			for i := range each {
				if _, err := q.Append(fmt.Appendf(nil, "%d %d", a, i)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	next := [appenders]int{}
	after := uint64(0)
	for after < appenders*each {
		<-q.Ready(after)
		for item, err := range q.Items(after) {
			if err != nil {
				t.Fatal(err)
			}
			var a, i int
			if _, err := fmt.Sscanf(string(item.Data), "%d %d", &a, &i); err != nil || next[a] != i || item.ID != after+1 {
				t.Fatalf("item %d is %q, want %d of appender %d (%v)", item.ID, item.Data, next[a], a, err)
			}
			next[a]++
			after = item.ID
			if err := q.Ack(after); err != nil {
				t.Fatal(err)
			}
		}
	}
	wait.Wait()
	wantContent(t, q)
}

// TestCloseWaitsForReader: a file that is to be removed stays open until its
// reader is through.
func TestCloseWaitsForReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := newCrashFS()
		q, err := diskqueue.Open(t.TempDir(), diskqueue.Options{SegmentBytes: 1, Wrap: func(diskqueue.FS) diskqueue.FS { return files }})
		if err != nil {
			t.Fatal(err)
		}
		defer q.Close()
		mustAppend(t, q, "one")
		mustAppend(t, q, "two")
		held := make(chan struct{})
		files.onRead = func() { <-held }
		go func() {
			items, err := q.Peek(1)
			if err != nil || len(items) != 1 || string(items[0].Data) != "one" {
				t.Errorf("Peek: %v, %v", items, err)
			}
		}()
		synctest.Wait()
		if err := q.Ack(1); err != nil {
			t.Fatal(err)
		}
		if n := files.closed; n != 0 {
			t.Errorf("%d files closed under their reader", n)
		}
		close(held)
		synctest.Wait()
		if n := files.closed; n != 1 {
			t.Errorf("%d files closed after the read, want 1", n)
		}
	})
}

// TestBroken: after a failed sync the queue refuses everything.
func TestBroken(t *testing.T) {
	files := newCrashFS()
	q, err := diskqueue.Open(t.TempDir(), diskqueue.Options{Wrap: func(diskqueue.FS) diskqueue.FS { return files }})
	if err != nil {
		t.Fatal(err)
	}
	mustAppend(t, q, "one")
	ready := q.Ready(1)
	files.crashed = true
	_, first := q.Append([]byte("two"))
	files.crashed = false
	_, second := q.Append([]byte("three"))
	<-ready
	_, peek := q.Peek(1)
	for i, err := range []error{first, second, peek, q.Ack(1)} {
		if !errors.Is(err, diskqueue.ErrBroken) || !errors.Is(err, errCrash) {
			t.Errorf("call %d: %v, want ErrBroken with its cause", i, err)
		}
	}
	if err := q.Close(); err != nil {
		t.Error(err)
	}
}
