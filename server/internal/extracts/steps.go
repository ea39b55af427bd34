package extracts

import (
	"context"

	"github.com/exonode/exonode/chain/checkpoint"
)

// steps returns the changes of keys that lead up to the extract's checkpoint, oldest first. No node records any yet.
func (x *extraction) steps(context.Context, *checkpoint.Checkpoint) ([]string, error) {
	return nil, nil
}
