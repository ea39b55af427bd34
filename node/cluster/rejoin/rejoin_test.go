//level:full

package rejoin

import (
	"encoding/json"
	"testing"
)

// TestPeerCannotClaimToBeKnown matters because a known peer's word stops a node as a copy.
func TestPeerCannotClaimToBeKnown(t *testing.T) {
	sent, err := json.Marshal(Answer{Rival: "a:1", FromKnown: true})
	if err != nil {
		t.Fatal(err)
	}
	var got Answer
	if err := json.Unmarshal(sent, &got); err != nil || got.Rival != "a:1" || got.FromKnown {
		t.Errorf("%s arrives as %+v, %v", sent, got, err)
	}
}
