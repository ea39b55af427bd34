package forecast

import (
	"encoding/json"
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// actPayload has the members of the acts' payloads that say what they change.
type actPayload struct {
	Policy json.RawMessage `json:"policy"`
	HoldID string          `json:"hold_id"`
	Ranges chain.Losses    `json:"ranges"`
}

// changes has the acts that can delete payloads, apart from erasures and redactions, which have their own preview.
var changes = map[string]func(actPayload) api.DeletionRequest{
	catalog.KindGovernanceAmend:     func(p actPayload) api.DeletionRequest { return api.DeletionRequest{Policy: string(p.Policy)} },
	catalog.KindGovernanceSupersede: func(p actPayload) api.DeletionRequest { return api.DeletionRequest{Policy: string(p.Policy)} },
	catalog.KindChainRelease:        func(p actPayload) api.DeletionRequest { return api.DeletionRequest{Release: p.HoldID} },
	catalog.KindChainLoss:           func(p actPayload) api.DeletionRequest { return api.DeletionRequest{Loss: p.Ranges} },
	catalog.KindChainExpireResume:   func(actPayload) api.DeletionRequest { return api.DeletionRequest{Resume: true} },
}

// Previews reports whether the events of a workspace and kind are acts that have an api.Deletion.
func Previews(workspace, kind string) bool {
	return workspace == catalog.SystemWorkspace && changes[kind] != nil
}

// ChangeOf returns the change that an act makes. Previews must be true for its kind.
func ChangeOf(kind string, payload []byte) (api.DeletionRequest, error) {
	var p actPayload
	if err := json.Unmarshal(payload, &p); err != nil {
		return api.DeletionRequest{}, fmt.Errorf("read the payload of %s: %w", kind, err)
	}
	return changes[kind](p), nil
}
