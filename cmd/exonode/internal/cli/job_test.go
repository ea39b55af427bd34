package cli

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
)

var errExpired = &api.Error{Code: api.Unauthorized, Message: "the token has expired", Hint: "get another"}

// testJob runs a test with a job on virtual time. expect lets time pass, and compares what was printed since its last call.
func testJob(t *testing.T, patience time.Duration, test func(job *Job, expect func(time.Duration, string))) {
	synctest.Test(t, func(t *testing.T) {
		var notes strings.Builder
		pr := &Printer{Stderr: &notes}
		job := pr.NewJob(JobConfig{Undone: "nothing done", Resumed: "working again", Announce: pr.NoteError, Patience: patience})
		defer job.Stop()
		test(job, func(d time.Duration, want string) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			job.mu.Lock()
			defer job.mu.Unlock()
			if notes.String() != want {
				t.Errorf("printed %q, want %q", &notes, want)
			}
			notes.Reset()
		})
	})
}

func TestJobRepeatsItsError(t *testing.T) {
	const cause = "the token has expired (unauthorized)\n  get another\n"
	testJob(t, 0, func(job *Job, expect func(time.Duration, string)) {
		expect(time.Hour, "")
		job.Record(nil)
		expect(10*time.Second, "")
		job.Record(errExpired)
		job.Record(errExpired)
		job.Record(&api.Error{Code: api.QueueFull, Message: "too many refused requests"})
		expect(59*time.Second, "exonode: "+cause)
		expect(time.Second, "exonode: nothing done for 1m10s, since 2000-01-01T01:00:00Z: "+cause)
		expect(5*time.Minute, "exonode: nothing done for 6m10s, since 2000-01-01T01:00:00Z: "+cause)
		job.Record(&api.Error{Code: api.NoLeader, Message: "no leader"})
		expect(0, "exonode: no leader (no_leader)\n")
		expect(5*time.Minute, "exonode: nothing done for 11m10s, since 2000-01-01T01:00:00Z: no leader (no_leader)\n")
		job.Record(nil)
		expect(time.Hour, "working again, after 11m10s\n")
		job.Record(errExpired)
		job.Stop()
		expect(time.Hour, "exonode: "+cause)
	})
}

func TestJobIsPatient(t *testing.T) {
	testJob(t, time.Hour, func(job *Job, expect func(time.Duration, string)) {
		job.Record(&api.Error{Code: api.NoLeader, Message: "no leader"})
		expect(time.Hour, "exonode: no leader (no_leader)\n")
		expect(time.Minute, "exonode: nothing done for 1h1m0s, since 2000-01-01T00:00:00Z: no leader (no_leader)\n")
	})
}

func TestJobRemindsInJSON(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var notes strings.Builder
		pr := &Printer{Stderr: &notes, Output: "json"}
		job := pr.NewJob(JobConfig{Undone: "nothing done"})
		job.Record(errExpired)
		time.Sleep(2 * time.Minute)
		job.Stop()
		var got struct{ Error ErrorView }
		err := json.Unmarshal([]byte(notes.String()), &got)
		want := ErrorView{Code: "unauthorized", Message: "nothing done for 1m0s, since 2000-01-01T00:00:00Z: the token has expired", Hint: "get another"}
		if err != nil || got.Error != want {
			t.Errorf("%s: %v", &notes, err)
		}
	})
}
