package years

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	codeRunningOut = "running_out"
	codeRefused    = "events_refused"
)

// status is the part of `exonode status -o json` that an operator reads.
type status struct {
	Health struct {
		Problems []problem
	}
	RunningOut []item `json:"running_out"`
	// Undelivered has only principals, problems and remedies.
	Undelivered []item

	at   time.Time
	exit int
}

func (st *status) has(code string) bool {
	return slices.ContainsFunc(st.Health.Problems, func(p problem) bool { return p.Code == code })
}

type problem struct{ Code, Severity, Problem, Remedy string }

// item is something that runs out.
type item struct {
	What, Severity, Subject, Principal, Node string
	Expires                                  time.Time
	Problem, Remedy                          string
}

// endsAt reports whether an item has a date. The status may round it.
func (it item) endsAt(at time.Time) bool { return it.Expires.Sub(at).Abs() <= time.Second }

// key is the same for as long as the cause is.
func (it item) key() string {
	return fmt.Sprintln(it.What, it.Subject, it.Principal, it.Node, it.Expires.Unix())
}

// readStatus returns the status without the plot's hidden warning. It checks what must hold for every operator.
func (s *story) readStatus() status {
	s.cluster.settle()
	r := s.tryAt(s.cluster.entrance, s.staff.observer, "status", "--ignore", codeDiskLow)
	st := status{at: s.now(), exit: r.status}
	r.decode(&st)
	for _, it := range st.RunningOut {
		if v := s.services.named(it.Principal); v != nil && v.diligent || it.Principal == jobsName {
			failf("the status names a service that renews its credentials in good time: %s", it.Problem)
		}
		if it.What == s.hidden && it.Severity == "warning" {
			st.exit = 0
		}
	}
	if len(st.RunningOut) > 0 && !st.has(codeRunningOut) {
		failf("something runs out, but the status has no such problem: %s", st.RunningOut[0].Problem)
	}
	st.RunningOut = slices.DeleteFunc(st.RunningOut, func(it item) bool { return it.What == s.hidden })
	st.Health.Problems = slices.DeleteFunc(st.Health.Problems, func(p problem) bool {
		return p.Code == s.hidden || p.Code == "data_ephemeral" // the story's files may be in memory
	})
	return st
}

// checkStatusFits checks that the text of the status fits a screen, and returns its length.
func (s *story) checkStatusFits() int {
	r := s.offline(append(s.flags(s.staff.observer, s.cluster.entrance), "status")...)
	lines := strings.Count(r.stdout, "\n")
	if lines == 0 || lines > 24 {
		failf("the status has %d lines: %v", lines, r)
	}
	return lines
}
