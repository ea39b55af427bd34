# For `exonode audit code`. A rotation or promotion must first pass its gate: see docs/decisions/0035-operations.md.
witness:
- {call: "(*github.com/exonode/exonode/node/acts.Acts).Clear", permit: true}
changes:
- {call: "(*github.com/exonode/exonode/node.maintenance).replaceKeys", permit: true}
- {call: "(*github.com/exonode/exonode/node/checkpoints.Service).RotateOwnKeys", permit: true}
- {call: "(*github.com/exonode/exonode/node.secretKeeper).rotate", permit: true}
- {call: "(*github.com/exonode/exonode/node.planner).giveVote", permit: true}

# These changes need no entry of their own, because of what they are for.
exempt:
- in: ./node/ledger/...
  effect: database
  reason: derived from the chain, which has an entry for each change
- in: ./node/raftstore/...
  effect: file
  reason: Raft's log and snapshots, from which entries are made
- in: ./internal/files/diskqueue ./client.Durable ./bridge/sqlbox/...
  reason: the queues in which events wait until they are in the chain
- in: ./client/internal/delivered
  effect: file
  reason: a queue's copies of delivered events, which it sends again after the loss of a site
- in: ./node/... ./membership/... ./transport/... ./internal/files/atomicfile
  effect: file
  reason: a node's own directory; boot.* and cluster.* entries record what comes of it
- in: ./client/... ./cmd/exonode/internal/cli/... ./internal/files/outfile ./cmd/exonode/internal/preflight ./bridge/relay/...
  effect: file
  reason: files that a command's user names, and copies of what is in the chain
- in: ./cmd/exonode/internal/openruns ./cmd/exonode/internal/verified
  effect: file
  reason: what a command remembers on its user's machine, such as an unfinished submission or the last verified log
- in: ./cmd/exonode/internal/nodeuser
  effect: file
  reason: gives the node's user the files that a command has just written
- in: ./cmd/exoguard/internal/hook
  effect: file
  reason: the settings of the user's agent program, and notes of permits that are in the chain
- in: ./cmd/exoguard/internal/mcp
  reason: runs the MCP server that the user names, and remembers its tools; the chain has each call
- in: ./internal/bucket
  reason: copies of what is in the chain, and the archive's owner; chain.redact and chain.expire entries record what is erased
- in: ./fsm/verifier
  effect: file
  reason: temporary files of a verification
- in: ./chaos/... ./scripts/... ./test/... ./catalog/internal/... ./internal/auditrun ./cmd/exonode/internal/cli/nodes.chaosUp ./cmd/exonode/internal/cli/audit.auditedRun ./cmd/exonode/internal/cli/audit.testBinaryCommand
  reason: tools for development, which change only what they created
- in: ./cmd/exonode/internal/cli.Browse
  reason: opens the user's browser; the chain records what they do there
- in: ./internal/faults
  effect: process
  reason: the chaos lab's crash of a node, which must leave no trace
- in: ./cmd/exonode/internal/cli/nodes.execSelf
  effect: process
  reason: a node restarts itself to repair a file, and boot.* entries record the new start
