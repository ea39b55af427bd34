package forward

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/test/s3"
)

// batches is a sink that notes the time and the sequences of each batch.
type batches chan string

func (b batches) send(_ context.Context, batch []message) error {
	b <- fmt.Sprintf("%s %d-%d", time.Now().UTC().Format("02 15:04"), batch[0].sequence, batch[len(batch)-1].sequence)
	return nil
}

func toBucket(t *testing.T, name string) *Destination {
	all, err := parse(nil, fmt.Appendf(nil, "a: {bucket: 's3://%s/history', filter: {kind: order.*}}", name), "", "")
	must(t, err)
	return all[0]
}

func TestObjectsEndByAgeDayAndSize(t *testing.T) {
	s3.Isolate(t, "http://127.0.0.1:1") // never contacted
	d := toBucket(t, "acme")
	synctest.Test(t, func(t *testing.T) { // which begins at midnight
		c, sent := newChain(t), make(batches, 10)
		d.sink = sent
		f, _ := lead(t, c, nil, "", new(receiver))
		f.Replace([]*Destination{d})
		add := func(after time.Duration, kind string, payloads ...string) {
			<-time.After(after)
			c.add(kind, payloads...)
		}
		add(time.Minute, "order.paid", "0")
		add(time.Minute, "user.left", "1")
		add(time.Minute, "order.paid", "2")
		add(4*time.Minute, "order.paid", "3")
		if s := f.Status()[0]; s.Behind != 2 || s.Lag != 0 {
			t.Errorf("while entries accumulate: %+v", s)
		}
		add(24*time.Hour-8*time.Minute, "order.paid", "4")
		add(2*time.Minute, "order.paid", "5")
		want := []string{"01 00:01 0-0", "01 00:08 2-3", "02 00:04 4-4", "02 00:06 5-5"}
		if !testing.Short() {
			add(time.Hour, "order.paid", slices.Repeat([]string{`"` + strings.Repeat("x", objectBytes/2) + `"`}, 3)...)
			want = append(want, "02 01:06 6-7", "02 01:06 8-8")
		}
		<-time.After(time.Hour)
		var got []string
		for len(sent) > 0 {
			got = append(got, <-sent)
		}
		if !slices.Equal(got, want) {
			t.Errorf("sent %q, want %q", got, want)
		}
	})
}

// TestBucketHasEachEntryOnce lets several leaders write overlapping batches.
func TestBucketHasEachEntryOnce(t *testing.T) {
	s, ctx := s3.Start(t), t.Context()
	name := s.NewBucket(s3.Versioned)
	batch := func(epoch, from, to uint64) (all []message) {
		for n := from; n <= to; n++ {
			all = append(all, message{epoch: epoch, sequence: n, time: 1e18, json: fmt.Appendf(nil, `{"sequence":%d,"epoch":%d}`, n, epoch)})
		}
		return all
	}
	old, successor := toBucket(t, name).sink, toBucket(t, name).sink
	must(t, old.send(ctx, batch(0, 0, 2)))
	must(t, successor.send(ctx, batch(0, 0, 4))) // the position was lost

	s.Inject(s3.LoseAnswers)
	if successor.send(ctx, batch(0, 5, 6)) == nil {
		t.Error("a write without an answer succeeded")
	}
	// overtake lets one leader write just before the other's request arrives.
	overtake := func(by sink, batch []message) {
		var done atomic.Bool
		s.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			if r.Method == http.MethodPut && done.CompareAndSwap(false, true) {
				if err := by.send(ctx, batch); err != nil {
					t.Error(err)
				}
			}
			server.ServeHTTP(w, r)
		})
	}
	overtake(old, batch(0, 7, 7))
	must(t, successor.send(ctx, batch(0, 5, 9)))
	overtake(successor, batch(0, 10, 13))
	must(t, old.send(ctx, batch(0, 8, 11)))

	restored := toBucket(t, name).sink
	must(t, restored.send(ctx, batch(0, 0, 11)))
	must(t, restored.send(ctx, batch(7, 12, 12)))

	var got []string
	for _, v := range s.Versions(name) {
		r, err := gzip.NewReader(bytes.NewReader(v.Data))
		must(t, err)
		text := strings.TrimPrefix(v.Key, "history/dt=2001-09-09/a.00000000.")
		for d := json.NewDecoder(r); ; {
			var e struct{ Sequence int }
			if err := d.Decode(&e); err == io.EOF {
				break
			} else {
				must(t, err)
			}
			text += fmt.Sprint(" ", e.Sequence)
		}
		got = append(got, text)
	}
	want := []string{
		"0.000000000000.jsonl.gz 0 1 2", "0.000000000003.jsonl.gz 3 4", "0.000000000005.jsonl.gz 5 6", "0.000000000007.jsonl.gz 7",
		"0.000000000008.jsonl.gz 8 9", "0.000000000010.jsonl.gz 10 11 12 13", "7.000000000012.jsonl.gz 12",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the bucket has:\n%s", strings.Join(got, "\n"))
	}
}
