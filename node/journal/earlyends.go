package journal

import (
	"encoding/json"

	"github.com/exonode/exonode/catalog"
)

// WarnOfEarlyEnds logs the last starts that ended before they could deliver their events. No other node knows of them.
func (j *Journal) WarnOfEarlyEnds() {
	var starts int
	for item := range j.Outbox.Items(0) { // Drain reports errors
		var n Note
		_ = json.Unmarshal(item.Data, &n)
		switch n.Kind {
		case catalog.KindBootInit:
			starts++
		case catalog.KindBootShutdown:
			starts = 0
		}
	}
	if starts > 0 {
		j.Logger.Warn("the previous start failed, crashed or was killed before it reached a leader", "starts_in_a_row", starts,
			"hint", "if the log names no cause, check the memory limit, and whether a supervisor kills the node")
	}
}
