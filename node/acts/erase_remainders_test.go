package acts

import (
	"slices"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/erasure/erasurereport"
	"github.com/exonode/exonode/node/nodeapi"
)

// TestErasureAdmitsFacts checks that an erasure reports the values of a payload that verdicts keep, and nothing else in them.
func TestErasureAdmitsFacts(t *testing.T) {
	headerWith := func(count string) *chain.Header {
		return &chain.Header{Workspace: "shop", Source: "till", ID: "order-1", Verdict: &chain.Verdict{Counts: []chain.Count{{Name: count}}}}
	}
	for count, kept := range map[string]bool{
		`customer="Ann Lee"`:             true,
		"customer=":                      false, // the payload lacks it
		chain.ResultPrefix + "12ab=true": false,
		"rate(60)":                       false,
	} {
		call := &chain.Entry{Header: chain.Header{Workspace: "shop", Source: "till", ID: "order-1"}}
		for holder, payload := range map[string]payloadCopy{
			"the event":       {entry: &chain.Entry{Header: *headerWith(count)}},
			"a call's permit": {entry: call, decisions: []*chain.Header{headerWith(count)}},
		} {
			r, err := new(Acts).newRemainders(nodeapi.Targets{})
			if err != nil {
				t.Fatal(err)
			}
			r.add(t.Context(), &target{payloadCopy: payload})
			var e api.Erasure
			r.addTo(&e)
			var got, want []string
			for _, remainder := range e.Remainders {
				got = append(got, remainder.Code)
			}
			if kept {
				want = []string{string(erasurereport.Facts)}
			}
			if !slices.Equal(got, want) {
				t.Errorf("the verdict of %s has %s: %q remain, want %q", holder, count, got, want)
			}
		}
	}
}
