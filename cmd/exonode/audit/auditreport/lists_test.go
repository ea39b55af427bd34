package auditreport

import "testing"

// A kind is in a list even if this package doesn't name it.
func TestListOf(t *testing.T) {
	for kind, want := range map[string]string{
		"auth.suspend": listAccess, "auth.future": listAccess, "auth.attempt": listRefused,
		"chain.redact": listRules, "chain.checkpoint": ownRecords, "catalog.retire": listRules,
		"governance.veto": listRequests, "governance.reject": listRequests, "governance.withdraw": listRequests,
		"governance.amend": listRules, "governance.future": listRules, "cluster.leader": ownRecords,
	} {
		if got := listOf(kind); got != want {
			t.Errorf("listOf(%s) = %s, want %s", kind, got, want)
		}
	}
}
