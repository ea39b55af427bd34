package runout

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
)

// issueAsOlga has the scoped operator issue a token.
func (w *world) issueAsOlga(ttl time.Duration) error {
	id := fmt.Sprintf("token%05d", len(w.times))
	return w.try("olga", catalog.AuthTokenIssue{TokenID: id, AgentID: "app", TTLSecs: int64(ttl / time.Second), TokenHash: strings.Repeat("0", 64)})
}

func TestLimitShowsInItsLastQuarter(t *testing.T) {
	w := newWorld(t)
	for range 749 {
		if err := w.issueAsOlga(day); err != nil {
			t.Fatal(err)
		}
	}
	w.shows()
	if err := w.issueAsOlga(day); err != nil {
		t.Fatal(err)
	}
	if item := w.shows("limit olga")[0]; item.Left != 250 || item.Limit != gates.MaxScoped {
		t.Errorf("%d of %d are left", item.Left, item.Limit)
	}
	w.pass(day)
	w.shows()
}

func TestHoldsShowBeforeOperatorsAreRefused(t *testing.T) {
	w := newWorld(t)
	for i := range gates.MaxOperatorsHolds * 3 / 4 {
		w.shows()
		w.act("ann", catalog.ChainHold{HoldID: fmt.Sprint("case-", i), Workspace: "shop", Reason: "a case"})
	}
	w.shows("limit legal holds")
}

// TestEveryLimitHasARemedy reads the names of the limits from their source.
func TestEveryLimitHasARemedy(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "../../../gates/amounts.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for node := range ast.Preorder(file) {
		spec, ok := node.(*ast.ValueSpec)
		if !ok || !strings.HasPrefix(spec.Names[0].Name, "Limit") {
			continue
		}
		found++
		name, _ := strconv.Unquote(spec.Values[0].(*ast.BasicLit).Value)
		if limitRemedies[gates.Limit(name)] == "" {
			t.Errorf("%s has no remedy", spec.Names[0])
		}
	}
	if found != len(limitRemedies) {
		t.Errorf("found %d limits, and %d remedies", found, len(limitRemedies))
	}
}

// Thirty services with daily tokens from one scoped operator would reach its limit on the 34th day.
func TestExpiredTokensUseUpNoLimit(t *testing.T) {
	for _, clears := range []bool{true, false} {
		w := newWorld(t)
		var err error
		for i := 0; i < 30*100 && err == nil; i++ {
			w.pass(day / 30)
			if clears && ClearingDeadline(w.state, w.now) != 0 {
				w.passDeadlines()
			}
			err = w.issueAsOlga(day)
		}
		if clears && err != nil || !clears && !errors.Is(err, gates.ErrFull) {
			t.Errorf("clearing %t: %v", clears, err)
		}
	}
}

func TestClearingWaitsUnlessATokenIsInTheWay(t *testing.T) {
	w := newWorld(t)
	clears := func(want bool) {
		t.Helper()
		if got := ClearingDeadline(w.state, w.now) != 0; got != want {
			t.Fatalf("after %v, clearing is %t", w.now.Sub(beginning), got)
		}
	}
	w.issue("shop", day)
	w.issue("bob", day)
	w.pass(30 * day)
	clears(false)
	w.pass(day)
	clears(true)
	w.passDeadlines()
	clears(false)

	w.rotate(day, "cho") // his branches would be asked about his next token
	w.pass(day)
	clears(true)
}
