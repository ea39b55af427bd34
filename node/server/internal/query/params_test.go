package query_test

import (
	"cmp"
	"net/http/httptest"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/server/internal/query"
)

func TestMistakesNameTheirParameter(t *testing.T) {
	for parameters, want := range map[string]string{
		"kind=a.b&from=1&to=2&reverse": "",
		"knid=a.b":                     "knid",
		"kind=a.b&kind=c.d":            "kind",
		"from=-1":                      "from",
		"from=2&to=1":                  "to",
		"reverse=yes":                  "reverse",
		"person=":                      "person",
		"person=a&person=%20":          "person",
		"workspace":                    "workspace",
		"from=&to=&consistency=":       "",
		"time_from=soon":               "time_from",
		"at_least=3":                   "at_least",
		"kind=agent":                   "kind",
	} {
		q := query.FromRequest(httptest.NewRequestWithContext(t.Context(), "GET", "/?"+parameters, nil))
		_, filterErr := query.Filter(q.Filter())
		q.Sequences()
		q.Bool("reverse")
		q.Consistency()
		got := ""
		if err := cmp.Or(q.Done(), filterErr); err != nil {
			got = api.AsError(err).Field
		}
		if got != want {
			t.Errorf("%s: the error is about %q, want %q", parameters, got, want)
		}
	}
}

func TestBlankSelectionMatchesNothing(t *testing.T) {
	q := query.FromSelection(map[string]string{"subject": " "})
	q.Filter()
	if err := q.Done(); api.CodeOf(err) != api.BadField {
		t.Errorf("got %v, want a refusal", err)
	}
}
