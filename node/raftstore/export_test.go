package raftstore

// FrameEnds returns the offsets at which raft-wal's frames end in a segment. writes has only those
// that end a write.
func FrameEnds(b []byte) (all, writes []int64) {
	for at := int64(fileHeader); ; {
		kind, _, _, next := frame(b, at)
		if kind == 0 {
			return all, writes
		}
		all = append(all, next)
		if kind == 3 {
			writes = append(writes, next)
		}
		at = next
	}
}

// Simulate makes the guard behave as with Model.Dead.
func (g *Guard) Simulate(dead func()) { g.dead = dead }
