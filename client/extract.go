package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// ExtractQuery selects the entries of an extract.
type ExtractQuery struct {
	Filter chain.Filter
	// AllWorkspaces selects from every workspace, although the client has a Config.Workspace.
	AllWorkspaces bool
	// From (inclusive) and To (exclusive) limit the sequences. To 0 means the end of the chain.
	From, To uint64
	// PreviousSize is the size in the last line of the previous extract. Unless it is 0, the new one has a consistency proof.
	PreviousSize uint64
	// Keep has the ascending sequences of the previous extract. Set it if the filter has Text, Where, Person, Subject
	// or Actor. An entry whose payload has been erased since may not match these, and would seem to have disappeared.
	Keep []uint64
	// Complete requires a proof that no event is missing. Filter must have a Workspace, and may have only TimeFrom and TimeTo
	// beside it. The extract reaches to the tallies around that period. Without TimeTo, it may lack the events of the last
	// minute. By default, the node adds that proof if it can. NoProof asks for exactly the matching entries instead.
	Complete, NoProof bool
	// NoSteps leaves out the changes of the cluster's keys, the log's restores and recoveries, and the proofs of expiry.
	// Steps asks for them. That is the default, except on a node of release 0.5.0.
	Steps, NoSteps bool
	// Witnessed waits until a quorum of outside witnesses has cosigned the extract's checkpoint.
	Witnessed bool
}

// Extract downloads an extract: the matching entries that the caller may read, with their redactions and a proof against
// a final checkpoint. docs/FORMAT.md describes the file. Extract doesn't verify it.
//
// The caller must close the result. If reading it fails, discard what you have read, and call Extract again.
func (r Reader) Extract(ctx context.Context, q ExtractQuery) (io.ReadCloser, error) {
	if err := r.c.narrowing.filter(&q.Filter, q.AllWorkspaces); err != nil {
		return nil, err
	}
	if err := api.CheckFilterSize(&q.Filter); err != nil {
		return nil, err
	}
	path := "/v1/extract?" + r.extractParameters(q).Encode()
	var body []byte
	if len(q.Keep) > 0 {
		body, _ = json.Marshal(map[string]any{"keep": q.Keep}) // numbers always marshal
	}
	return try(ctx, r, repeatable, func(attempt context.Context, ep *endpoint) (io.ReadCloser, error) {
		return r.openExtract(ctx, attempt, ep, &q.Filter, path, body)
	})
}

// extractParameters returns the query string of the request for an extract.
func (r Reader) extractParameters(q ExtractQuery) url.Values {
	query := url.Values{"previous_size": {fmt.Sprint(q.PreviousSize)}}
	for name, value := range api.Selection(q.Filter, q.From, q.To) {
		query.Set(name, value)
	}
	if q.Complete || q.NoProof {
		query.Set("complete", fmt.Sprint(q.Complete))
	}
	if q.Steps || q.NoSteps {
		query.Set("steps", fmt.Sprint(q.Steps))
	}
	if q.Witnessed {
		query.Set("witnessed", "true")
	}
	if r.level != Linearizable {
		query.Set("consistency", "stale")
	}
	if seen := r.c.seen.Load(); r.level == Session && seen > 0 {
		query.Set("consistency", "session")
		query.Set("at_least", fmt.Sprint(seen-1))
	}
	return query
}

// openExtract asks one node for an extract. body may be nil. attempt limits only the wait for the response's headers,
// and ctx the whole download.
func (r Reader) openExtract(ctx, attempt context.Context, ep *endpoint, f *chain.Filter, path string, body []byte) (_ io.ReadCloser, err error) {
	c := r.c
	ctx, cancel := c.attach(ctx)
	stop := context.AfterFunc(attempt, cancel)
	defer func() {
		stop()
		if err != nil {
			cancel()
		}
	}()
	method := http.MethodGet
	if body != nil {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(ctx, method, ep.base+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	if err := c.authorizeRequest(req); err != nil {
		return nil, err
	}
	//exonode:exempt it only reads
	res, err := c.http.Do(req)
	switch {
	case err != nil && attempt.Err() != nil:
		return nil, attempt.Err()
	case err != nil:
		return nil, err
	case res.StatusCode == http.StatusOK:
		return download{res.Body, cancel, sync.OnceFunc(func() { r.noteTrailers(f, res.Trailer) })}, nil
	}
	defer res.Body.Close()
	if res.StatusCode == http.StatusRequestURITooLong {
		return nil, &api.Error{Code: api.BadField, Message: "the filter is too large for the proxy at " + ep.address, Hint: "shorten it, or raise the proxy's limit on URLs"}
	}
	text, _ := io.ReadAll(io.LimitReader(res.Body, 1<<20)) // refusal copes with a part
	return nil, refusal(res, text)
}

// download is the body of a response. Closing it also ends the context of its request.
type download struct {
	io.ReadCloser
	cancel context.CancelFunc
	// ended is called at the end of the body.
	ended func()
}

// Read implements io.Reader.
func (d download) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	if err == io.EOF {
		d.ended()
	}
	return n, err
}

// Close implements io.Closer.
func (d download) Close() error {
	defer d.cancel()
	return d.ReadCloser.Close()
}
