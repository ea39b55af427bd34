package arch

import (
	"go/ast"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestCarriersNameFewActs checks the code that moves and stores entries of any kind. A new act must need no line there. The test
// covers every act in the table, as a constant and as a string.
func TestCarriersNameFewActs(t *testing.T) {
	carriers := []string{
		"node/pipeline", "node/raftstore", "transport", "internal/files/diskqueue",
		"node/datadir", "node/ledger",
	}
	want := map[string][]string{
		"node/ledger/archive.go":              {"chain.expire", "chain.hold", "chain.redact"}, // these change what the archive may erase
		"node/ledger/copies.go":               {"governance.escalate"},                        // a request has a second payload
		"node/ledger/heal.go":                 {"chain.redact"},                               // a repair must not bring a payload back
		"node/ledger/index/search_missing.go": {"chain.recover"},                              // it can move the time back
		"node/pipeline/pipeline.go":           {"chain.emergency"},                            // it skips the queue
		"node/pipeline/propose.go":            {"catalog.register", "governance.deny", "governance.expire"},
		"node/pipeline/readahead.go":          {"governance.approve"}, // the leader reads the approved event
	}

	kindOf := actNames(t)
	mention := regexp.MustCompile(`\b(?:catalog|chain)\.\w*Kind\w*|"[a-z_]+\.[a-z_.]+"`)
	got := map[string][]string{}
	eachFile(t, carriers, func(path string, source []byte, _ *ast.File) {
		if within(path, "node/ledger/ledgertest") || within(path, "node/ledger/seek") { // seek says what searches mean
			return
		}
		for _, name := range mention.FindAllString(string(source), -1) {
			if kind, ok := kindOf[name]; ok && !slices.Contains(got[path], kind) {
				got[path] = append(got[path], kind)
			}
		}
		slices.Sort(got[path])
	})
	all := maps.Clone(want)
	maps.Copy(all, got)
	for path := range all {
		if !slices.Equal(got[path], want[path]) {
			t.Errorf("%s names the acts %v, want %v: add a column to gates.Act instead", path, got[path], want[path])
		}
	}
}

// actNames returns the kinds of all acts, by the ways in which Go code can name them.
func actNames(t *testing.T) map[string]string {
	t.Helper()
	kindOf := map[string]string{"chain.RedactKind": "chain.redact", "chain.ExpireKind": "chain.expire", "chain.LossKind": "chain.loss"}
	constants := read(t, "../../catalog/kinds_gen.go")
	rows := strings.Split(strings.TrimSpace(read(t, "../../gates/testdata/acts.txt")), "\n")[1:]
	for _, row := range rows {
		kind, _, _ := strings.Cut(row, " ")
		constant := regexp.MustCompile(`(Kind\w+) += "` + regexp.QuoteMeta(kind) + `"`).FindStringSubmatch(constants)
		if constant == nil {
			t.Fatalf("the catalog has no constant for the act %s", kind)
		}
		kindOf["catalog."+constant[1]] = kind
		kindOf[`"`+kind+`"`] = kind
	}
	if len(rows) < 50 {
		t.Fatalf("found only %d acts", len(rows))
	}
	return kindOf
}
