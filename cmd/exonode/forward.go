package main

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/pflag"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/plural"
	"github.com/exonode/exonode/node/forward"
)

// forwardFlag names the file of destinations, for serve and dev.
type forwardFlag struct{ path string }

func (f *forwardFlag) register(flags *pflag.FlagSet) {
	flags.StringVar(&f.path, "forward", "", "`file` with destinations for entries: syslog, webhooks and files; the same on all nodes (see docs/INTEGRATIONS.md)")
}

// destinations reads the file, if there is one.
func (f *forwardFlag) destinations(cluster string) ([]*forward.Destination, error) {
	if f.path == "" {
		return nil, nil
	}
	all, err := forward.Load(f.path, cluster)
	if err != nil {
		return nil, misuse(codeFile, `see "Forward entries" in docs/INTEGRATIONS.md`, fmt.Errorf("--forward %s: %w", f.path, err))
	}
	return all, nil
}

// args checks the file, and returns the flag for `exonode serve`.
func (f *forwardFlag) args() ([]string, error) {
	if all, err := f.destinations(""); len(all) == 0 {
		return nil, err
	}
	path, err := filepath.Abs(f.path)
	return []string{"--forward", path}, err
}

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

func (v *destinationView) print(p *page) {
	state := "up to date"
	switch {
	case !v.Sending:
		state = "no report from a leader"
	case v.Behind > 0:
		state = fmt.Sprintf("%s (%v) behind", plural.Of(v.Behind, "entry"), time.Duration(v.Lag)*time.Second)
	}
	p.printf("forward  %s to %s: %s\n", v.Name, v.Target, state)
}
