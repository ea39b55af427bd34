package membership

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// This file has the rule for a voter that leaves, whoever wants that: an operator, an approver, the plan or autopilot.

// ErrLagging means that too few of the remaining voters have caught up. Ask them again, and retry.
var ErrLagging = errors.New("too few of the remaining voters have caught up")

// MayRemove returns nil if a node can be removed on request. Otherwise the error wraps ErrRefused or ErrLagging.
func MayRemove(in PlanInput, nodeID string) error {
	s, ok := in.find(func(s Server) bool { return s.NodeID == nodeID })
	if !ok {
		return fmt.Errorf("%w: node %s is not a member", ErrRefused, nodeID)
	}
	switch do, why := mayRemove(in, s); do {
	case DoRemove:
		return nil
	case DoWait:
		return fmt.Errorf("%w: %s", ErrLagging, why)
	default:
		return fmt.Errorf("%w: %s", ErrRefused, why)
	}
}

// mayRemove returns DoRemove if the remaining voters keep a quorum. Otherwise it returns what to answer. Voters whose
// removal is already committed must not be needed for this quorum: once they are gone, the others alone must make
// checkpoints final.
func mayRemove(in PlanInput, s Server) (Do, string) {
	do, why := mayLose(in, s, nil)
	if do != DoRemove || slices.Contains(in.Removed, s.NodeID) {
		return do, why
	}
	do, why = mayLose(in, s, in.Removed)
	if do == DoHold && !inContact(in, s) {
		// The others lack a quorum already. They get it back only if the dead voters are removed, one at a time.
		return DoRemove, ""
	}
	return do, why
}

// mayLose is mayRemove for the voters that aren't in without.
func mayLose(in PlanInput, s Server, without []string) (Do, string) {
	if !s.Voter {
		return DoRemove, ""
	}
	rest, heard := otherVoters(in, s, without)
	quorum := len(rest)/2 + 1
	lagging := slices.DeleteFunc(slices.Clone(heard), func(o Server) bool { return caughtUp(in, o) })
	switch {
	case len(rest) == 0:
		return DoRefuse, "the node is the last voter"
	case len(heard) < quorum:
		return DoHold, fmt.Sprintf("the remaining voters would have no quorum: of %d, %d are in contact", len(rest), len(heard))
	case len(heard)-len(lagging) < quorum && needsCaughtUpQuorum(in, s):
		return DoWait, describeLag(in, lagging)
	default:
		return DoRemove, ""
	}
}

// needsCaughtUpQuorum reports whether a voter may leave only once a quorum of the others has caught up. That holds for
// every healthy voter, since the cluster would then depend on one that may never catch up. A dead voter is no loss, and
// neither is the old incarnation of a node.
func needsCaughtUpQuorum(in PlanInput, s Server) bool {
	superseded := slices.ContainsFunc(in.Joins, func(j Member) bool { return j.NodeID == s.NodeID && j.ServerID != s.ServerID })
	// If the others have made a checkpoint final since the removal was recorded, they had caught up.
	confirmed := slices.Contains(in.Removed, s.NodeID) && len(in.Confirming) > 0 && !slices.Contains(in.Confirming, s.NodeID)
	return inContact(in, s) && !superseded && !confirmed
}

func inContact(in PlanInput, s Server) bool { return silence(in, s) <= in.Policy.LastContact }

// caughtUp reports whether a server is known to have the entries that a removal depends on.
func caughtUp(in PlanInput, s Server) bool { return s.ServerID == in.Self || s.Entries >= in.Goal }

// otherVoters returns the voters other than s and those in without, and those of them that raft is in contact with.
func otherVoters(in PlanInput, s Server, without []string) (all, heard []Server) {
	for _, o := range in.Servers {
		if !o.Voter || o.ServerID == s.ServerID || slices.Contains(without, o.NodeID) {
			continue
		}
		all = append(all, o)
		if inContact(in, o) {
			heard = append(heard, o)
		}
	}
	return all, heard
}

func describeLag(in PlanInput, lagging []Server) string {
	var all []string
	for _, s := range lagging {
		name := cmp.Or(s.Name, s.NodeID)
		if s.Entries == 0 {
			all = append(all, name+" has not reported its progress")
		} else {
			all = append(all, fmt.Sprintf("%s has %d of %d entries", name, s.Entries, in.Goal))
		}
	}
	return strings.Join(all, ", and ")
}
