package governance

import (
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// flushLog notes the time of each flush.
type flushLog struct {
	*httptest.ResponseRecorder
	began time.Time
	times []time.Duration
}

func (w *flushLog) Flush() { w.times = append(w.times, time.Since(w.began)) }

// TestTrialRepeatsItsProgress checks that a trial that has begun isn't silent while it waits for entries.
func TestTrialRepeatsItsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &flushLog{ResponseRecorder: httptest.NewRecorder(), began: time.Now()}
		lines := &tryLines{w: w}
		lines.send(TryLine{To: 1})
		<-time.After(17 * time.Second)
		lines.stop()
		<-time.After(time.Minute)
		if want := []time.Duration{0, 5 * time.Second, 10 * time.Second, 15 * time.Second}; !slices.Equal(w.times, want) {
			t.Errorf("sent lines at %v, want %v", w.times, want)
		}
		if want := strings.Repeat(`{"from":0,"next":0,"to":1}`+"\n", 4); w.Body.String() != want {
			t.Errorf("sent %q, want %q", w.Body, want)
		}
	})
}
