package runs

// A sole voter needs no meeting to commit. So it asks the hosts that it finds whether one is its twin: another process
// with its identity. This file has the rule for two twins. Each applies it to itself.

// Twins is what a sole voter knows about itself and its twin.
type Twins struct {
	// Started is set if this process runs Raft.
	Started bool
	// Woken is set if this process has been paused, and has acknowledged nothing since.
	Woken bool
	// TookEvents is set if this process has applied a caller's entry.
	TookEvents bool
	// CopiedFromTwin is set if this disk lists the twin's run.
	CopiedFromTwin bool

	// TwinStarted is set if the twin runs Raft.
	TwinStarted bool
	// TwinCovers is set if the twin claims the seat, and has all that this disk had when this process began. If this
	// process has woken, the twin must also have all that it has acknowledged.
	TwinCovers bool
	// TwinHasVoters is set if other voters have joined the twin since the disks parted.
	TwinHasVoters bool
}

// GivesWay reports whether this process must stop. It never stops if the twin may lack one of its events. If neither
// twin gives way, both report the other, and the operator decides.
func (t Twins) GivesWay() bool {
	if t.Woken {
		// Its disk was started elsewhere while it hung. A process that has kept running doesn't stop for that reason,
		// or an idle cluster would give way to its clone.
		return t.TwinStarted && t.TwinCovers
	}
	if t.TookEvents || !t.TwinCovers {
		return false
	}
	startedFirst := t.TwinStarted && !t.Started
	return t.TwinHasVoters || t.CopiedFromTwin || startedFirst
}
