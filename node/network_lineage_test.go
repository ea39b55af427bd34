package node

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestWarningEnds: another chain that is not heard of any more is no warning.
func TestWarningEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := new(network)
		if s := n.currentSplit(); s != nil {
			t.Errorf("at first: %q", s.text)
		}
		n.lineage.split.Store(&split{text: "two chains", at: time.Now()})
		time.Sleep(3 * regossip)
		if n.currentSplit() == nil {
			t.Error("no warning, though the other was just there")
		}
		time.Sleep(2 * regossip)
		if s := n.currentSplit(); s != nil {
			t.Errorf("long after: %q", s.text)
		}
	})
}
