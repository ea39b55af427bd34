package resend

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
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

// againSuffix separates an event's own ID from the number of a further one.
const againSuffix = ".again-"

// FurtherID returns an ID under which a refused event is offered again, if its own is taken.
func FurtherID(own string, number uint64) string { return fmt.Sprint(own, againSuffix, number) }

// SplitID reverses FurtherID. number is 0 for an event's own ID.
func SplitID(id string) (own string, number uint64) {
	at := strings.LastIndex(id, againSuffix)
	if at < 0 {
		return id, 0
	}
	number, err := strconv.ParseUint(id[at+len(againSuffix):], 10, 63)
	if err != nil {
		return id, 0
	}
	return id[:at], number
}

// NextID returns the ID that follows a taken one: 7 becomes 7.again-1, and that becomes 7.again-2.
func NextID(id string) string {
	own, number := SplitID(id)
	return FurtherID(own, number+1)
}
