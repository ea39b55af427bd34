package server

import (
	"fmt"
	"testing"
	"time"

	"github.com/exonode/exonode/node/nodeapi"
)

// TestMayStop describes each member by a letter. The first one is asked whether it may stop.
func TestMayStop(t *testing.T) {
	kinds := map[rune]nodeapi.Member{
		'v': {Suffrage: "voter", State: "Follower", Applied: 990},
		'L': {Suffrage: "voter", State: "Leader", Applied: 1010},
		'b': {Suffrage: "voter", State: "Follower", Applied: 10},                       // behind
		's': {Suffrage: "voter", State: "Follower", Applied: 990, Behind: time.Minute}, // slow, with large commands
		'c': {Suffrage: "voter", State: "Candidate", Applied: 1000},                    // cut off from the leader
		'f': {Suffrage: "voter", State: "Shutdown", Applied: 1000},                     // forked
		'-': {Suffrage: "voter", Gossip: "alive", Applied: 1000},                       // silent
		'n': {Suffrage: "nonvoter", State: "Follower", Applied: 1000},
	}
	for members, want := range map[string]bool{
		"vLv": true, "vLvv-": true, "nLv-": true,
		"vL-": false, "vLb": false, "vLs": false, "vLc": false, "vLf": false, "vL-n": false, "vLv-": false, "vLv--": false, "Lbb": false,
		// Waiting can't help.
		"v--": true, "vv---": true, "L": true, "Lv": true,
	} {
		s := nodeapi.Status{NodeID: "0", AppliedIndex: 1000}
		for i, kind := range members {
			m := kinds[kind]
			m.NodeID = fmt.Sprint(i)
			s.Members = append(s.Members, m)
		}
		if err := mayStop(s); (err == nil) != want {
			t.Errorf("%s: got %v, want permission: %t", members, err, want)
		}
	}
}
