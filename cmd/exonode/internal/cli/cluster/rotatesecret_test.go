package cluster

import (
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/pipeline"
)

func TestNoNodeHasSecret(t *testing.T) {
	if !noNodeHasSecret(pipeline.Refusal(gates.ErrOlderRules)) {
		t.Error("the unused file would stay under older rules")
	}
	if noNodeHasSecret(&api.Error{Code: api.Precondition, Message: "the rotation has begun"}) {
		t.Error("the file of a rotation that has begun would be deleted")
	}
}
