package console

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
)

// TestRecordsAfterRecovery checks that Records and status name the same time, until the review is closed.
func TestRecordsAfterRecovery(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true})
	must(t, c.Stop(t.Context(), "n1"))
	c.run("", "cluster", "recover", "--data-dir", c.DataDir("n1"), "--reason", "a drill", "--yes")
	must(t, c.Start("n1"))
	must(t, c.WaitReady(t.Context(), "n1"))
	var status struct {
		Recoveries []struct {
			Review string `json:"review_id"`
			BackTo string `json:"back_to"`
		}
	}
	must(t, json.Unmarshal([]byte(c.run("operator", "status", "-o", "json")), &status))
	if len(status.Recoveries) != 1 {
		t.Fatalf("status has %+v", status)
	}
	recovery := status.Recoveries[0]

	p := c.open("operator", "records")
	p.until(`document.querySelector(".restored time")?.dateTime.startsWith(%s)`, strings.TrimSuffix(recovery.BackTo, "Z"))
	p.looks("records-restored")
	p.click("close the review")
	p.sees("Review: chain.recover")
	p.show("records")
	p.sees("Repeat all later erasures, holds and lock-outs")
	c.run("judge", "review", "close", recovery.Review, "--verdict", "repeated", "--reason", "nothing was lost")
	p.until(`!document.querySelector(".restored")`)
}
