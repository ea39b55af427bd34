//level:full
//race:gate

package reads

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/nodeapi"
)

func codeOf(err error) api.Code {
	if e := (*api.Error)(nil); errors.As(err, &e) {
		return e.Code
	}
	return ""
}

// TestReaderSaysWhy checks the error code of every read that can be refused.
func TestReaderSaysWhy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, err := ledger.Create("ledger", ledger.Options{FS: vfs.NewMem()})
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		if err := store.Commit(ledgertest.NewBuilder(1).NextN(3, 10)); err != nil {
			t.Fatal(err)
		}
		r := Reader{store: store, growth: wait.NewGrowth(3)}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if size, err := r.Await(ctx, nodeapi.Consistency{Level: nodeapi.Session, Sequence: 2}); size != 3 || err != nil {
			t.Errorf("entry 2 of 3: %d, %v", size, err)
		}
		if size, err := r.Await(ctx, nodeapi.Consistency{Level: nodeapi.Stale}); size != 3 || err != nil {
			t.Errorf("stale: %d, %v", size, err)
		}
		_, behind := r.Await(ctx, nodeapi.Consistency{Level: nodeapi.Session, Sequence: 3})
		_, missing := r.Record(ctx, 3)
		_, unknown := r.Lookup(ctx, chain.Key{Workspace: "w", Source: "s", ID: "i"})
		for _, test := range []struct {
			name string
			err  error
			want api.Code
		}{
			{"a session that is ahead", behind, api.BehindSession},
			{"an entry that is not there", missing, api.NotFound},
			{"a key that is not there", unknown, api.NotFound},
		} {
			if got := codeOf(test.err); got != test.want {
				t.Errorf("%s: %v, want code %s", test.name, test.err, test.want)
			}
		}
		gone, leave := context.WithCancel(t.Context())
		leave()
		if _, err := r.Await(gone, nodeapi.Consistency{Level: nodeapi.Session, Sequence: 3}); !errors.Is(err, context.Canceled) {
			t.Errorf("a caller that left: %v", err)
		}
		if err := nodeapi.StoreError(errors.New("disk")); codeOf(err) != api.Internal {
			t.Errorf("a store's error: %v", err)
		}
		if err := nodeapi.StoreError(context.DeadlineExceeded); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a deadline: %v", err)
		}
	})
}
