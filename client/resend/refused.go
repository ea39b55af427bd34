package resend

import (
	"encoding/json"
	"time"

	"github.com/exonode/exonode/api"
)

// Refusal is a line of a durable queue's file dead.jsonl.
type Refusal struct {
	Time    time.Time `json:"time"`
	Code    api.Code  `json:"code"`
	Message string    `json:"message"`
	Hint    string    `json:"hint,omitempty"`
	Field   string    `json:"field,omitempty"`
	// Event is as api.EventToJSON writes it.
	Event json.RawMessage `json:"event"`
}
