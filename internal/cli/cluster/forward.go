package cluster

import (
	"fmt"
	"time"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/cli"
	"github.com/exonode/exonode/internal/plural"
)

// destinationView is the state of a destination, in the output of status.
type destinationView struct {
	Name   string `json:"name"`
	Target string `json:"target"`
	// Sending is set if the node leads. The fields below are only meaningful then.
	Sending bool    `json:"sending"`
	Next    uint64  `json:"next_sequence"`
	Behind  uint64  `json:"lag_entries"`
	Lag     float64 `json:"lag_seconds"`
	Problem string  `json:"problem,omitempty"`
}

func newDestinationViews(all []client.Destination) (views []destinationView) {
	for _, d := range all {
		views = append(views, destinationView{d.Name, d.Target, d.Sending, d.Next, d.Behind, d.Lag.Seconds(), d.Problem})
	}
	return views
}

func (v *destinationView) print(p *cli.Page) {
	state := "up to date"
	switch {
	case !v.Sending:
		state = "no report from a leader"
	case v.Behind > 0:
		state = fmt.Sprintf("%s (%v) behind", plural.Of(v.Behind, "entry"), time.Duration(v.Lag)*time.Second)
	}
	p.Printf("forward  %s to %s: %s\n", v.Name, v.Target, state)
}
