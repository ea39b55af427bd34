package archive

import (
	"context"
	"time"

	"github.com/exonode/exonode/internal/bucket"
)

const (
	// A listing is reused for listRest times as long as it took to read.
	listRest = 20
	// pageEvery is how often an idle node reads a page of packs, on average.
	pageEvery = 2 * time.Minute
)

// lister decides how much of the bucket a round lists. Stores charge for each page, so the cost of an idle node must not
// grow with its history. The newest checkpoints and the owners sort first, and take one request. If the packs don't fit
// on that page, they are listed the more rarely the more pages they take.
type lister struct {
	// recent is the newest listing. It is used again until relist.
	recent *Listing
	relist time.Time
	// listed is when its packs were listed, or zero if they are out of date.
	listed time.Time
	// waiting is set while the node expects the packs to change. woken is when it last got new work.
	waiting bool
	woken   time.Time
}

// ForgetListing makes the next round list the whole bucket.
func (l *lister) ForgetListing() {
	l.relist = time.Time{}
	l.listed = time.Time{}
}

// list returns a listing with the checkpoints after a name.
func (l *lister) list(ctx context.Context, b Bucket, after string) (*Listing, error) {
	began := time.Now()
	if began.Before(l.relist) {
		return l.recent, nil
	}
	whole := l.listed.IsZero() || began.Sub(l.listed) >= l.pause(began)
	listing, err := b.read(ctx, after, whole)
	switch {
	case err != nil:
		return nil, err
	case whole:
		l.listed = began
	case listing.Owners != l.recent.Owners: // the archive was handed over, or emptied
		l.ForgetListing()
		return l.list(ctx, b, after)
	default:
		listing.Packs = l.recent.Packs
		listing.Bytes = l.recent.Bytes
	}
	l.recent = listing
	l.relist = began.Add(min(listRest*time.Since(began), LongestPause))
	return listing, nil
}

// pause returns the time between two listings of the packs.
func (l *lister) pause(now time.Time) time.Duration {
	pause := time.Duration(2*len(l.recent.Packs)/bucket.PageSize) * pageEvery
	if l.waiting {
		return min(pause, now.Sub(l.woken)/2)
	}
	return pause
}
