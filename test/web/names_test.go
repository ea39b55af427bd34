package web

import (
	"testing"

	"github.com/exonode/exonode/test/kit/forgednames"
)

// nameSteps runs the table of genuine and forged names that all verifiers share. This one reads no exports.
func nameSteps() (steps []step) {
	for _, c := range forgednames.Cases() {
		if c.Sort == forgednames.Export {
			continue
		}
		check := func(t *testing.T, r *result) {
			// These extracts are selections, and some lack a payload.
			if ok := r.OK || r.Extract["ok"] == true || r.Extract["code"] == "inconclusive"; ok != c.Valid {
				t.Errorf("want ok to be %t: %+v", c.Valid, r)
			}
			if c.Sort != forgednames.Receipt || !c.Valid {
				return
			}
			named := r.Subject == forgednames.Subject && r.Actor == forgednames.Actor
			if r.NamesUnknown != c.NamesUnknown || named == c.NamesUnknown {
				t.Errorf("wrong names: %+v", r)
			}
		}
		steps = append(steps, step{name: c.Sort + " of " + c.Name, Op: c.Sort, Data: c.File, Policy: forgednames.Trust(), check: check})
	}
	return steps
}
