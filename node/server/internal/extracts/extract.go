package extracts

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/query"
	"github.com/exonode/exonode/node/server/internal/search"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

const (
	// extractTick is the time between checks of the caller's rights, and the longest that a response stays silent.
	extractTick = 5 * time.Second
)

// extraction is one request for an extract.
type extraction struct {
	*Service
	search   *search.Search
	rights   []string // the caller's, at the start
	info     extract.Info
	previous uint64 // the size of the previous extract's checkpoint, or 0
	// keep has ascending sequences. If their payloads are gone, the conditions on payloads don't apply to them.
	keep []uint64
	// nameless is the part of keep that takeNameless has yet to look at.
	nameless []uint64
	// witnessed is set if outside witnesses must have cosigned the checkpoint.
	witnessed bool
	// awaited is set if the extract should be complete. complete is set once it has its tallies.
	awaited  *nodeapi.TallyQuery
	complete *extract.Complete

	checked      time.Time // the last check of the caller's rights
	final        nodeapi.Checkpoint
	out          *extract.Writer
	explanations explanations
	matched      bool // an entry has matched
	doubts       search.Doubts
}

// Serve streams an extract. Once it has begun, an error becomes the last line, and breaks the connection, so
// that programs which only save the body fail too.
func (s *Service) Serve(w http.ResponseWriter, r *http.Request) error {
	x := &extraction{Service: s}
	x.explanations = explanations{reader: s.Reader, redactions: s.Redactions}
	fixed, v := s.Reader.Fix(r.Context())
	if err := x.prepare(r, v); err != nil {
		return err
	}
	if r.Method != http.MethodHead {
		if err := x.awaitTallies(r.Context(), w.Header()); err != nil {
			return err
		}
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if x.info.Selection.Partial {
		w.Header().Set("Exonode-Partial", "true")
	}
	if r.Method == http.MethodHead {
		return nil
	}
	body := newExtractBody(w)
	err := x.write(r.Context(), fixed, body)
	if err != nil {
		failure := api.AsError(s.Cause(r.Context(), err))
		_ = json.NewEncoder(body).Encode(map[string]any{"error": failure.JSON()}) // send reports a failed write
	}
	sendErr := body.send()
	if err != nil || sendErr != nil {
		panic(http.ErrAbortHandler)
	}
	x.doubts.AddHints(x.search.SpellingHint())
	x.doubts.AddHints(x.search.Hints(x.matched)...)
	x.doubts.WriteTrailers(w, x.search.ReadsPayloads())
	return nil
}

// prepare reads the request, and waits for a checkpoint that covers its range.
func (x *extraction) prepare(r *http.Request, v visibility.Visibility) (err error) {
	q := query.FromRequest(r)
	selection := &x.info.Selection
	given := q.Unread()
	filter := q.Filter()
	usersOnly := q.Bool("user_events")
	required := q.Bool("complete")
	wanted := required || !given.Has("complete")
	x.info.WithSteps = q.Bool("steps") || !given.Has("steps")
	x.witnessed = q.Bool("witnessed")
	consistency := q.Consistency()
	from, to := q.Sequences()
	x.previous = q.Position("previous_size")
	if err := q.Done(); err != nil {
		return err
	}
	flags := map[string]bool{"user_events": usersOnly, "complete": required, "steps": x.info.WithSteps, "witnessed": x.witnessed}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if given.Get(name) == "" && !flags[name] { // an unset variable must not hand over everything
			q.Fail(name, "is empty", "give it a value, or omit it")
			return q.Done()
		}
	}
	if x.search, err = search.New(filter); err != nil {
		return err
	}
	if r.Method == http.MethodPost {
		if x.keep, err = readKeep(r.Body); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(r.Context(), x.Timeout)
	defer cancel()
	if err := x.authorize(ctx, v); err != nil {
		return err
	}
	size, err := x.Reader.AwaitConsistency(ctx, consistency)
	if err != nil {
		return err
	}
	if x.previous > size {
		return &api.Error{
			Code: api.Precondition, Field: "previous_size",
			Message: fmt.Sprintf("the previous extract is of a log with %d entries, but this one has only %d", x.previous, size),
			Hint:    "check that it is from this cluster; if so, a restore or recovery has dropped entries",
		}
	}
	if max(from, to) > size {
		return &api.Error{Code: api.BadField, Message: fmt.Sprintf("the chain has %d entries: the range goes beyond its end", size)}
	}
	selection.To = cmp.Or(to, size)
	selection.From = min(from, selection.To)
	selection.Partial = !v.Covers(x.search.Filter)
	x.rights = v.Describe(x.search.Filter)
	selection.Filter = extract.Claim(api.Selection(x.search.Filter, 0, 0))
	x.search.UsersOnly = usersOnly
	x.search.CollectSpellings()
	if usersOnly {
		selection.Filter["user_events"] = "true"
	}
	x.prepareNames()
	if given.Get("consistency") == "stale" {
		size = 0
	}
	switch err := x.unprovable(v, from != 0 || to != 0); {
	case err != nil && required:
		return err
	case err == nil && wanted:
		f := &x.search.Filter
		x.awaited = &nodeapi.TallyQuery{Workspace: f.Workspace, From: f.TimeFrom, To: f.TimeTo, Size: size, Optional: !required}
	}
	if x.info.WithSteps && x.isForCustomer() && mayHaveExpired(x.Reader.View().Expiry(), x.search.Filter.Workspace) {
		x.info.ProvesExpiry = true
		x.explanations.shares = &shares{prover: x.Tallies, workspace: x.search.Filter.Workspace}
	}
	head, err := x.Reader.Head(ctx)
	x.info.Chain = head.Chain
	coverErr := x.cover(ctx, max(selection.To, x.previous, 1))
	return cmp.Or(err, coverErr)
}

// readKeep reads the body of a POST request, for extraction.keep.
func readKeep(in io.Reader) ([]uint64, error) {
	var body struct{ Keep []uint64 }
	d := json.NewDecoder(in)
	d.DisallowUnknownFields()
	if err := d.Decode(&body); err != nil || !slices.IsSorted(body.Keep) {
		return nil, &api.Error{
			Code:    api.BadField,
			Field:   "keep",
			Message: `the body is not {"keep":[…]} with ascending sequences`,
		}
	}
	return body.Keep, nil
}

// authorize refuses a caller who may not run the search, or may read nothing in the workspace that it names.
func (x *extraction) authorize(ctx context.Context, v visibility.Visibility) error {
	if err := x.Reader.MayScan(ctx, v, &x.search.Filter); err != nil {
		return err
	}
	workspace := x.search.Filter.Workspace
	// In the workspace system, a caller without a grant still sees the requests and denials that concern it.
	if workspace == "" || workspace == catalog.SystemWorkspace {
		return nil
	}
	if v.Covers(x.search.Filter) || len(v.Grants(workspace)) > 0 {
		return nil
	}
	return &api.Error{
		Code:    api.Unauthorized,
		Message: fmt.Sprintf("%s may not read the workspace %s", v.Principal(), workspace),
		Hint:    "check the name, or ask an operator for the role reader in that workspace",
	}
}

// cover makes sure that the checkpoint covers a number of entries, and that this node has all that it covers.
func (x *extraction) cover(ctx context.Context, size uint64) (err error) {
	if size <= x.final.Size {
		return nil
	}
	if x.final, err = x.Reader.FinalCheckpoint(ctx, size, x.witnessed); err != nil {
		return err
	}
	_, err = x.Reader.Await(ctx, nodeapi.Consistency{Level: nodeapi.Session, Sequence: x.final.Size - 1})
	return err
}

// nodeTiles is a chain.TileReader for one request.
type nodeTiles struct {
	ctx  context.Context
	node TileReader
}

// ReadTile implements chain.TileReader.
func (t nodeTiles) ReadTile(level int, index uint64, width int) ([]byte, error) {
	return t.node.ReadTile(t.ctx, level, index, width)
}

// write writes all lines. fixed is ctx with the caller's visibility at the start, which decides about all entries.
func (x *extraction) write(ctx, fixed context.Context, body *extractBody) (err error) {
	x.checked = time.Now() // before the write, so that a slow reader doesn't put off the first check
	stop := body.keepAlive()
	defer stop()
	x.out, err = extract.NewCompleteWriter(body, x.info, x.complete, extract.FromTiles(nodeTiles{ctx, x.Tiles}))
	sendErr := body.send()
	if err := cmp.Or(err, sendErr); err != nil {
		return err
	}
	rest := search.Range{From: x.info.Selection.From, To: x.info.Selection.To}
	for rest.Size() > 0 {
		if rest.From, err = x.writeMatches(ctx, fixed, rest); err != nil {
			return err
		}
		if err := x.checkRights(ctx); err != nil {
			return err
		}
	}
	return x.finish(fixed)
}

// writeMatches searches some entries for about extractTick, and returns where to continue.
func (x *extraction) writeMatches(ctx, fixed context.Context, entries search.Range) (next uint64, _ error) {
	limited, cancel := nodeapi.WithScanLimit(fixed, extractTick)
	defer cancel()
	q := seek.Query{Filter: x.search.Filter, From: entries.From, To: entries.To, Want: seek.All}
	for r, err := range x.Reader.Search(limited, q) {
		if timeUp, ok := errors.AsType[*nodeapi.Interrupted](err); ok && ctx.Err() == nil {
			return timeUp.Next, nil
		}
		rightsErr := x.checkRights(ctx)
		if err := cmp.Or(err, rightsErr); err != nil {
			return 0, err
		}
		if err := x.takeNameless(fixed, r.Sequence); err != nil {
			return 0, err
		}
		if err := x.take(fixed, &r); err != nil {
			return 0, err
		}
	}
	return entries.To, x.takeNameless(fixed, entries.To)
}

// checkRights fails if the caller has lost rights since the start. It looks only once per extractTick.
func (x *extraction) checkRights(ctx context.Context) error {
	if time.Since(x.checked) < extractTick {
		return nil
	}
	x.checked = time.Now()
	callerErr := x.Reader.Recheck(x.Reader.Caller(ctx))
	rightsErr := x.Reader.Visibility(ctx).Shrunk(x.rights, x.search.Filter)
	return cmp.Or(callerErr, rightsErr)
}

// take writes a result of the scan if it matches, after the explanations that precede it.
func (x *extraction) take(ctx context.Context, r *chain.Record) error {
	finding, err := x.search.Examine(ctx, r)
	if err != nil {
		return err
	}
	x.doubts.Note(finding)
	found := finding.Answer == facts.Yes
	x.matched = x.matched || found
	_, keep := slices.BinarySearch(x.keep, r.Sequence)
	if !found && !keep {
		return nil
	}
	e, err := r.Decode()
	if err != nil {
		return nodeapi.StoreError(err)
	}
	if !found && !e.Lacks() { // keep applies only if the payload is gone
		return nil
	}
	if err := x.explainUpTo(ctx, r.Sequence); err != nil {
		return err
	}
	if e.Lacks() {
		if err := x.explanations.find(ctx, r); err != nil {
			return err
		}
	}
	return x.out.Add(r, extract.Marks{})
}

// explainUpTo writes the explanations before a selected entry.
func (x *extraction) explainUpTo(ctx context.Context, selected uint64) error {
	due := slices.Collect(x.explanations.before(selected))
	for batch := range slices.Chunk(due, nodeapi.PrefetchEntries) {
		if err := x.Reader.Prefetch(ctx, batch); err != nil {
			return err
		}
		for _, seq := range batch {
			if err := x.explain(ctx, seq); err != nil {
				return err
			}
		}
	}
	return nil
}

// explain writes an explanation, if the caller may see it and the extract doesn't omit it. That always holds for a redaction,
// but not for sweeps and losses, which can tell about other workspaces.
func (x *extraction) explain(ctx context.Context, seq uint64) error {
	if slices.Contains(x.explanations.public, seq) {
		r, err := x.Reader.PublicRoot(ctx, seq)
		if err != nil {
			return err
		}
		return x.out.Add(&r, extract.Marks{Explains: true})
	}
	r, err := x.Reader.RecordUnless(ctx, seq, x.omits)
	if r == nil {
		return err
	}
	return x.out.Add(r, extract.Marks{Explains: true})
}

// finish writes the remaining explanations, and the last line. An explanation may be newer than the first checkpoint.
func (x *extraction) finish(ctx context.Context) error {
	soon, cancel := context.WithTimeout(ctx, x.Timeout)
	defer cancel()
	if err := x.cover(soon, x.explanations.newest+1); err != nil {
		return err
	}
	if x.info.WithSteps {
		if err := x.addSteps(ctx); err != nil {
			return err
		}
	}
	note, err := checkpoint.ParseNote(x.final.Note)
	explainErr := x.explainUpTo(ctx, x.final.Size)
	if err := cmp.Or(err, explainErr); err != nil {
		return err
	}
	if x.info.WithSteps {
		if err := x.addHistory(ctx); err != nil {
			return err
		}
	}
	if x.info.ProvesExpiry {
		x.addShares()
	}
	if x.previous == 0 {
		return x.out.Close(note, nil)
	}
	root, err := x.Prover(ctx).RootAt(x.previous)
	proof, proofErr := x.Prover(ctx).ConsistencyProof(x.previous, x.final.Size)
	if err = cmp.Or(err, proofErr); err != nil {
		return nodeapi.StoreError(err)
	}
	return x.out.Close(note, &extract.Consistency{Size: x.previous, Root: root, Proof: proof})
}
