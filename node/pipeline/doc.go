// Package pipeline carries events from a node's callers to the chain. It queues
// them, then commits them in groups on the leader, or forwards them on a follower.
// It also finds the chain size that a linearizable read must wait for.
//
// One goroutine, the dispatcher, takes queued events as soon as there is room for
// another group, without a timer. Events wait in lines, which take turns. A line
// keeps its order unless an event is retried or has a higher priority. An emergency
// and its event overtake all queued events, and are accepted even if the queue is full.
// An event with an unknown
// outcome is retried with the same ID until the caller's deadline. This is safe,
// since the state machine seals each ID only once.
//
// The node provides raft (Log), calls to the leader (Peer) and the folded state,
// and reports every change of leadership (SetRole). The pipeline decides nothing
// about membership and reads nothing from disk.
package pipeline
