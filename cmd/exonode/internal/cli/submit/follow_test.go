//level:full
//race:never

package submit

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/logfollow"
)

func TestFollowReportsEachOutage(t *testing.T) {
	var notes strings.Builder
	r := newOutage(&cli.Printer{Stderr: &notes})
	defer r.job.Stop()
	down := &api.Error{Code: api.NoLeader}
	if err := errors.Join(r.filter(nil), r.filter(down), r.filter(down), r.filter(nil), r.filter(logfollow.ErrTruncated), r.filter(down)); err != nil {
		t.Fatal(err)
	}
	const note = "the cluster is unavailable (no_leader): retrying\n"
	if notes.String() != note+"the cluster is available again\n"+note {
		t.Errorf("the notes are %q", &notes)
	}
	for _, err := range []error{io.ErrClosedPipe, &client.IncompleteError{Cause: &api.Error{Code: api.Unauthorized}}} {
		if r.filter(err) == nil {
			t.Errorf("it continues after %v", err)
		}
	}
}
