package hook

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/cmd/exoguard/internal/guard"
)

// maxOpen is how many calls may lack an outcome before the oldest is recorded as unknown. Hosts don't tell
// hooks that the user has declined a call, and a principal has only 128 open permits.
const maxOpen = 32

// permits keeps the permits whose outcome isn't recorded, one private file each, in a directory per cluster and
// caller. Hooks run concurrently, and need no lock: names are unique, and reports can be repeated. The files
// aren't synced, since a permit whose file is lost only expires without an outcome.
type permits struct {
	dir   string
	guard *guard.Guard
}

// permit is the content of a file, which has no arguments of the call. The file is called
// PERMIT.SESSION.CALL.open until the host has reported the outcome, and PERMIT.SESSION.CALL.ended until the
// cluster has recorded it.
type permit struct {
	Number  uint64         `json:"permit"`
	Expires time.Time      `json:"expires"`
	Action  guard.Action   `json:"action"`
	Input   string         `json:"input"` // a digest
	Report  api.CallReport `json:"report"`
}

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:12])
}

func openSuffix(session, key string) string {
	return "." + digest(session) + "." + digest(key) + ".open"
}

// keep notes a permit before its call runs. It returns the file's name.
func (ps permits) keep(session, key string, p permit) (string, error) {
	name := fmt.Sprintf("%020d", p.Number) + openSuffix(session, key)
	p.Report = api.CallReport{Outcome: api.Undetermined, Result: json.RawMessage(`{"note":"the host didn't say whether the call ran"}`)}
	return name, ps.write(name, p)
}

func (ps permits) write(name string, p permit) error {
	return os.WriteFile(filepath.Join(ps.dir, name), []byte(marshal(p)), 0o600)
}

func (ps permits) read(name string) (p permit, err error) {
	b, err := os.ReadFile(filepath.Join(ps.dir, name))
	if err == nil {
		err = json.Unmarshal(b, &p)
	}
	return p, err
}

// names lists the files, oldest first.
func (ps permits) names() (names []string) {
	entries, _ := os.ReadDir(ps.dir) // without the directory, there are none
	for _, e := range entries {
		if ext := filepath.Ext(e.Name()); ext == ".open" || ext == ".ended" {
			names = append(names, e.Name())
		}
	}
	return names
}

// end records the outcome of a call. Of equal calls, it takes the newest, since an older one may never have run.
// If the cluster doesn't answer, a later hook sends the report.
func (ps permits) end(ctx context.Context, session, key string, report func(permit) api.CallReport) error {
	suffix := openSuffix(session, key)
	for _, name := range slices.Backward(ps.names()) {
		ended := strings.TrimSuffix(name, ".open") + ".ended"
		if !strings.HasSuffix(name, suffix) {
			continue
		}
		p, err := ps.read(name)
		if err == nil {
			err = os.Remove(filepath.Join(ps.dir, name)) // of two hooks, one succeeds
		}
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return err
		}
		p.Report = report(p)
		_ = ps.write(ended, p) // it only matters if the report fails, which is then returned
		return ps.tell(ctx, ended, p)
	}
	return nil // the call was blocked, or began before the installation
}

// tell sends a permit's report. It keeps the file if another try might succeed.
func (ps permits) tell(ctx context.Context, name string, p permit) error {
	err := ps.guard.Tell(ctx, p.Number, p.Report)
	if err == nil || guard.Refused(err) && api.CodeOf(err) != api.Unauthorized || time.Since(p.Expires) > 7*24*time.Hour {
		_ = os.Remove(filepath.Join(ps.dir, name)) // another hook may have been faster
	}
	return err
}

// settle reports the permits that no hook is about to report: those whose report failed, those that have expired,
// the oldest beyond maxOpen, and all of a session that has ended.
func (ps permits) settle(ctx context.Context, endedSession string) {
	ctx, cancel := context.WithTimeout(ctx, settleTime)
	defer cancel()
	var reports sync.WaitGroup
	defer reports.Wait()
	names := ps.names()
	for i, name := range names {
		p, err := ps.read(name)
		switch {
		case err != nil:
			if len(names)-i > maxOpen { // a crash has left it empty
				_ = os.Remove(filepath.Join(ps.dir, name))
			}
		case strings.HasSuffix(name, ".ended"), len(names)-i > maxOpen, time.Now().After(p.Expires),
			endedSession != "" && strings.Contains(name, digest(endedSession)):
			reports.Go(func() { _ = ps.tell(ctx, name, p) }) // the next hook tries again
		}
	}
}
