package governance

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/node/server/internal/limit"
	"github.com/exonode/exonode/node/server/internal/query"
)

const (
	// tryEntries is the maximum number of entries per trial, and tryTime its time limit.
	tryEntries = 100_000
	tryTime    = 20 * time.Second
	// tryStep is the number of entries between reports of progress.
	tryStep = 2000
	// tryChanges is the maximum number of groups in a result.
	tryChanges = 100
)

// TryLine is a line of the response to POST /v1/policy/try. Entries [From, Next) of [From, To) have been compared.
// The last line has a result or an error.
type TryLine struct {
	From   uint64     `json:"from"`
	Next   uint64     `json:"next"`
	To     uint64     `json:"to"`
	Result *tryResult `json:"result,omitempty"`
	Error  string     `json:"error,omitempty"`
}

type tryResult struct {
	// Since is the time of the first entry that was read.
	Since string `json:"since,omitempty"`
	// Restricted is set if the caller may not read every entry.
	Restricted bool        `json:"restricted,omitempty"`
	Verdicts   uint64      `json:"verdicts"`
	Differ     uint64      `json:"differ"`
	Changes    []tryChange `json:"changes"`
}

// tryChange is a group of verdicts that would differ; see fsm.TrialChange.
type tryChange struct {
	Gate     string   `json:"gate"`
	Kind     string   `json:"kind"`
	Was      string   `json:"was"`
	Would    string   `json:"would"`
	Needed   string   `json:"needed,omitempty"`
	Needs    string   `json:"needs,omitempty"`
	Count    uint64   `json:"count"`
	Examples []uint64 `json:"examples"`
	Why      string   `json:"why,omitempty"`
}

// TryPolicy reports the recent verdicts that a policy would change, among the entries that the caller may read.
// The response has one JSON object per line, so that callers can show progress.
func (s *Service) TryPolicy(w http.ResponseWriter, r *http.Request) error {
	q := query.FromRequest(r)
	to := q.Position("to")
	c, err := s.readCandidate(r, q)
	if err != nil {
		return err
	}
	if c.policy == nil {
		return &api.Error{Code: api.BadField, Field: "policy", Message: (&policyfile.Error{Problems: c.problems}).Error()}
	}
	waiting, cancel := context.WithTimeout(r.Context(), tryTime)
	defer cancel()
	end, err := s.Trying.Take(waiting)
	if err != nil {
		return err
	}
	defer end()
	ctx, cancel := context.WithTimeout(r.Context(), tryTime)
	defer cancel()
	defer context.AfterFunc(s.Stopping, cancel)()

	// A caller that stops reading must not keep its turn. If a write fails, the request's context ends.
	response := http.NewResponseController(w)
	_ = response.SetWriteDeadline(time.Now().Add(tryTime + s.Timeout))
	defer func() { _ = response.SetWriteDeadline(time.Time{}) }()
	w.Header().Set("Content-Type", "application/x-ndjson")
	line := TryLine{To: min(cmp.Or(to, c.size), c.size)}
	line.From = line.To - min(line.To, tryEntries)
	line.Next = line.From
	lines := &tryLines{w: w}
	defer lines.stop()
	send := func() { lines.send(line) }
	if line.Result, err = s.try(ctx, fsm.NewPreview(c.now, c.policy), &line, send); err != nil {
		line.Error = api.AsError(err).Message
	}
	send()
	return nil
}

// tryLines writes the lines of a trial. While the trial waits for the archive, it repeats the last report of progress,
// so that proxies don't end the response.
type tryLines struct {
	w http.ResponseWriter

	mu     sync.Mutex // guards the fields below, and writes to w
	last   TryLine
	repeat *time.Timer // nil before the first line, and after stop
}

// send writes a line.
func (l *tryLines) send(line TryLine) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = line
	if l.repeat == nil {
		l.repeat = time.AfterFunc(limit.Silence, l.sendAgain)
	}
	l.write()
}

// sendAgain repeats the last line, unless it ends the response.
func (l *tryLines) sendAgain() {
	l.mu.Lock()
	defer l.mu.Unlock()
	final := l.last.Result != nil || l.last.Error != ""
	if l.repeat != nil && !final {
		l.write()
	}
}

// write writes the last line. If that fails, the request's context ends.
func (l *tryLines) write() {
	_ = json.NewEncoder(l.w).Encode(l.last)
	_ = http.NewResponseController(l.w).Flush()
	l.repeat.Reset(limit.Silence)
}

// stop must be called before the handler returns.
func (l *tryLines) stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.repeat != nil {
		l.repeat.Stop()
		l.repeat = nil
	}
}

// try compares the entries of a line, and advances its Next. If ctx ends, it returns what it has found so far.
func (s *Service) try(ctx context.Context, preview *fsm.Preview, line *TryLine, progress func()) (*tryResult, error) {
	res := &tryResult{Restricted: !s.Reader.Visibility(ctx).Covers(chain.Filter{}), Changes: []tryChange{}}
	for line.Next < line.To && ctx.Err() == nil {
		progress()
		end := min(line.Next+tryStep, line.To)
		for record, err := range s.Reader.Scan(ctx, chain.Filter{}, line.Next, end, false) {
			if ctx.Err() != nil {
				break
			}
			var entry chain.Entry
			if err == nil {
				entry, err = record.Decode()
			}
			if err == nil {
				err = preview.Add(&entry)
			}
			if err != nil {
				return nil, err
			}
			line.Next = record.Sequence + 1
			if res.Since == "" {
				res.Since = entryjson.Time(entry.Header.Time)
			}
		}
		if ctx.Err() == nil {
			line.Next = end
		}
	}
	report := preview.Report()
	res.Verdicts = report.Verdicts
	for _, c := range report.Changes {
		res.Differ += c.Count
		was, would := c.Words()
		if len(res.Changes) < tryChanges {
			res.Changes = append(res.Changes, tryChange{
				Gate: c.Gate, Kind: c.Kind, Was: was, Would: would, Needed: c.Needed, Needs: c.Needs,
				Count: c.Count, Examples: c.Examples, Why: gates.Explain(c.Reasons),
			})
		}
	}
	return res, nil
}
