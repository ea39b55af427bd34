package governance

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/server/internal/limit"
)

func TestCrowdedPolicyIsNotParsed(t *testing.T) {
	s := &Service{Checking: make(limit.Turn, 1)}
	for text, want := range map[string]api.Code{
		"protect: [" + strings.Repeat("a,", maxPolicyElements+1) + "]": api.TooLarge,
		"protect:\n" + strings.Repeat("-\n", maxPolicyElements):        api.TooLarge,
		"protect: [a]": api.BadField,
	} {
		if _, _, err := s.ParsePolicy(t.Context(), []byte(text)); api.CodeOf(err) != want {
			t.Errorf("%.20q: %.100v, want %s", text, err, want)
		}
	}
}
