package health

import (
	"strings"
	"testing"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// TestForgottenTokens checks that unused tokens are named once, and leave the cluster healthy.
func TestForgottenTokens(t *testing.T) {
	old := func(s *exonodev1.StatusResponse) {
		s.ForgottenTokens = []*exonodev1.ForgottenToken{{Id: "3k5ma7qwzx", Principal: "ci"}}
	}
	got := Judge([]Answer{said("A", "A", "ABC", "ABC", old), said("B", "A", "ABC", "ABC", old)})
	if got.State != Healthy || len(got.Problems) != 1 || !strings.HasSuffix(got.Problems[0].Text, "unused for 90 days: 3k5ma7qwzx (ci)") {
		t.Errorf("%+v", got)
	}
}
