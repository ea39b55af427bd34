// Package replay changes Go's runtime, so that a seed repeats its history in a synctest bubble. The changes
// are an overlay for the simulation's test binary, and must never reach another build. docs/decisions/0028-replay.md
// explains them, and their limits.
package replay

import (
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Setting is the environment variable that gives a process its seed. The process also needs GOMAXPROCS=1.
const Setting = "EXONODE_REPLAY"

// release is the version of Go against whose scheduler the changes were checked.
const release = "go1.26"

var (
	//go:embed testdata/runtime.go.txt
	runtimeFile string
	//go:embed testdata/maps.go.txt
	mapsFile string
	//go:embed testdata/context.go.txt
	contextFile string
)

// An edit replaces a text that occurs exactly once in a file of the standard library.
type edit struct{ file, old, new string }

// edits connect the three files above to the standard library.
var edits = []edit{
	{"runtime/proc.go", "\tgoenvs()\n", "\tgoenvs()\n\treplayInit()\n"},

	// Goroutines take turns.
	{"runtime/synctest.go", "runqput(pp, bubble.main, true)", "replay.taken = true\n\t\treplayStart(pp, bubble.main)"},
	{"runtime/runtime2.go", "\tvalgrindStackID uintptr\n", "\tvalgrindStackID uintptr\n\treplayID uint64\n"},
	{"runtime/proc.go", "newg.bubble = callergp.bubble\n", "newg.bubble = callergp.bubble\n\t\treplayNumber(newg)\n"},
	{"runtime/proc.go", "runqput(pp, newg, true)", "replayStart(pp, newg)"},
	{
		"runtime/proc.go", "\trunqput(mp.p.ptr(), gp, next)\n",
		"\tif replayBlocks(gp) {\n\t\treplayQueue(gp)\n\t} else {\n\t\trunqput(mp.p.ptr(), gp, next)\n\t}\n",
	},
	{"runtime/proc.go", "func park_m(gp *g) {\n", "func park_m(gp *g) {\n\tblocks := replayBlocks(gp)\n"},
	{
		"runtime/proc.go", "\t\tbubble.decActive()\n\t}\n\n\tschedule()\n",
		"\t\tbubble.decActive()\n\t}\n\tif blocks {\n\t\treplayPass()\n\t}\n\tschedule()\n",
	},
	{
		"runtime/proc.go", "\tgdestroy(gp)\n\tschedule()\n",
		"\thadTurn := replayTakesTurns(gp)\n\tgdestroy(gp)\n\tif hadTurn {\n\t\treplayPass()\n\t}\n\tschedule()\n",
	},
	{"runtime/proc.go", "func gosched_m(gp *g) {\n", "func gosched_m(gp *g) {\n\tif replayTakesTurns(gp) {\n\t\treplayYield(gp)\n\t}\n"},

	// Random numbers come from the seed.
	{"runtime/select.go", "cheaprandn(uint32(norder + 1))", "replayOrder() % uint32(norder+1)"},
	{"runtime/time.go", "t.rand = cheaprand()", "t.rand = replayOrder()"},
	{"math/rand/rand.go", "runtime_rand runtime.rand\n", "runtime_rand runtime.replayDraw\n"},
	{"math/rand/v2/rand.go", "runtime_rand runtime.rand\n", "runtime_rand runtime.replayDraw\n"},
	{"os/tempfile.go", "runtime_rand runtime.rand\n", "runtime_rand runtime.replayDraw\n"},

	// A select arms its timers in the order that the seed has picked, and not in that of their channels' addresses.
	{
		"runtime/select.go", "\t\tif c.timer != nil {\n\t\t\tblockTimerChan(c)\n",
		"\t}\n\tfor _, casei := range pollorder {\n\t\tif c := scases[casei].c; c.timer != nil {\n\t\t\tblockTimerChan(c)\n",
	},

	// The order of maps comes from the seed too.
	{"runtime/rand.go", "func rand() uint64 {\n", "func rand() uint64 {\n\tif replay.on {\n\t\treturn replayHashSeed()\n\t}\n"},
	{"runtime/alg.go", "hashkey[i] = uintptr(bootstrapRand())", "hashkey[i] = uintptr(replayMix(uint64(i + 1)))"},
	{"runtime/alg.go", "\tkey[i] = bootstrapRand()", "\tkey[i] = replayMix(uint64(i + 1))"},
	{"runtime/map.go", "\tit.Init(t, m)\n", "\treplayCheckMap(t, m)\n\tit.Init(t, m)\n"},
	{"context/context.go", "children map[canceler]struct{}", "born int\n\tchildren map[canceler]int"},
	{"context/context.go", "make(map[canceler]struct{})", "make(map[canceler]int)"},
	{"context/context.go", "p.children[child] = struct{}{}", "p.born++\n\t\t\tp.children[child] = p.born"},
	{"context/context.go", "for child := range c.children", "for _, child := range c.oldestFirst()"},

	// Real time changes nothing: a mutex never starves, and the garbage collector neither empties pools nor runs cleanups.
	{"runtime/sema.go", "func internal_sync_nanotime() int64 {\n", "func internal_sync_nanotime() int64 {\n\tif replay.on {\n\t\treturn 1\n\t}\n"},
	{"runtime/mgc.go", "if poolcleanup != nil {", "if poolcleanup != nil && !replay.on {"},
	{"runtime/mcleanup.go", "arg S) Cleanup {\n", "arg S) Cleanup {\n\tif replay.on {\n\t\treturn Cleanup{}\n\t}\n"},
}

// Files returns the overlay's files by their paths. goroot and version are those of the installed Go, and root is this
// module's directory. An error says why the overlay doesn't fit.
func Files(goroot, version, root string) (map[string]string, error) {
	if version != release && !strings.HasPrefix(version, release+".") {
		return nil, fmt.Errorf("it was made for %s, and this is %s", release, version)
	}
	src := filepath.Join(goroot, "src")
	files := map[string]string{
		filepath.Join(src, "runtime/replay.go"):               runtimeFile,
		filepath.Join(src, "internal/runtime/maps/replay.go"): mapsFile,
		filepath.Join(src, "context/replay.go"):               contextFile,
		filepath.Join(root, "test/kit/replay/built.go"):       "package replay\n\nconst Built = true\n",
	}
	for _, e := range edits {
		path := filepath.Join(src, e.file)
		if _, read := files[path]; !read {
			text, err := os.ReadFile(path)
			if err != nil {
				return nil, fmt.Errorf("read the standard library: %w", err)
			}
			files[path] = string(text)
		}
		if count := strings.Count(files[path], e.old); count != 1 {
			return nil, fmt.Errorf("%s has %q %d times, and not once", e.file, e.old, count)
		}
		files[path] = strings.Replace(files[path], e.old, e.new, 1)
	}
	return files, nil
}
