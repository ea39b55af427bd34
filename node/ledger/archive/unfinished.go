package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/node/ledger/erasuretracker"
	"github.com/exonode/exonode/node/ledger/segments"
)

// A crash during an upload leaves payloads in the bucket, outside any object. So after an erasure, each node looks for
// unfinished uploads. The leader aborts them, and the others wait for that. The leader uploads nothing meanwhile, so it
// needs no clock to tell which uploads are old.
//
// One request covers the chain's folder. But MinIO shows uploads only by their exact names. So a node also asks about
// each pack that it has just verified, and about each pack without payloads. The latter finds an interrupted first
// upload even if another leader has packed the entries differently, since the headers go first.

const (
	// roundUploadChecks is the number of objects whose uploads a round checks, beside those that it verifies.
	roundUploadChecks = 100
	// askAfterRefusal is how long a node waits for an operator to grant the permission, or for new credentials.
	askAfterRefusal = 10 * time.Minute
	// unfinishedMark follows the tags in a stub while the pack may have unfinished uploads.
	unfinishedMark = " +"
)

var errUploadsUnchecked = errors.New("this node could not rule out unfinished uploads before its restart, and has not checked again yet")

// uploadChecks tracks the search for unfinished uploads.
type uploadChecks struct {
	// open has the objects, and the folder, that may have unfinished uploads.
	open map[string]retryState
	// erasures and marked stand for the erasures that the last search covers. wrote is set if it could abort uploads.
	erasures erasuretracker.Check
	marked   uint64
	wrote    bool
}

// verdict reports whether erasures must wait for a check. They don't wait for a store that refuses it, or for longer
// than leaderDelay. doubt then has the cause.
func (c *uploadChecks) verdict(now time.Time) (waits bool, doubt error) {
	first := "" // of the names in doubt, so that the cause is stable
	for name, state := range c.open {
		overdue := state.err != nil && now.Sub(state.since) >= leaderDelay
		switch {
		case !isRefused(state) && !overdue:
			waits = true
		case doubt == nil || name < first:
			first = name
			doubt = state.err
		}
	}
	return waits, doubt
}

func isRefused(state retryState) bool { return errors.Is(state.err, bucket.ErrRefused) }

// require makes a check due.
func (c *uploadChecks) require(name string) {
	state := c.open[name]
	if isRefused(state) {
		state = retryState{}
	}
	state.until = time.Time{}
	c.open[name] = state
}

// due returns the names to check now. Those that have failed come last, so that they keep no others waiting.
func (c *uploadChecks) due(now time.Time) []string {
	var fresh, failed []string
	for name, state := range c.open {
		if state.err == nil {
			fresh = append(fresh, name)
		} else if !now.Before(state.until) {
			failed = append(failed, name)
		}
	}
	slices.Sort(fresh)
	slices.Sort(failed)
	return append(fresh, failed...)
}

// beginUploadChecks begins a search after a start, after an erasure, and when this node becomes the writer.
func (r *round) beginUploadChecks(erasures erasuretracker.Check, marked uint64) {
	if r.owner != r.epoch || len(r.listing.Packs) == 0 {
		return
	}
	c := &r.unfinished
	writes := r.mayWrite(segments.Range{})
	erased := erasures.Needed && erasures != c.erasures
	// The entry of a redaction may be in the leader's open segment, but in a closed one elsewhere.
	othersMayWait := writes && (!c.wrote || marked != c.marked)
	c.erasures = erasures
	c.marked = marked
	c.wrote = writes
	if !erased && !othersMayWait {
		return
	}
	for name := range c.open {
		c.require(name)
	}
	c.require(r.Bucket.packFolder())
	for _, p := range r.packs {
		if !p.hasBothObjects() || r.leftover(p) {
			c.require(p.Object(segments.Envelope))
		}
	}
}

// runUploadChecks does the checks that are due. Only the disk can fail it.
func (r *round) runUploadChecks(ctx context.Context) error {
	c := &r.unfinished
	folder := r.Bucket.packFolder()
	began := time.Now()
	if slices.Contains(c.due(began), folder) {
		r.checkFolder(ctx, folder)
	}
	for i, name := range c.due(began) {
		switch {
		case name == folder:
			continue
		case c.open[folder].err != nil: // the same request for an object would fail too
			c.open[name] = c.open[folder]
			continue
		case i >= roundUploadChecks || time.Since(began) >= requestTimeout:
			r.behind = r.behind || c.open[name].err == nil
			return nil
		}
		if !r.checkUploads(ctx, name) {
			continue
		}
		p := r.known[strings.TrimSuffix(name, ".payloads")]
		if p != nil && p.state == verified {
			if err := r.Files.SetTags(p.Range, p.tags); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkFolder requires a check of each object with payloads for which the store shows an upload.
func (r *round) checkFolder(ctx context.Context, folder string) {
	uploads, err := r.listUploads(ctx, folder)
	r.unfinished.record(folder, err)
	for _, u := range uploads {
		if strings.HasSuffix(u.Name, ".payloads") {
			r.unfinished.require(u.Name)
		}
	}
}

// checkUploads reports whether an object has no unfinished uploads any more.
func (r *round) checkUploads(ctx context.Context, name string) (none bool) {
	if folder := r.unfinished.open[r.Bucket.packFolder()]; folder.err != nil { // this request would fail or stall too
		r.unfinished.open[name] = folder
		return false
	}
	err := r.abortUploads(ctx, name)
	r.unfinished.record(name, err)
	return err == nil
}

// record notes the result of a check.
func (c *uploadChecks) record(name string, err error) {
	if err == nil {
		delete(c.open, name)
		return
	}
	state := c.open[name].after(err, time.Now())
	if isRefused(state) {
		state.until = time.Now().Add(askAfterRefusal)
	}
	c.open[name] = state
}

// abortUploads returns nil once the store shows no unfinished upload of an object.
func (r *round) abortUploads(ctx context.Context, name string) error {
	uploads, err := r.listUploads(ctx, name)
	if err != nil || len(uploads) == 0 {
		return err
	}
	if !r.mayWrite(segments.Range{}) {
		return fmt.Errorf("the leader has not aborted an unfinished upload of %s", name)
	}
	for _, u := range uploads {
		// This checks the right to write after the listing, so the upload can't be a later leader's.
		if err := r.write(ctx, func() error { return r.Bucket.Abort(ctx, u) }); err != nil {
			return err
		}
		r.Log.Info("aborted an unfinished upload to the archive", "object", name)
	}
	uploads, err = r.listUploads(ctx, name)
	if err == nil && len(uploads) > 0 {
		return fmt.Errorf("%s still lists an unfinished upload of %s after an abort", r.location, name)
	}
	return err
}

func (r *round) listUploads(ctx context.Context, name string) ([]bucket.Upload, error) {
	ctx, _, stop := limitSilence(ctx, r.Bucket.Bucket, listTimeout)
	defer stop()
	uploads, err := r.Bucket.Uploads(ctx, name)
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return uploads, nil
}
