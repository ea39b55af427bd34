//go:build linux

package damage

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/chaos/corrupt"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
)

// release is the directory of a lab that a released commit wrote.
type release struct {
	Commit, Lab string
	// Entry is a known entry, and Hash its hash.
	Entry uint64
	Hash  string
	// Standby names the lab's standby, if it has one.
	Standby string
}

// TestReleased checks that the data directories of released commits open in full and gain their checksums.
// After that, a node finds and repairs damage to a file that the release wrote.
func TestReleased(t *testing.T) {
	needTrials(t)
	t.Parallel() // beside the building of the templates, which mostly waits
	for _, r := range []release{
		{"51b0d3d", "city", 93, "008cb5fc8ce73dcda7e5255e0b986f8341cb2bc21d8e1f8fbc53a84d0bd7e88f", ""},
		{"79cdd75", "harbour", 272, "60764684cc3ae52f633f491a667ecc366fe7918c95850e6b4f1c9e2a368e2f09", ""},
		{"a88cfd9c", "orchard", 4726, "a97fc05f18f2e4f5f8c40c1922f057ce8bfc892c1c7fb80cd396ccd86454465c", ""},
		{"4c3aa112", "meadow", 4778, "6f3194864f96ef1c9d39a31af0c66dbd8420cd72ca37b4c11d26cf1d4362a323", ""},
		{"64c7dd96", "vineyard", 4679, "afc60b82d10876f772afffd5bda7fdca4b13a9f7146c1499806dfdbd8a1bbcf0", ""},
		{"e94d53ec", "quarry", 4696, "72c5705704b1d279333a4023ab2dded6fe36289d6aec020f712bcd4426c2cda5", "n4"},
		{"5bf1015f", "summit", 4687, "6e578b7e2f8c56acbe560a2cd73d76ecdb90de0f8755a7ec007ee14dba45700a", ""},
	} {
		t.Run(r.Commit, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			archive := filepath.Join("../../cmd/exonode/testdata/released", r.Commit, r.Lab+".tar.gz")
			if out, err := exec.Command("tar", "xzf", archive, "--no-same-owner", "-C", dir).CombinedOutput(); err != nil {
				t.Fatalf("unpack %s: %v\n%s", archive, err, out)
			}
			dir = filepath.Join(dir, r.Lab)
			locations, err := fs.Glob(os.DirFS(dir), "*/ledger/ARCHIVE") // the archive has moved with the nodes
			must(t, err)
			for _, name := range locations {
				must(t, os.WriteFile(filepath.Join(dir, name), []byte(filepath.Join(dir, "archive")+"\n"), 0o600))
			}
			_, err = job{Dir: dir, Release: &r}.run()
			must(t, err)
		})
	}
}

func (r release) run(t *testing.T, j job) {
	s := &scene{cluster: openCluster(t, j, family{Nodes: 3, Backend: "wal"}), victim: "n2", standby: r.Standby}
	s.truth = truth{Sequences: []uint64{r.Entry}, IDs: make(map[string]string)}
	s.start(s.names()...)
	for _, name := range s.names() {
		s.watch("the checksums of "+name, func() error {
			st, err := s.status(name)
			if err != nil || st.Storage == nil || st.Storage.ScrubEnded.IsZero() {
				return fmt.Errorf("it hasn't checked its files: %w", err)
			}
			s.truth.IDs[name] = st.NodeID
			format, err := os.ReadFile(filepath.Join(s.DataDir(name), "FORMAT"))
			if err != nil || !strings.HasPrefix(string(format), fmt.Sprintf("exonode-data/%d\n", gates.NewestRules)) {
				return fmt.Errorf("its format is %q: %w", format, err)
			}
			_, err = os.Stat(filepath.Join(s.DataDir(name), "SUMS"))
			return err
		})
	}
	r.check(s)
	r.checkComplete(s)
	s.remedy() // no node may record a repair

	s.halt(false)
	keys, err := fs.Glob(os.DirFS(s.DataDir(s.victim)), "keys/log-*.key")
	if len(keys) == 0 {
		t.Fatalf("%s doesn't have the log's key: %v", s.victim, err)
	}
	s.Blows = []blow{{s.victim, keys[0], corrupt.Flip}}
	_, err = corrupt.File(vfs.Default, filepath.Join(s.DataDir(s.victim), keys[0]), corrupt.Flip, rand.New(rand.NewPCG(1, 1)))
	must(t, err)
	s.start(s.names()...)
	r.check(s)
	if s.remedy() == harmless {
		t.Errorf("%s has missed the damage", s.victim)
	}
}

// checkComplete asks each node for a complete extract of the workspace with the release's oldest event.
func (r release) checkComplete(s *scene) {
	ctx := s.t.Context()
	var filter chain.Filter
	for e, err := range s.on(s.victim).List(ctx, client.ListQuery{To: r.Entry + 1}) {
		must(s.t, err)
		if e.Header.Workspace != "system" {
			filter.Workspace = e.Header.Workspace
			break
		}
	}
	for _, name := range s.names() {
		body, err := s.on(name).Extract(ctx, client.ExtractQuery{Filter: filter, Complete: true})
		must(s.t, err)
		result, err := extract.Verify(body, extract.Options{})
		must(s.t, err)
		must(s.t, body.Close())
		if !result.Tallied || result.Entries == 0 || result.Inconclusive != nil { // the new leader's root explains the release's expiries
			s.t.Errorf("the extract from %s: %v", name, result.Summary())
		}
	}
}

// check waits until the cluster is whole, and reads the released entries from every node.
func (r release) check(s *scene) {
	s.heal()
	for _, name := range s.names() {
		s.await("the entries of "+name, func() error {
			var last client.Entry
			count := uint64(0)
			for e, err := range s.on(name).List(s.t.Context(), client.ListQuery{To: r.Entry + 1}) {
				if err != nil {
					return err
				}
				last, count = e, count+1
			}
			if count != r.Entry+1 || last.Hash.String() != r.Hash {
				s.t.Fatalf("%s lists %d entries with the hash %v, want %d with %s", name, count, last.Hash, r.Entry+1, r.Hash)
			}
			return nil
		})
	}
}
