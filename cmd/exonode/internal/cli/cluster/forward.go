package cluster

import (
	"fmt"
	"time"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
)

// destinationView is the state of a destination, in the output of status.
type destinationView struct {
	Name   string `json:"name"`
	Target string `json:"target"`
	// Sending is set if the node leads. The next four fields are only meaningful then.
	Sending bool    `json:"sending"`
	Next    uint64  `json:"next_sequence"`
	Behind  uint64  `json:"lag_entries"`
	Lag     float64 `json:"lag_seconds"`
	Problem string  `json:"problem,omitempty"`
	// TooLarge counts the entries that lost their payload, on all nodes. They would fit a max-size of NeededSize.
	TooLarge   uint64 `json:"too_large_entries,omitempty"`
	NeededSize uint64 `json:"needed_max_size,omitempty"`
	// Skipped counts the entries that the receiver refused, on all nodes.
	Skipped uint64 `json:"skipped_entries,omitempty"`
	// Marked and Withheld count the entries that the filter can't decide. The destination got only the former.
	Marked   uint64 `json:"undecided_marked_entries,omitempty"`
	Withheld uint64 `json:"undecided_withheld_entries,omitempty"`
	// AllWorkspaces is set if the filter names no workspace.
	AllWorkspaces bool `json:"all_workspaces,omitempty"`
}

func newDestinationViews(all []client.Destination, nodes map[string]*client.Status) (views []destinationView) {
	for _, d := range all {
		v := destinationView{Name: d.Name, Target: d.Target, Sending: d.Sending, Next: d.Next, Behind: d.Behind, Lag: d.Lag.Seconds(), Problem: d.Problem}
		v.AllWorkspaces = d.AllWorkspaces
		v.Marked = d.Marked
		v.Withheld = d.Withheld
		for _, n := range nodes {
			for _, o := range n.Destinations {
				if o.Name == d.Name && o.Settings == d.Settings {
					v.Skipped += o.Skipped
					v.TooLarge += o.TooLarge
					v.NeededSize = max(v.NeededSize, o.NeededSize)
				}
			}
		}
		views = append(views, v)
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
	if v.TooLarge > 0 {
		state += fmt.Sprintf("; no payload for %s above max-size", plural.Of(v.TooLarge, "entry"))
	}
	if v.Skipped > 0 {
		state += fmt.Sprintf("; %s refused and skipped", plural.Of(v.Skipped, "entry"))
	}
	if v.Marked > 0 {
		state += fmt.Sprintf("; %s undecided and sent with a mark", plural.Of(v.Marked, "entry"))
	}
	if v.Withheld > 0 {
		state += fmt.Sprintf("; %s undecided and not sent", plural.Of(v.Withheld, "entry"))
	}
	p.Printf("forward  %s to %s: %s\n", v.Name, v.Target, state)
	if v.AllWorkspaces {
		p.Printf("         %s gets the entries of all workspaces\n", v.Name)
	}
}
