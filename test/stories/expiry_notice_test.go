package stories

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/forward"
	"github.com/exonode/exonode/test/sim"
)

// forwarded is what a destination reads of a message.
type forwarded struct {
	Sequence        uint64
	Workspace, Kind string
	Incomplete      bool
	Expired         []struct {
		Workspace, Kind string
		First           uint64 `json:"first_sequence"`
		Last            uint64 `json:"last_sequence"`
	}
}

// readDestination returns a directory's text, its events, and those of them that its notices call expired.
func readDestination(t *sim.T, dir string) (text []byte, events, expired []uint64) {
	files, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	t.Must(err)
	for _, file := range files {
		part, err := os.ReadFile(file)
		t.Must(err)
		text = append(text, part...)
	}
	var earlier []forwarded
	for line := range bytes.Lines(text) {
		var m forwarded
		t.Must(json.Unmarshal(line, &m))
		if m.Incomplete {
			t.Errorf("a notice is incomplete: %s", line)
		}
		for _, r := range m.Expired {
			for _, e := range earlier {
				if e.Workspace == r.Workspace && e.Kind == r.Kind && r.First <= e.Sequence && e.Sequence <= r.Last {
					expired = append(expired, e.Sequence)
				}
			}
		}
		if m.Workspace != catalog.SystemWorkspace {
			earlier = append(earlier, m)
			events = append(events, m.Sequence)
		}
	}
	slices.Sort(expired)
	return text, events, slices.Compact(expired)
}

func TestDestinationsLearnWhatHasExpired(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 1, parsePolicy(t, briefPolicy))
		dir := t.TempDir()
		settings := filepath.Join(dir, "forward.yaml")
		t.Must(os.WriteFile(settings, fmt.Appendf(nil, "all: {directory: %[1]s/all}\nnorth: {directory: %[1]s/north, filter: {workspace: north}}\n", dir), 0o600))
		t.Must(os.Mkdir(filepath.Join(dir, "all"), 0o700))
		t.Must(os.Mkdir(filepath.Join(dir, "north"), 0o700))
		n := p.voters[0]
		n.Stop()
		var err error
		n.Config.Forward, err = forward.Load(settings, "")
		t.Must(err)
		t.Start(n)
		t.Await(n.Ready)
		s := erasing{p.as(olga), t}

		const rounds = 30
		agrees := func(when string, wantLeft int) {
			t.Helper()
			time.Sleep(100 * time.Second)
			for _, name := range []string{"all", "north"} {
				text, events, expired := readDestination(t, filepath.Join(dir, name))
				if gone := slices.DeleteFunc(slices.Clone(events), s.has); !slices.Equal(gone, expired) {
					t.Errorf("%s, %s learns of %v, but %v have expired", when, name, expired, gone)
				}
				if name != "north" {
					continue
				}
				if left := len(events) - len(expired); left != wantLeft {
					t.Errorf("%s, north keeps %d entries, want %d", when, left, wantLeft)
				}
				if notices := bytes.Count(text, []byte(catalog.KindChainExpire)); notices > rounds/3 || bytes.Contains(text, []byte("south")) {
					t.Errorf("%s, north has %d notices, or learns of south:\n%s", when, notices, text)
				}
			}
		}
		s.chart("north", "patient/1", "held")
		t.Must(s.holdPerson("person", "patient/1"))
		_, _, err = s.AddHold(t.Context(), client.Hold{ID: "south-inquiry", Workspace: "south", Reason: "case 1"})
		t.Must(err)
		for i := range rounds {
			s.chart("north", fmt.Sprint("patient/", i%10), "one in ten is held")
			s.chart("south", "patient/1", "held")
			lasting := visit(fmt.Sprint(i), "patient/2")
			lasting.Kind = "app.invoice"
			t.Must(only(s.Append(t.Context(), lasting)))
			time.Sleep(time.Second)
		}
		agrees("under the holds", rounds+4)
		s.release("person")
		s.release("south-inquiry")
		agrees("after the releases", rounds)
	})
}
