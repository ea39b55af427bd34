package chaos

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/client"
)

// dataFiles stand for a node's data directory.
var dataFiles = map[string]string{
	"FORMAT": "format", "LOCK": "", "raft/raft.db": "vote", "raft/wal/1.wal": "log", "ledger/db/1.sst": "rows", "damaged/raft/raft.db": "old vote",
}

// damageFresh damages a new copy of dataFiles, which also has links to a file and a directory outside. It
// returns the files that changed.
func damageFresh(t *testing.T, a Action) (changed []string, said string, err error) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "n1")
	files := maps.Clone(dataFiles)
	files["../outside/file"] = "not the node's"
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.Symlink("../outside", filepath.Join(dir, "linked")), os.Symlink("../outside/file", filepath.Join(dir, "link"))); err != nil {
		t.Fatal(err)
	}
	file, what, err := damageOne(dir, &a)
	for name, content := range files {
		if b, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(b) != content {
			changed = append(changed, name)
		}
	}
	return changed, file + ": " + what, err
}

func TestDamagesOneMatchingFile(t *testing.T) {
	seeds := uint64(4)
	if testing.Short() {
		seeds = 1
	}
	for pattern, want := range map[string]string{
		"":             "FORMAT LOCK ledger/db/1.sst raft/raft.db raft/wal/1.wal",
		"raft/":        "raft/raft.db raft/wal/1.wal",
		"*/*.db":       "raft/raft.db",
		"l*":           "ledger/db/1.sst",
		"./raft/w*/1*": "raft/wal/1.wal",
	} {
		for _, kind := range Damages() {
			for seed := uint64(1); seed <= seeds; seed++ {
				a := Action{File: pattern, Damage: kind, Seed: seed}
				changed, said, err := damageFresh(t, a)
				if err != nil || len(changed) != 1 || !slices.Contains(strings.Fields(want), changed[0]) || !strings.HasPrefix(said, changed[0]+": ") {
					t.Fatalf("%+v changed %q and said %q, %v; want one of %s", a, changed, said, err, want)
				}
				if _, again, _ := damageFresh(t, a); again != said {
					t.Errorf("%+v: first %q, then %q", a, said, again)
				}
			}
		}
	}
	for _, pattern := range []string{"link", "linked/file", "damaged", "none", "LOCK"} {
		if changed, _, err := damageFresh(t, Action{File: pattern, Seed: 1}); err == nil || len(changed) > 0 {
			t.Errorf("%s changed %q, %v", pattern, changed, err)
		}
	}
}

// healthyLab returns what the lab sees of five healthy voters.
func healthyLab(c *Controller) (s history.Sample, members []client.Member) {
	for _, name := range c.Names() {
		c.ids[name] = "id of " + name
		s.Nodes = append(s.Nodes, history.NodeSample{Name: name, Leader: "n5"})
		members = append(members, client.Member{NodeID: c.ids[name], Suffrage: "voter"})
	}
	return s, members
}

func TestRisk(t *testing.T) {
	_, c := fake(t, 5)
	for want, change := range map[string]func(*history.Sample, []client.Member){
		"":                        func(s *history.Sample, _ []client.Member) { s.Nodes[0].Leader, s.Nodes[1].Leader = "", "" },
		"n2 is still damaged":     func(*history.Sample, []client.Member) { c.admit("n2") },
		"n1 was damaged 4 times":  func(*history.Sample, []client.Member) { c.patients["n1"] = &patient{hits: mostDamages} },
		"n1 is no voter":          func(_ *history.Sample, m []client.Member) { m[0].Suffrage = "nonvoter" },
		"only 2 of the 4 voters ": func(s *history.Sample, m []client.Member) { s.Nodes[1].Leader, m[2].Suffrage = "", "nonvoter" },
		"only 2 of the 5 voters ": func(*history.Sample, []client.Member) { c.active = []*Active{{Nodes: []string{"n2", "n3"}}} },
	} {
		c.active, c.patients = nil, make(map[string]*patient)
		s, members := healthyLab(c)
		change(&s, members)
		if err := c.risk("n1", s, members); (err == nil) != (want == "") || err != nil && !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestDamagedCountsAsDown(t *testing.T) {
	_, c := running(t, 5)
	c.careful = true
	c.admit("n4")
	for range 20 {
		if groups, err := c.resolve(&Action{Verb: "kill", Groups: [][]string{{Minority}}}, ""); err != nil || !slices.Contains(groups[0], "n4") {
			t.Fatalf("the minority is %v, %v", groups, err)
		}
	}
	if _, _, err := c.Do(t.Context(), Action{Verb: "remove", Groups: [][]string{{"n1"}}}); !errors.Is(err, errChanging) {
		t.Errorf("a removal during a repair: %v", err)
	}
}

func TestFaultsFollowANewID(t *testing.T) {
	_, c := running(t, 3)
	if _, _, err := c.Do(t.Context(), Action{Verb: "isolate", Groups: [][]string{{"n1"}}}); err != nil {
		t.Fatal(err)
	}
	c.rejoined("n1", "id of n1", "new")
	c.rejoined("n1", "id of n1", "late")
	if links := c.planOf("n2").Links; !links["n1"].Cut || c.IDs()["n1"] != "new" || !slices.Equal(c.Damaged(), []string{"n1"}) {
		t.Errorf("the links of n2 are %v; IDs: %v; damaged: %v", links, c.IDs(), c.Damaged())
	}
}

func TestWhole(t *testing.T) {
	asked := time.Unix(100, 0)
	p := &patient{formerID: "old", asked: &api.StorageStatus{At: asked, ScrubBegan: asked.Add(time.Hour)}}
	for name, change := range map[string]func(*client.Status){
		"whole":                     func(*client.Status) {},
		"an earlier scrub":          func(s *client.Status) { s.Storage.ScrubBegan = asked.Add(-1) },
		"a scrub with a fast clock": func(s *client.Status) { s.Storage.ScrubBegan = p.asked.ScrubBegan },
		"a damaged entry":           func(s *client.Status) { s.Storage.Unrepaired = 1 },
		"rejoining":                 func(s *client.Status) { s.Storage.Rejoining = true },
		"forked":                    func(s *client.Status) { s.Storage.Forked = "at 7" },
		"no voter":                  func(s *client.Status) { s.Members[0].Suffrage = "nonvoter" },
		"its old ID votes":          func(s *client.Status) { s.Members[1].Suffrage = "voter" },
	} {
		s := client.Status{
			NodeID: "new", Storage: &api.StorageStatus{ScrubBegan: asked, ScrubEnded: asked},
			Members: []client.Member{{NodeID: "new", Suffrage: "voter"}, {NodeID: "old", Suffrage: "none"}},
		}
		change(&s)
		if whole(&s, p) != (name == "whole") {
			t.Errorf("%s: whole is %v", name, whole(&s, p))
		}
	}
}
