package rafthost

import (
	"github.com/exonode/exonode/chain"
)

// Raft counts its log in entries, but memory and time depend on bytes. A command has many small events or one large
// one, so the largest payload decides how many entries fit into each of these budgets.
const (
	// appendBytes is the budget for the entries that raft sends in one request, and applies in one batch. More would
	// exceed what a slow link can carry before the request times out.
	appendBytes = 16 << 20
	// cacheBytes is the budget for the newest entries, which each node keeps in memory.
	cacheBytes = 64 << 20
)

// commandsIn returns how many of the largest commands fit into a budget of bytes, apart from their events' other fields.
// The nodes' own events may have payloads of the default size, even if the limit for submitters is lower.
func commandsIn(budget, payloadLimit int) int {
	return budget / max(payloadLimit, chain.DefaultMaxPayload)
}

// CachedEntries returns how many of the newest entries a node keeps in memory.
func CachedEntries(payloadLimit int) int { return commandsIn(cacheBytes, payloadLimit) }
